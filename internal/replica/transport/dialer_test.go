package transport

import (
	"context"
	"errors"
	"net"
	"os"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestTLSNameOfAnAddress(t *testing.T) {
	for address, want := range map[string]string{
		"alpha:7000": "alpha", "[::1]:7000": "::1", "10.0.0.1:7000": "10.0.0.1", "alpha": "alpha",
		"mesh://alpha": "alpha", "mesh://alpha:7000/raft": "alpha", "node:alpha": "node:alpha", "unix:///run/1.sock": "unix:///run/1.sock",
	} {
		assert.Equal(t, want, nameOf(address), address)
	}
}

func TestDialWithoutAResultFails(t *testing.T) {
	d := &dialer{own: func(context.Context, string) (net.Conn, error) { return nil, nil }}
	_, err := d.connect(t.Context(), "alpha")
	require.ErrorContains(t, err, "Config.Dial")
}

func TestListenerEndsOnlyForLastingErrors(t *testing.T) {
	for cause, passes := range map[error]bool{
		os.NewSyscallError("accept", syscall.EMFILE): true, os.NewSyscallError("accept", syscall.ENOBUFS): true,
		os.NewSyscallError("accept", syscall.EBADF): false, net.ErrClosed: false, errors.New("the mesh has stopped"): false,
	} {
		assert.Equal(t, passes, mayPass(cause), cause)
	}
}
