package main

import (
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"unsafe"

	"github.com/stretchr/testify/assert"

	"github.com/raft/raft/replica/admin"
)

// filterCalls gives two system calls of this thread, and of its child processes, another outcome.
func filterCalls(t *testing.T, a, b, outcome uint32) {
	const noNewPrivileges, modeFilter, allow = 38, 2, 0x7fff0000
	filter := []syscall.SockFilter{
		{Code: syscall.BPF_LD | syscall.BPF_W | syscall.BPF_ABS},
		{Code: syscall.BPF_JMP | syscall.BPF_JEQ, K: a, Jt: 2},
		{Code: syscall.BPF_JMP | syscall.BPF_JEQ, K: b, Jt: 1},
		{Code: syscall.BPF_RET, K: allow},
		{Code: syscall.BPF_RET, K: outcome},
	}
	program := syscall.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	runtime.LockOSThread() // the thread ends with the test
	_, _, _ = syscall.Syscall6(syscall.SYS_PRCTL, noNewPrivileges, 1, 0, 0, 0, 0)
	if _, _, errno := syscall.Syscall(syscall.SYS_PRCTL, syscall.PR_SET_SECCOMP, modeFilter, uintptr(unsafe.Pointer(&program))); errno != 0 {
		t.Skip("this system has no filters: ", errno)
	}
}

func TestOwnFilesNeedNoChownOrChmod(t *testing.T) {
	const kill, refuse = 0x80000000, 0x50000
	for name, filter := range map[string][3]uint32{
		"systemd's SystemCallFilter=~@privileged":  {syscall.SYS_FCHOWN, syscall.SYS_FCHOWNAT, kill},
		"a share that is mounted for another user": {syscall.SYS_FCHMOD, syscall.SYS_FCHMODAT, refuse | uint32(syscall.EPERM)},
		"a file system without modes":              {syscall.SYS_FCHMOD, syscall.SYS_FCHMODAT, refuse | uint32(syscall.ENOTSUP)},
	} {
		t.Run(name, func(t *testing.T) {
			program := must(os.Executable())
			t.Chdir(t.TempDir())
			url := memberIn(t, 1, admin.StateUp, someBackup(t))
			filterCalls(t, filter[0], filter[1], filter[2])
			for _, line := range []string{"certs issue a.example", "certs renew", "backup latest", "backup --force latest", "backup --keep 1 hourly"} {
				cmd := exec.Command(program, strings.Fields(line)...)
				cmd.Env = append(os.Environ(), asProgram+"=1", "RAFTCTL_URL="+url)
				out, err := cmd.CombinedOutput()
				assert.NoError(t, err, "raftctl %s\n%s", line, out)
			}
		})
	}
}
