package ports

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPortStaysReservedBetweenListeners(t *testing.T) {
	var s Set
	defer s.Close()
	base, err := s.Base(1, 1001)
	require.NoError(t, err)
	for _, port := range []int{base + 1, base + 1001, base + 1} {
		_, err := hold(port)
		require.Error(t, err, "the port is reserved")
		_, err = net.Dial("tcp", address(port))
		require.Error(t, err, "nothing listens")

		l, err := net.Listen("tcp", address(port))
		require.NoError(t, err)
		conn, err := net.Dial("tcp", address(port))
		require.NoError(t, err)
		require.NoError(t, conn.Close())
		require.NoError(t, l.Close())
	}
}

func TestPortOfAnotherListenerIsNotReserved(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	_, err = hold(l.Addr().(*net.TCPAddr).Port)
	require.Error(t, err)
}

// So many random ports would nearly always repeat.
func TestAddressesDiffer(t *testing.T) {
	seen := map[string]bool{}
	for range 400 {
		seen[Reserve(t)] = true
	}
	require.Len(t, seen, 400)
}
