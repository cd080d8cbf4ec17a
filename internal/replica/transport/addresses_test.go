package transport

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// A peer must keep trying the address at which it has reached a host, even if groups then name
// several old addresses of that host.
func TestHostAddressThatWorkedIsKept(t *testing.T) {
	a := Addresses{list: []string{"right:1"}, worked: "right:1"}
	for _, address := range []string{"old:1", "old:2", "old:3", "old:4"} {
		a.Name(address, true)
	}
	for _, want := range []string{"old:4", "old:3", "right:1", "old:4"} {
		require.Equal(t, want, a.list[0])
		a.Failed(want)
	}
}

// Any host can claim an id in its greeting. Its address must never displace one from a Config or a log.
func TestHostAddressFromGreetingCountsLeast(t *testing.T) {
	var a Addresses
	require.True(t, a.Claim("stranger:1"))
	require.True(t, a.Name("member:1", false))
	require.False(t, a.Claim("stranger:1"))
	require.Equal(t, Addresses{list: []string{"member:1"}}, a)
}
