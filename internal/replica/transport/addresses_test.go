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
	require.Equal(t, Addresses{list: []string{"member:1"}, latest: "member:1"}, a)
}

func TestHostAddressFromEarlierGreetingIsKept(t *testing.T) {
	var a Addresses
	a.Claim("member:1")
	a.Claim("stranger:1")
	a.Failed("stranger:1")
	next, _ := a.Next()
	require.Equal(t, "member:1", next)
}

func TestHostAddressThatWasAnnouncedTakesTurns(t *testing.T) {
	for name, tt := range map[string]struct {
		change func(*Addresses)
		want   []string // the addresses that are tried if all fail
	}{
		"it is new":                 {func(*Addresses) {}, []string{"new", "old", "new", "old"}},
		"a log names older ones":    {func(a *Addresses) { a.Name("a", true); a.Name("b", true); a.Name("c", true) }, []string{"new", "c", "new", "b", "new", "a"}},
		"a log names it, too":       {func(a *Addresses) { a.Name("new", true) }, []string{"new", "old", "new", "old"}},
		"the host moves again":      {func(a *Addresses) { a.Announce("newer") }, []string{"newer", "old", "newer"}},
		"only the named one worked": {func(a *Addresses) { a.Worked("old"); a.Announce("new") }, []string{"old", "new", "old"}},
		"it was that of a copy":     {func(a *Addresses) { a.retract("new") }, []string{"old", "old"}},
	} {
		t.Run(name, func(t *testing.T) {
			var a Addresses
			a.Name("old", true)
			a.Announce("new")
			tt.change(&a)
			for _, want := range tt.want {
				next, _ := a.Next()
				require.Equal(t, want, next)
				require.Equal(t, want, a.all()[0])
				a.Failed(next)
			}
		})
	}
}
