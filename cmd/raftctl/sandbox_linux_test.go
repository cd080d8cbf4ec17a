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

// killChildrenAtChown filters the system calls of this thread, as SystemCallFilter=~@privileged of systemd does.
func killChildrenAtChown(t *testing.T) {
	const noNewPrivileges, modeFilter, allow, kill = 38, 2, 0x7fff0000, 0x80000000
	filter := []syscall.SockFilter{
		{Code: syscall.BPF_LD | syscall.BPF_W | syscall.BPF_ABS},
		{Code: syscall.BPF_JMP | syscall.BPF_JEQ, K: syscall.SYS_FCHOWN, Jt: 2},
		{Code: syscall.BPF_JMP | syscall.BPF_JEQ, K: syscall.SYS_FCHOWNAT, Jt: 1},
		{Code: syscall.BPF_RET, K: allow},
		{Code: syscall.BPF_RET, K: kill},
	}
	program := syscall.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	runtime.LockOSThread() // the thread ends with the test
	_, _, _ = syscall.Syscall6(syscall.SYS_PRCTL, noNewPrivileges, 1, 0, 0, 0, 0)
	if _, _, errno := syscall.Syscall(syscall.SYS_PRCTL, syscall.PR_SET_SECCOMP, modeFilter, uintptr(unsafe.Pointer(&program))); errno != 0 {
		t.Skip("this system has no filters: ", errno)
	}
}

func TestOwnFilesNeedNoChown(t *testing.T) {
	program := must(os.Executable())
	t.Chdir(t.TempDir())
	url := memberIn(t, 1, admin.StateUp, someBackup(t))
	killChildrenAtChown(t)
	for _, line := range []string{"certs issue a.example", "certs renew", "backup latest", "backup --force latest", "backup --keep 1 hourly"} {
		cmd := exec.Command(program, strings.Fields(line)...)
		cmd.Env = append(os.Environ(), asProgram+"=1", "RAFTCTL_URL="+url)
		out, err := cmd.CombinedOutput()
		assert.NoError(t, err, "raftctl %s\n%s", line, out)
	}
}
