package oserr

import (
	"io/fs"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestRetryInUse(t *testing.T) {
	for _, tt := range []struct {
		name         string
		err          error
		lasts, takes time.Duration
		want         error
	}{
		{"nothing holds the file", nil, 0, 0, nil},
		{"a scanner holds it", fs.ErrPermission, time.Second, time.Second, nil},
		{"a program keeps it", fs.ErrPermission, time.Hour, inUsePatience, fs.ErrPermission},
		{"another error", fs.ErrNotExist, time.Second, 0, fs.ErrNotExist},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				start := time.Now()
				err := retryInUse(func() error {
					if time.Since(start) < tt.lasts {
						return tt.err
					}
					return nil
				})
				assert.Equal(t, tt.want, err)
				assert.Equal(t, tt.takes, time.Since(start))
			})
		})
	}
}
