package oserr

import (
	"runtime"
	"time"
)

// Virus scanners and indexers open a new file for a moment.
const (
	inUsePatience = 5 * time.Second
	inUsePause    = 50 * time.Millisecond
)

// RetryInUse calls rename. On Windows, it repeats the call for a few seconds while the error is [InUse].
func RetryInUse(rename func() error) error {
	if runtime.GOOS != "windows" {
		return rename()
	}
	return retryInUse(rename)
}

func retryInUse(rename func() error) error {
	err := rename()
	for end := time.Now().Add(inUsePatience); InUse(err) && time.Now().Before(end); err = rename() {
		time.Sleep(inUsePause)
	}
	return err
}
