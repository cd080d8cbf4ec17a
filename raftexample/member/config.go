package member

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"log/slog"
	"net"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/raft/raft"
	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/raftnode"
	"github.com/raft/raft/replica/certs"
)

// ErrUsage: the Config is invalid, or does not fit the data directory. The message says what to do.
var ErrUsage = errors.New("invalid configuration or data directory")

// ErrFile: a file with a certificate, key or token is invalid. The error also matches ErrUsage,
// but a later attempt may succeed, because the file may be replaced.
var ErrFile = errors.New("cannot use a certificate, key or token file")

func usagef(format string, args ...any) error {
	return fmt.Errorf("%w: %w", ErrUsage, fmt.Errorf(format, args...))
}

// Config configures one member.
type Config struct {
	// ID is the member's id, never 0.
	ID uint64
	// ClusterName: members with different cluster names refuse each other. Default "raftexample".
	ClusterName string
	// Dir is the data directory of this member. It is created if it does not exist.
	Dir string
	// Cluster lists members with their URLs for peers, and must include this member.
	//   - For a new cluster, it must list all members.
	//   - For a joining member, it must list some members that can be reached.
	//   - After the first start, the members come from the log. The URLs here then only help to reach
	//     members that have moved.
	Cluster []api.Member
	// Join means that the cluster exists already, and this member was or will be added to it. Only
	// the first start needs Join.
	Join bool

	// ClientAddr is the address for clients: host and port.
	ClientAddr string
	// PeerAddr is the address for peers. Default: host and port of this member's URL.
	PeerAddr string
	// ClientListener and PeerListener, if set, are used instead of ClientAddr and PeerAddr. The
	// member closes them when it stops, and also if Start fails.
	ClientListener, PeerListener net.Listener

	// TLS has the certificates for connections between members. Give all three files, or none for
	// plain HTTP. Either all members of a cluster use TLS, or none.
	TLS certs.Files
	// ClientTLS has the certificate that this member presents to clients. If CA is set, clients
	// must have certificates, too. Empty means plain HTTP.
	ClientTLS certs.Files
	// TokenFile is a file with the token that every client must send. Empty means no token.
	TokenFile string
	// ClientHosts are further host names that clients may use for this member. IP addresses,
	// localhost, and the hosts in ClientAddr and this member's URL always work. With a token or
	// with TLS for clients, every host name works. Without TLS, peers may use these names, too.
	ClientHosts []string
	// Insecure allows connections from other machines without TLS, and from clients without a
	// token or a certificate.
	Insecure bool

	// TickInterval is the duration of a tick. SnapshotEntries and SnapshotBytes define how much of
	// the log is kept. RemovalGrace is how long a removed member still gets messages. For details
	// and defaults, see raftnode.Config.
	TickInterval                   time.Duration
	SnapshotEntries, SnapshotBytes uint64
	RemovalGrace                   time.Duration
	// DiskReserve is the number of bytes that must stay free on the disk of Dir. If fewer bytes are
	// free, writes that add data are refused. Default 0: there is no such limit.
	DiskReserve uint64
	// MaxConns limits the number of clients' connections. Default 1024.
	MaxConns int
	// RequestTimeout limits the time of a client's request. Default 5 s.
	RequestTimeout time.Duration
	// DrainTimeout limits the time for finishing requests at a shutdown. Default 3 s.
	DrainTimeout time.Duration

	// Profiling enables /debug/pprof/ for clients.
	Profiling bool

	// MemTableBytes is the size of a write buffer of the database. Default 16 MiB.
	MemTableBytes int64
	// FS is the file system of the database. Default: the file system of the machine.
	FS vfs.FS
	// DialContext opens connections to peers; TLS is added to them. Default: a net.Dialer.
	DialContext func(ctx context.Context, network, addr string) (net.Conn, error)

	// Logger gets the member's log. Lines at Info and above are for operators. Default: no log.
	Logger *slog.Logger
	// LogDropped, if set, returns the number of dropped log lines, for the metrics.
	LogDropped func() uint64
	// Watch, if set, gets the raft.Config before the start. Tests use it for rafttest.Watch.
	Watch func(*raft.Config)
}

