package transport

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/ports"
)

// While a program starts a child process, the child briefly has copies of all its descriptors. Such
// a copy must not keep the port of a closed host in use.
func TestPortIsReleasedDespiteCopiedDescriptor(t *testing.T) {
	l := ports.Listen(t)
	copied, err := l.(*net.TCPListener).File()
	require.NoError(t, err)
	defer copied.Close()
	require.NoError(t, port{l}.Close())

	l, err = net.Listen("tcp", l.Addr().String())
	require.NoError(t, err)
	require.NoError(t, l.Close())
}
