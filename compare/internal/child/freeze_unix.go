//go:build unix

package child

import "syscall"

// CanFreeze says whether Freeze works on this system.
const CanFreeze = true

// Freeze suspends the child. Its connections stay open. End it with Kill.
func (p *Process) Freeze() error { return p.cmd.Process.Signal(syscall.SIGSTOP) }
