package syncs

import (
	"fmt"
	"os"
	"runtime"
	"syscall"
	"testing"
	"unsafe"

	"github.com/raft/raft/internal/testing/ci"
)

// notice and response are the kernel's seccomp_notif and seccomp_notif_resp. See seccomp_unotify(2).
type (
	notice struct {
		id        uint64
		_         [3]uint64
		arguments [6]uint64
	}
	response struct {
		id, _    uint64
		errno, _ int32
	}
)

// The kernel's constants, on amd64 and arm64.
const (
	noNewPrivileges = 38         // PR_SET_NO_NEW_PRIVS
	blockSignals    = 0          // SIG_BLOCK
	setFilter       = 1          // SECCOMP_SET_MODE_FILTER
	newListener     = 8          // SECCOMP_FILTER_FLAG_NEW_LISTENER
	allow           = 0x7fff0000 // SECCOMP_RET_ALLOW
	notify          = 0x7fc00000 // SECCOMP_RET_USER_NOTIF
	receiveNotice   = 0xc0502100 // SECCOMP_IOCTL_NOTIF_RECV
	sendResponse    = 0xc0182101 // SECCOMP_IOCTL_NOTIF_SEND
)

// endMark is the descriptor of a last sync, which says that the operation has ended.
const endMark = 1 << 30

// intercept runs an operation on a thread of its own, and calls `sync` in place of each fsync and fdatasync of that thread.
func intercept(t *testing.T, operation func() error, sync func(path string) syscall.Errno) error {
	var listener uintptr
	result := make(chan error, 1)
	go func() {
		runtime.LockOSThread() // never unlocked, so no other goroutine gets the filter
		var err error
		listener, err = filterThread()
		result <- err
		if err != nil {
			return
		}
		defer func() {
			_ = syscall.Fsync(endMark)
			result <- err
		}()
		err = operation()
	}()
	if err := <-result; err != nil {
		ci.Missing(t, "system calls cannot be intercepted: ", err)
	}
	serve(t, listener, sync)
	return <-result
}

// serve answers the syncs up to the endMark, and closes the listener.
func serve(t *testing.T, listener uintptr, sync func(path string) syscall.Errno) {
	defer syscall.Close(int(listener))
	control := func(request uintptr, data unsafe.Pointer) {
		errno := syscall.EINTR
		for errno == syscall.EINTR {
			_, _, errno = syscall.Syscall(syscall.SYS_IOCTL, listener, request, uintptr(data))
		}
		if errno != 0 {
			t.Fatal("intercepting a sync:", errno)
		}
	}
	for {
		var n notice
		control(receiveNotice, unsafe.Pointer(&n))
		if n.arguments[0] == endMark {
			return
		}
		errno := sync(fmt.Sprint("/proc/self/fd/", n.arguments[0]))
		control(sendResponse, unsafe.Pointer(&response{id: n.id, errno: -int32(errno)}))
	}
}

// filterThread makes the syncs of this thread wait for an answer through the listener.
func filterThread() (listener uintptr, _ error) {
	seccomp, known := map[string]uintptr{"amd64": 317, "arm64": 277}[runtime.GOARCH]
	if !known {
		return 0, fmt.Errorf("%s is not supported", runtime.GOARCH)
	}
	// A signal would restart a waiting sync, which would then count twice.
	signals := uint64(1<<(syscall.SIGURG-1) | 1<<(syscall.SIGPROF-1) | 1<<(syscall.SIGCHLD-1) | 1<<(syscall.SIGWINCH-1))
	if _, _, errno := syscall.Syscall6(syscall.SYS_RT_SIGPROCMASK, blockSignals, uintptr(unsafe.Pointer(&signals)), 0, unsafe.Sizeof(signals), 0, 0); errno != 0 {
		return 0, os.NewSyscallError("rt_sigprocmask", errno)
	}
	if _, _, errno := syscall.Syscall6(syscall.SYS_PRCTL, noNewPrivileges, 1, 0, 0, 0, 0); errno != 0 {
		return 0, os.NewSyscallError("prctl", errno)
	}
	filter := []syscall.SockFilter{
		{Code: syscall.BPF_LD | syscall.BPF_W | syscall.BPF_ABS}, // the number of the call
		{Code: syscall.BPF_JMP | syscall.BPF_JEQ, K: syscall.SYS_FSYNC, Jt: 2},
		{Code: syscall.BPF_JMP | syscall.BPF_JEQ, K: syscall.SYS_FDATASYNC, Jt: 1},
		{Code: syscall.BPF_RET, K: allow},
		{Code: syscall.BPF_RET, K: notify},
	}
	program := syscall.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	listener, _, errno := syscall.Syscall(seccomp, setFilter, newListener, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return 0, os.NewSyscallError("seccomp", errno)
	}
	return listener, nil
}
