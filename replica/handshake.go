package replica

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"time"
)

// Each connection begins with a greeting from the host that connects, and an answer from the other
// host. Both are sent as a length (4 bytes, little-endian), followed by JSON. The bytes after that
// depend on the purpose of the connection.

const (
	protocolVersion = 1
	maxGreeting     = 64 << 10
	// greetTimeout limits the time until a greeting is answered. This includes the TLS handshake.
	greetTimeout = 5 * time.Second
)

// features is a set of abilities that were added to version 1 of the protocol. A host uses a feature
// with another host only if both name it in their greetings. Unknown names are ignored.
type features uint8

const (
	// featureClusterID: frames carry the id of their cluster, and a welcome has all its fields.
	featureClusterID features = 1 << iota
	// featureApplied: the host answers a frameAskApplied.
	featureApplied

	allFeatures = featureClusterID | featureApplied
)

// featureNames are the names of the features, in the order of their bits.
var featureNames = []string{"cluster-id", "applied"}

func (f features) has(other features) bool { return f&other != 0 }

func (f features) names() (names []string) {
	for bit, name := range featureNames {
		if f.has(1 << bit) {
			names = append(names, name)
		}
	}
	return names
}

// shared returns those of the features that have one of these names.
func (f features) shared(names []string) (both features) {
	for bit, name := range featureNames {
		if slices.Contains(names, name) {
			both |= 1 << bit
		}
	}
	return f & both
}

// settings are the fields of a Config that must be the same on all hosts.
type settings struct {
	Tick    time.Duration
	Quiesce bool
}

type purpose string

const (
	// purposeFrames: the host that connects sends the frames of one lane.
	purposeFrames purpose = "frames"
	// purposeSnapshot: the host that connects receives a snapshot file.
	purposeSnapshot purpose = "snapshot"
)

// greeting is the first message of the host that connects.
type greeting struct {
	Version  int
	Purpose  purpose
	From, To uint64
	// DirID is the directory id of the sender. Address is where others can connect to the sender.
	DirID   string `json:"Life"`
	Address string
	// ToDirID is the directory id that the sender has stored for the receiver, if any.
	ToDirID  string    `json:"ToLife,omitempty"`
	Features []string  `json:",omitempty"`
	Settings *settings `json:",omitempty"`
	// Priority is Config.Priority.
	Priority int `json:",omitempty"`
	// Lane is set for purposeFrames. Snapshot and Cluster are set for purposeSnapshot.
	Lane     lane             `json:",omitempty"`
	Snapshot *snapshotRequest `json:",omitempty"`
	Cluster  clusterID        `json:",omitempty"`
}

// greetingAnswer is the answer to a greeting. A host that refuses a connection answers, and then
// closes the connection.
type greetingAnswer struct {
	// Version, Features and DirID describe the answering host. Earlier versions leave them out.
	Version  int      `json:",omitempty"`
	Features []string `json:",omitempty"`
	DirID    string   `json:"Life,omitempty"`

	Refused string `json:",omitempty"`
	// OtherDir: the connection is refused, because the answering host has stored a different
	// directory id for the connecting host.
	OtherDir bool `json:"OtherLife,omitempty"`
	// Snapshot is set for purposeSnapshot.
	Snapshot *snapshotOffer `json:",omitempty"`
}

var errRefused = errors.New("replica: connection refused by member")

func writeGreeting(w io.Writer, v any) error {
	data, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("replica: encoding a greeting: %w", err)
	}
	_, err = w.Write(append(binary.LittleEndian.AppendUint32(nil, uint32(len(data))), data...))
	return err
}

func readGreeting(r io.Reader, v any) error {
	var head [4]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return err
	}
	size := binary.LittleEndian.Uint32(head[:])
	if size > maxGreeting {
		return fmt.Errorf("replica: a greeting has %d bytes, more than %d", size, maxGreeting)
	}
	data, err := io.ReadAll(io.LimitReader(r, int64(size)))
	switch {
	case err != nil:
		return err
	case len(data) < int(size):
		return io.ErrUnexpectedEOF
	}
	if err := json.Unmarshal(data, v); err != nil {
		return fmt.Errorf("replica: decoding a greeting: %w", err)
	}
	return nil
}

// greeter makes the greetings of a host, and judges those of others.
type greeter struct {
	self     remote
	settings settings
	// dirOf returns the stored directory id of a host, or "".
	dirOf func(host uint64) string
}

// greet fills in the fields of a greeting that describe both hosts.
func (h *greeter) greet(to uint64, g greeting) *greeting {
	g.Version, g.From, g.To, g.DirID, g.Address, g.Priority = protocolVersion, h.self.id, to, h.self.dirID, h.self.address, h.self.priority
	g.ToDirID, g.Features, g.Settings = h.dirOf(to), h.self.features.names(), &h.settings
	return &g
}

