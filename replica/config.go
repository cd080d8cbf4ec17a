package replica

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"net"
	"time"
)

// Config configures a member. It needs Dir, and one of these pairs: Address and Peers, Address and
// Join, or ID and Members.
type Config struct {
	// ID is the id of this member. It must not be 0. A member that has lost its directory needs a
	// new id.
	ID uint64

	// Dir is the directory for everything that this member stores. Open creates it if
	// necessary. No other process may use it. Your program may keep its own files there, except for
	// the names log, snapshots, identity.* and replica.*.
	Dir string

	// Members are the addresses (host:port) of the founders of the cluster, by id. All founders
	// need the same Members, letter for letter, and the cluster begins when all of them run. As soon
	// as Dir holds a log, the members come from the log, and Members only says where this one is.
	Members map[uint64]string

	// Address and Peers take the place of ID and Members, with Open. Address is where the others reach
	// this member (host:port). Peers are the addresses of all members, in any order. Spaces, empty
	// elements and duplicates are ignored.
	//
	// An empty Dir draws an id, which Status shows. If all Peers are new and have the same list, they
	// found a cluster. If a cluster runs, this member asks to be added, in place of a member with its
	// Address that no longer answers. So a member that has lost its disk only needs a restart, and a
	// longer list grows the cluster. A member whose Address is not in Peers never founds.
	//
	// With Join and no Peers, an empty Dir draws an id, too. The member then waits until Add or Replace
	// names its Address.
	Address string
	Peers   []string

	// Join makes sure that this member never founds a cluster. With an empty Dir, it waits until a
	// cluster adds it, or until founders name it in their Members. Its own Members must name only
	// itself, or itself and members of that cluster. Set Join on each member that is added later, and
	// on the founders once the members have changed:
	// https://github.com/raft/raft/blob/main/docs/operate/members.md.
	Join bool

	// NonVoter makes a member with Peers join without a vote. It takes no part in a founding, so at least
	// one of the Peers must not set it. It matters only for an empty Dir: later, Add changes the role.
	// For a member without Peers, pass the option NonVoter to Add.
	NonVoter bool

	// Listen is the address to listen on. Default: Address, or the address of this member in Members.
	// Set it to ":port" if that address is not one of this machine, or if its name resolves to loopback here.
	Listen string

	// Listener, if set, accepts the connections of the other members, in place of Listen. Use it to
	// share a port, or on a network that package net does not know. The member closes it when it ends,
	// or when Open fails. If it is closed before that, the member ends. A member that ends waits at most
	// three seconds for Accept to return.
	Listener net.Listener

	// Dial, if set, connects to another member, until ctx ends. An address is then any string.
	//
	// The connections of Listener and Dial must support deadlines. TLS is added to them. With either
	// field, set TLS, or Plaintext if the connections are secure already.
	//
	// Dial must allow concurrent calls. With TLS, the certificate must name the host part of the address, or the whole
	// address if that is not host:port. Set TLS.ServerName to expect another name.
	Dial func(ctx context.Context, address string) (net.Conn, error)

	// TLS secures the connections between members, in both directions. It needs Certificates,
	// RootCAs, ClientCAs, and ClientAuth set to tls.RequireAndVerifyClientCert. To verify certificates
	// yourself, as SPIFFE does, set tls.RequireAnyClientCert and VerifyPeerCertificate or
	// VerifyConnection. The same rules hold for the results of GetConfigForClient. Without TLS, only
	// loopback addresses are allowed, unless Plaintext is set.
	//
	// To renew certificates without a restart, set GetCertificate and GetClientCertificate. For certificates without
	// host names, set InsecureSkipVerify; the member still checks the authority. If you verify certificates yourself,
	// also set InsecureSkipVerify, and check the authority in your callback.
	TLS *tls.Config

	// VerifyMember ties certificates to members. It is called for each connection, in both directions,
	// with the certificate that TLS has accepted and the id of the member at the other end. An error
	// refuses the connection. If it is nil, the holder of any accepted certificate may claim any id.
	VerifyMember func(id uint64, certificate *x509.Certificate) error

	// Plaintext allows connections without TLS on all addresses. Anyone who can reach these
	// addresses can then read and change everything.
	Plaintext bool

	// Tick is the time between two heartbeats of a leader. Members that hear no leader for 10
	// ticks elect another one. Tick must be the same on each member. Default 50 ms.
	Tick time.Duration

	// Priority says which members are preferred as leaders. A leader hands over to a member
	// with a higher priority as soon as that member has caught up. A member that fails again and again
	// must wait longer each time:
	// https://github.com/raft/raft/blob/main/docs/operate/health.md.
	Priority int

	// Quiesce lets a group rest while it has nothing to do: it sends no heartbeats until there is
	// work. So thousands of idle groups cost next to nothing. But some things take longer. If a
	// host falls silent, its groups get new leaders after about 20 ticks instead of 10. The last
	// commands before a rest may reach the followers' state machines up to 15 ticks after the
	// leader's. Quiesce must be the same on each host.
	Quiesce bool

	// SnapshotBytes is the number of bytes of commands after which a snapshot is taken. If the last
	// snapshot is larger than SnapshotBytes, its size is used instead. A member stores two snapshots,
	// and the log since the older one. A Host with many groups takes snapshots earlier, so that its
	// log stays small. Default 8 MiB.
	SnapshotBytes int64

	// SnapshotRate limits how many bytes per second are written to snapshots, and how many are sent
	// to other members. It must be at least 1 MiB, or 0 for no limit. It does not slow Member.Restore.
	//
	// If the receiver's disk fails, a transfer starts over, after a pause of up to 32 s.
	SnapshotRate int64
	// VerifyEvery, if set, makes the leader compare the states of all members at this interval, as
	// Member.Verify does. Each comparison costs each member about as much as a snapshot.
	// Each cluster has its own random time in the interval. A comparison during which the processes
	// die is not repeated before the next interval.
	VerifyEvery time.Duration

	// Logger receives all log lines. Changes of leaders and members have level Info. If it blocks,
	// up to 10,000 lines wait for it, and the member goes on. Default: slog.Default().
	Logger *slog.Logger

	// Version is the version of your program. Raise it with each release that has a new kind of command, and send
	// such commands only when [Member.Version] has reached it.
	Version uint64
}
