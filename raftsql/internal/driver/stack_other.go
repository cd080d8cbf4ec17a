//go:build !unix && !windows

package driver

import "errors"

func forbidAccess([]byte) error { return errors.ErrUnsupported }
