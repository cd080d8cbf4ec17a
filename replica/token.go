package replica

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"iter"

	"github.com/raft/raft/internal/replica/host"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftpb"
)

// Token identifies a position in the log of one cluster or group, for [Member.ReadAfter] and [Member.Commands]. It
// is valid on all members, and across restarts. The zero Token is the beginning of the log. Its text form is
// suitable for a cookie, a URL or a file, and need not be kept secret.
type Token struct{ at host.Token }

// The text of a token is the cluster, the index, and a checksum of both, in base64.
const tokenSize = 8 + 8 + 4

// String returns the text form: 27 letters, digits, dashes and underscores. It is empty for the zero Token.
func (t Token) String() string {
	if t == (Token{}) {
		return ""
	}
	b := binary.BigEndian.AppendUint64(make([]byte, 0, tokenSize), uint64(t.at.Cluster))
	b = binary.BigEndian.AppendUint64(b, t.at.Index)
	return base64.RawURLEncoding.EncodeToString(binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(b)))
}

// Index returns the log index that the token refers to: see [Position].
func (t Token) Index() uint64 { return t.at.Index }

// MarshalText returns the result of [Token.String], and never fails.
func (t Token) MarshalText() ([]byte, error) { return []byte(t.String()), nil }

// UnmarshalText parses the text form, ignoring surrounding white space. If the text is not a valid token, it
// returns an error and leaves t unchanged.
func (t *Token) UnmarshalText(text []byte) error {
	text = bytes.TrimSpace(text)
	var read Token
	if b, _ := base64.RawURLEncoding.AppendDecode(nil, text); len(b) == tokenSize { // the comparison below finds any error
		read.at = host.Token{Cluster: wire.ClusterID(binary.BigEndian.Uint64(b)), Index: binary.BigEndian.Uint64(b[8:])}
	}
	if read.String() != string(text) {
		return fmt.Errorf("replica: the read token %.40q is corrupt: use Read instead of ReadAfter, and get a new token from Member.Seen", text)
	}
	*t = read
	return nil
}

// Seen returns a token for a log position that includes every command and read that this member has completed since
// it started. Pass it to [Member.ReadAfter] on any member to read a state that is at least as recent. Seen never
// blocks.
//
// Seen may be called from the callback of a read. The token then identifies exactly the state that the callback
// sees.
func (m *Member[M, C, R]) Seen() Token { return Token{m.member.Seen()} }

// ReadAfter calls f with a state that is at least as recent as the token t. A client that saves the result of
// [Member.Seen] after each call, and passes it to ReadAfter, gets read-your-writes and monotonic reads on any
// member.
//
// If this member has reached the token, ReadAfter sends no message, and needs no majority. The state may then lag
// arbitrarily far behind the writes of other clients. If this member has not reached the token, or the token is
// from another cluster, ReadAfter is the same as [Member.Read].
//
// After startup, ReadAfter waits until this member has replayed its log, even with the zero Token. The replay works
// even if no majority is reachable, but the state then may lack the last commands from before the restart. A new
// member must first catch up.
func (m *Member[M, C, R]) ReadAfter(ctx context.Context, t Token, f func(M)) error {
	if err := m.member.AwaitReplay(ctx); err != nil {
		return err
	}
	if m.member.Seen().Covers(t.at) {
		return m.ReadLocal(ctx, f)
	}
	return m.Read(ctx, f)
}

// Committed is a committed and applied command with its log position, as yielded by [Member.Commands].
type Committed[C any] struct {
	// Command is a copy of the applied command, which the caller may keep and change.
	Command C
	// Token is the log position just after the command. Pass it to Member.Commands to resume from there.
	Token Token
}

// Commands is a change feed: it yields the commands after the log position of a [Token], exactly as they were passed
// to Apply, and then waits for more. It reads the log of this member, so a slow loop delays no other caller. The
// loop may call any method of the member.
//
// The sequence always ends with an error: that of ctx, the reason why this member has stopped, or one that matches
// [ErrDiverged] or [ErrGap]. After ErrGap, copy the state in a [Member.Read] callback, and call [Member.Seen] in the same callback
// to get the token to resume from.
func (m *Member[M, C, R]) Commands(ctx context.Context, after Token) iter.Seq2[Committed[C], error] {
	return func(yield func(Committed[C], error) bool) {
		err := m.member.Commands(ctx, after.at, func(e *raftpb.Entry, at host.Token) bool {
			command, err := m.typed.Decode(e)
			if err != nil {
				yield(Committed[C]{}, err)
				return false
			}
			return yield(Committed[C]{Command: command, Token: Token{at}}, nil)
		})
		if err != nil {
			yield(Committed[C]{}, err)
		}
	}
}
