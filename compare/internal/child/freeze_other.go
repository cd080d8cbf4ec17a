//go:build !unix

package child

import "errors"

// CanFreeze says whether Freeze works on this system.
const CanFreeze = false

// Freeze fails, because this system has no signal that suspends a process.
func (p *Process) Freeze() error { return errors.ErrUnsupported }
