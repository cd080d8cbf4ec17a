package memfs

import (
	"io"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWindowsKeepsOpenFiles(t *testing.T) {
	for name, change := range map[string]func(*FS) error{
		"rename":  func(s *FS) error { return s.Rename("open", "other") },
		"replace": func(s *FS) error { return s.Rename("closed", "open") },
		"remove":  func(s *FS) error { return s.Remove("open") },
	} {
		for how, release := range map[string]func(*FS, io.Closer){
			"close": func(_ *FS, f io.Closer) { _ = f.Close() },
			"kill":  func(s *FS, _ io.Closer) { s.Kill() },
			"power": func(s *FS, _ io.Closer) { s.PowerFailure(nil, 0) },
		} {
			t.Run(name+" after "+how, func(t *testing.T) {
				s := New()
				s.Windows = true
				open := func(name string) io.Closer {
					f, err := s.Open(name, true)
					require.NoError(t, err)
					return f
				}
				first, second := open("open"), open("open")
				require.NoError(t, open("closed").Close())
				require.NoError(t, s.SyncDir("."))
				require.NoError(t, first.Close())
				require.Error(t, first.Close())
				require.ErrorIs(t, change(s), syscall.EBUSY)
				release(s, second)
				require.NoError(t, change(s))
			})
		}
	}
}
