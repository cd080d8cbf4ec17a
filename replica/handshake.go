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
	"time"
)

// Each connection begins with a greeting from the host that connects, and an answer from the other
// host. Both are sent as a length (4 bytes, little-endian), followed by JSON. The bytes after that
// depend on the purpose of the connection.

const (
	protocolVersion = 1
	maxGreeting     = 1 << 20
	// greetTimeout limits the time until a greeting is answered. This includes the TLS handshake.
	greetTimeout = 5 * time.Second
)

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
	// Priority is Config.Priority.
	Priority int `json:",omitempty"`
	// Lane is set for purposeFrames, Snapshot for purposeSnapshot.
	Lane     lane             `json:",omitempty"`
	Snapshot *snapshotRequest `json:",omitempty"`
}

// greetingAnswer is the answer to a greeting. A host that refuses a connection answers, and then
// closes the connection.
type greetingAnswer struct {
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

type dialer struct {
	self     uint64
	dirID    string
	address  string
	priority int
	tls      *tls.Config // nil for none
}

// dial connects, and exchanges greetings. After a refusal, it returns both the answer and an error.
func (d *dialer) dial(ctx context.Context, to uint64, address string, g greeting) (net.Conn, *greetingAnswer, error) {
	ctx, cancel := context.WithTimeout(ctx, greetTimeout)
	defer cancel()
	conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	answer, secured, err := d.greet(ctx, conn, to, address, g)
	if !stop() && err == nil {
		err = context.Cause(ctx)
	}
	if err != nil {
		_ = conn.Close() // ignore an error of Close: err is more useful
		return nil, answer, err
	}
	return secured, answer, nil
}

func (d *dialer) greet(ctx context.Context, conn net.Conn, to uint64, address string, g greeting) (*greetingAnswer, net.Conn, error) {
	if d.tls != nil {
		cfg := d.tls.Clone()
		if cfg.ServerName == "" {
			host, _, err := net.SplitHostPort(address)
			if err != nil {
				return nil, nil, err
			}
			cfg.ServerName = host
		}
		secured := tls.Client(conn, cfg)
		if err := secured.HandshakeContext(ctx); err != nil {
			return nil, nil, err
		}
		conn = secured
	}
	g.Version, g.From, g.To, g.DirID, g.Address, g.Priority = protocolVersion, d.self, to, d.dirID, d.address, d.priority
	if err := writeGreeting(conn, g); err != nil {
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