// withDefaults checks c, and returns a copy with the default values filled in.
func (c Config) withDefaults() (Config, error) {
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	switch {
	case c.ID == 0:
		return c, usagef("a member id must be a positive integer")
	case c.Dir == "":
		return c, usagef("no data directory is given")
	case hasTilde(c.Dir) && !c.Join && !c.hasData():
		return c, usagef("data directory %s is empty and names a directory ~, which only a shell expands: write the path in full", c.Dir)
	case c.ClientAddr == "" && c.ClientListener == nil:
		return c, usagef("no address for clients is given")
	case c.TLS != (certs.Files{}) && (c.TLS.Cert == "" || c.TLS.Key == "" || c.TLS.CA == ""):
		return c, usagef("TLS between peers needs all of certificate, key and CA")
	case c.ClientTLS != (certs.Files{}) && (c.ClientTLS.Cert == "" || c.ClientTLS.Key == ""):
		return c, usagef("TLS for clients needs a certificate and its key")
	}
	if err := c.checkCluster(); err != nil {
		return c, err
	}
	c.ClusterName = cmp.Or(c.ClusterName, "raftexample")
	if c.PeerAddr == "" {
		u, err := url.Parse(c.self().URL)
		if err != nil {
			return c, usagef("own URL: %w", err)
		}
		c.PeerAddr = u.Host
	}
	c.TickInterval = cmp.Or(c.TickInterval, 100*time.Millisecond)
	c.RequestTimeout = cmp.Or(c.RequestTimeout, 5*time.Second)
	c.DrainTimeout = cmp.Or(c.DrainTimeout, 3*time.Second)
	if c.TickInterval < 0 || c.RequestTimeout < 0 || c.DrainTimeout < 0 || c.RemovalGrace < 0 {
		return c, usagef("TickInterval, RequestTimeout, DrainTimeout and RemovalGrace must not be negative")
	}
	if c.TickInterval < minTick {
		return c, usagef("a tick of %v is too short: it must be at least %v, "+
			"and longer than a round trip between members", c.TickInterval, minTick)
	}
	if c.DialContext == nil {
		c.DialContext = (&net.Dialer{Timeout: dialTimeout}).DialContext
	}
	return c, nil
}

// minTick is the shortest tick. With shorter ones, delays of the scheduler would cause elections.
const minTick = time.Millisecond

// dialTimeout limits the time for connecting to a peer.
const dialTimeout = 2 * time.Second

func (c *Config) checkCluster() error {
	if len(c.Cluster) == 0 {
		return usagef("the members of the cluster are not given")
	}
	scheme, why := "http", "when TLS between peers is off: for TLS, give --peer-cert, --peer-key and --peer-ca (see raftexample certs)"
	if c.TLS != (certs.Files{}) {
		scheme, why = "https", "when --peer-cert, --peer-key and --peer-ca are set"
	}
	for i, m := range c.Cluster {
		if m.ID == 0 {
			return usagef("a member id must be a positive integer")
		}
		if err := c.checkPeerURL(m); err != nil {
			return usagef("member %d: %w", m.ID, err)
		}
		if !strings.HasPrefix(m.URL, scheme+"://") {
			return usagef("member %d: %s must begin with %s:// %s", m.ID, m.URL, scheme, why)
		}
		for _, other := range c.Cluster[:i] {
			if other.ID == m.ID || other.URL == m.URL {
				return usagef("--cluster lists member %d or URL %s twice", m.ID, m.URL)
			}
		}
	}
	if c.self().ID == 0 {
		return usagef("member %d is not in the cluster list: --cluster must include this member's own id and URL", c.ID)
	}
	if c.Join && len(c.Cluster) == 1 {
		return usagef("to join a cluster, list at least one other member in --cluster")
	}
	return nil
}

// checkPeerURL returns an error if other members could not connect to m.URL.
func (c *Config) checkPeerURL(m api.Member) error {
	err := raftnode.CheckPeerURL(m.URL)
	switch {
	case !errors.Is(err, raftnode.ErrUnspecified):
		return err
	case c.hasData():
		// Only warn: earlier versions accepted such a URL, and it does no harm in a cluster of one
		// member.
		c.Logger.Warn("a member's peer URL is not reachable from other servers", "member", m.ID, "why", err)
		return nil
	}
	return fmt.Errorf("%w; use --listen-peer to set the listen address", err)
}

// hasData reports whether the data directory already has a database.
func (c *Config) hasData() bool {
	stored, err := hasEntries(filepath.Join(c.Dir, databaseDir))
	return err == nil && stored
}

func (c *Config) self() api.Member { return find(c.Cluster, c.ID) }

func (c *Config) others() []api.Member {
	return slices.DeleteFunc(slices.Clone(c.Cluster), func(m api.Member) bool { return m.ID == c.ID })
}

// find returns the member with this id, or the zero value.
func find(members []api.Member, id uint64) api.Member {
	i := slices.IndexFunc(members, func(m api.Member) bool { return m.ID == id })
	if i < 0 {
		return api.Member{}
	}
	return members[i]
}

func contains(members []api.Member, id uint64) bool {
	return slices.ContainsFunc(members, func(m api.Member) bool { return m.ID == id })
}

// ClusterID returns a hash of the cluster's name. It is never 0.
func ClusterID(name string) uint64 {
	h := fnv.New64a()
	h.Write([]byte(name))
	return max(h.Sum64(), 1)
}