// sender describes the host that has sent a greeting.
func (h *greeter) sender(g *greeting) *remote {
	return &remote{id: g.From, dirID: g.DirID, features: h.self.features.shared(g.Features), priority: g.Priority, address: g.Address}
}

// answerer describes the host that has answered a greeting.
func (h *greeter) answerer(id uint64, a *greetingAnswer) *remote {
	return &remote{id: id, dirID: a.DirID, features: h.self.features.shared(a.Features)}
}

// answer accepts or refuses a connection. If the other host expects another directory here, mistaken
// says so.
func (h *greeter) answer(g *greeting) (a greetingAnswer, mistaken error) {
	a = greetingAnswer{Version: protocolVersion, Features: h.self.features.names(), Refused: h.refuse(g)}
	if a.Refused != "" {
		return a, nil
	}
	if g.ToDirID != "" && g.ToDirID != h.self.dirID {
		mistaken = fmt.Errorf("member %d at %s knows member %d by the data of another directory", g.From, g.Address, g.To)
		a.Refused = "it is for another directory than the one at this address"
	}
	if stored := h.dirOf(g.From); stored != "" && stored != g.DirID {
		a.Refused, a.OtherDir = fmt.Sprintf("member %d is known by the data of another directory", g.From), true
		mistaken = nil // this host knows the real member with that id
	}
	if a.Refused == "" {
		a.DirID = h.self.dirID
	}
	return a, mistaken
}

// refuse returns why a greeting is not valid on this host, or "".
func (h *greeter) refuse(g *greeting) string {
	switch {
	case g.Version != protocolVersion:
		return fmt.Sprintf("version %d of the protocol, want %d", g.Version, protocolVersion)
	case g.To != h.self.id:
		return fmt.Sprintf("it is for member %d, this is %d", g.To, h.self.id)
	case g.From == h.self.id || g.From == 0:
		return fmt.Sprintf("it is from member %d, this is %d", g.From, h.self.id)
	case g.DirID == "":
		return "it names no directory id"
	case g.Purpose == purposeFrames && g.Lane < lanes, g.Purpose == purposeSnapshot && g.Snapshot != nil:
		return ""
	}
	return fmt.Sprintf("malformed greeting for %q", g.Purpose)
}

type dialer struct {
	*greeter
	tls    *tls.Config // nil for none
	verify verifyMember
	// cluster is the id of the group whose snapshots this dialer asks for.
	cluster clusterID
	// own is Config.Dial, or nil for TCP.
	own func(ctx context.Context, address string) (net.Conn, error)
}

// connect opens a connection without TLS and greetings.
func (d *dialer) connect(ctx context.Context, address string) (net.Conn, error) {
	if d.own != nil {
		return d.own(ctx, address)
	}
	return (&net.Dialer{}).DialContext(ctx, "tcp", address)
}

// dial connects, and exchanges greetings. After a refusal, it returns both the answer and an error.
func (d *dialer) dial(ctx context.Context, to uint64, address string, g greeting) (net.Conn, *greetingAnswer, error) {
	ctx, cancel := context.WithTimeout(ctx, greetTimeout)
	defer cancel()
	conn, err := d.connect(ctx, address)
	if err != nil {
		return nil, nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	answer, secured, err := d.exchange(ctx, conn, to, address, g)
	if !stop() && err == nil {
		err = context.Cause(ctx)
	}
	if err != nil {
		_ = conn.Close() // ignore an error of Close: err is more useful
		return nil, answer, err
	}
	return secured, answer, nil
}

func (d *dialer) exchange(ctx context.Context, conn net.Conn, to uint64, address string, g greeting) (*greetingAnswer, net.Conn, error) {
	if d.tls != nil {
		secured := tls.Client(conn, clientTLS(d.tls, address))
		if err := secured.HandshakeContext(ctx); err != nil {
			return nil, nil, err
		}
		conn = secured
	}
	if err := d.verify.check(conn, to); err != nil {
		return nil, nil, err
	}
	g.Cluster = d.cluster
	if err := writeGreeting(conn, d.greet(to, g)); err != nil {
		return nil, nil, err
	}
	answer := &greetingAnswer{}
	if err := readGreeting(conn, answer); err != nil {
		return nil, nil, err
	}
	if answer.Refused != "" {
		return answer, nil, fmt.Errorf("%w %d at %s: %s", errRefused, to, address, answer.Refused)
	}
	return answer, conn, nil
}
