package raftlog

import (
	"errors"
	"os"
	"syscall"
	"unsafe"
)

// syncData syncs the content of the file, but not its timestamps, which would need a second write.
func syncData(f *os.File) error {
	for {
		err := syscall.Fdatasync(int(f.Fd()))
		if err != syscall.EINTR {
			return os.NewSyscallError("fdatasync", err)
		}
	}
}

// syncInBackground is like syncData, but other goroutines can use the processor (the runtime's P)
// meanwhile. It takes a little longer. A goroutine that blocks in a system call often does not give
// up its P. So this function only starts the sync (io_submit), and then waits in the runtime's
// network poller.
func syncInBackground(f *os.File) error {
	s, err := takeSyncer()
	if err != nil {
		return syncData(f) // the kernel does not allow io_submit
	}
	if s.submit(f) != nil {
		err = syncData(f)
	} else if err = s.wait(); err != nil {
		go s.close() // do not reuse the syncer: it may still hold the result of this sync
		return err
	}
	s.release()
	return err
}

// syncer passes the sync of one file at a time to the kernel.
type syncer struct {
	context uintptr
	done    *os.File // an eventfd: it is readable when a sync has ended
	request ioRequest
	list    [1]*ioRequest
	result  ioResult
}

// ioRequest and ioResult are the kernel's iocb and io_event. A sync needs only the named fields.
type (
	ioRequest struct {
		_            [2]uint64
		operation    uint16
		_            uint16
		file         uint32
		_            [4]uint64
		flags, event uint32
	}
	ioResult struct {
		_      [2]uint64
		result int64
		_      uint64
	}
)

const (
	ioDataSync = 3 // IOCB_CMD_FDSYNC
	ioHasEvent = 1 // IOCB_FLAG_RESFD
)

// idleSyncers holds unused syncers, so that later syncs can reuse them.
var idleSyncers = make(chan *syncer, 8)

func takeSyncer() (*syncer, error) {
	select {
	case s := <-idleSyncers:
		return s, nil
	default:
	}
	event, _, errno := syscall.Syscall(syscall.SYS_EVENTFD2, 0, syscall.O_CLOEXEC|syscall.O_NONBLOCK, 0)
	if errno != 0 {
		return nil, os.NewSyscallError("eventfd2", errno)
	}
	s := &syncer{done: os.NewFile(event, "eventfd")}
	if _, _, errno := syscall.Syscall(syscall.SYS_IO_SETUP, 1, uintptr(unsafe.Pointer(&s.context)), 0); errno != 0 {
		return nil, errors.Join(os.NewSyscallError("io_setup", errno), s.done.Close())
	}
	s.request = ioRequest{operation: ioDataSync, flags: ioHasEvent, event: uint32(event)}
	s.list[0] = &s.request
	return s, nil
}

// release keeps the syncer for the next sync, or closes it if enough syncers are idle. The kernel
// takes 30 ms to close a syncer, so release closes it in a new goroutine.
func (s *syncer) release() {
	select {
	case idleSyncers <- s:
	default:
		go s.close()
	}
}

func (s *syncer) submit(f *os.File) error {
	s.request.file = uint32(f.Fd())
	if _, _, err := syscall.Syscall(syscall.SYS_IO_SUBMIT, s.context, 1, uintptr(unsafe.Pointer(&s.list))); err != 0 {
		return os.NewSyscallError("io_submit", err)
	}
	return nil
}

// wait waits until the sync has ended, and returns its result. It fetches the result even if the
// eventfd cannot be read. The kernel reports a failed sync only once, so another sync could not
// replace a lost result.
func (s *syncer) wait() error {
	var count [8]byte
	_, _ = s.done.Read(count[:]) // if this fails, io_getevents waits instead
	for {
		_, _, err := syscall.Syscall6(syscall.SYS_IO_GETEVENTS, s.context, 1, 1, uintptr(unsafe.Pointer(&s.result)), 0, 0)
		switch {
		case err == syscall.EINTR:
		case err != 0:
			return os.NewSyscallError("io_getevents", err)
		case s.result.result < 0:
			return os.NewSyscallError("fdatasync", syscall.Errno(-s.result.result))
		default:
			return nil
		}
	}
}

// close releases the kernel's resources. It ignores errors, because there is no remedy.
func (s *syncer) close() {
	_, _, _ = syscall.Syscall(syscall.SYS_IO_DESTROY, s.context, 0, 0)
	_ = s.done.Close()
}
