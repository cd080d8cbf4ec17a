package rafthttp

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/sys/checked"
	"github.com/raft/raft/internal/testing/ports"
	"github.com/raft/raft/raftpb"
)

// greeting is a handshake of member 1 to member 2 as an HTTP request.
func greeting() *http.Request { return greetingFrom(1, 2) }

func greetingFrom(from, to uint64) *http.Request {
	r := httptest.NewRequest(http.MethodGet, Path, nil)
	r.RemoteAddr = "127.0.0.1:1"
	r.Header = completed(hello{from: from, kind: kindBulk}, to).header()
	return r
}

// setHeader changes a header as the sender would, so that the sum is right.
func setHeader(name, value string) func(*http.Request) {
	return func(r *http.Request) {
		r.Header.Set(name, value)
		addSum(r.Header)
	}
}

func without(names ...string) func(*http.Request) {
	return func(r *http.Request) {
		for _, name := range names {
			r.Header.Del(name)
		}
	}
}

func TestHandshakeErrors(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(*http.Request)
		status int
		reason Reason
		says   string
	}{
		{"a later version", setHeader(headerVersion, "3"), 426, ReasonVersion, "the sender asks for version 3 of the protocol, this member speaks version 2"},
		{"a later version without the other headers", func(r *http.Request) {
			r.Header = http.Header{headerVersion: {"9"}}
		}, 426, ReasonVersion, "version 9"},
		{"a sender of 0.7", without(headerChecks, headerSum, headerInstance, headerProgress), 426, ReasonVersion, "lacks the header Raft-Sum, so a member is too old"},
		{"a sender of 0.10", without(headerInstance, headerProgress), 426, ReasonVersion, "upgrade older members to 0.14"},
		{"a proxy that removes the sum", without(headerSum), 426, ReasonVersion, "or a proxy removes headers"},
		{"a proxy that removes Raft-Progress", without(headerProgress), 426, ReasonVersion, headerProgress},
		{"a proxy that removes Raft-Checks", without(headerChecks), 400, ReasonGarbage, "pass all Raft- headers"},
		{"an invalid instance", setHeader(headerInstance, "x"), 400, ReasonBadRequest, headerInstance},
		{"an invalid interval", setHeader(headerProgress, "5"), 400, ReasonBadRequest, headerProgress},
		{"no version", setHeader(headerVersion, ""), 400, ReasonBadRequest, headerVersion},
		{"version 0", setHeader(headerVersion, "0"), 400, ReasonBadRequest, headerVersion},
		{"an invalid version", setHeader(headerVersion, "one"), 400, ReasonBadRequest, headerVersion},
		{"another cluster", setHeader(headerCluster, "78"), 412, ReasonWrongCluster, "the sender is in cluster 78, this member in cluster 77"},
		{"no cluster", setHeader(headerCluster, "0"), 400, ReasonBadRequest, headerCluster},
		{"another receiver", setHeader(headerTo, "3"), 421, ReasonWrongReceiver, "the sender asks for member 3, but this is member 2"},
		{"no receiver", setHeader(headerTo, ""), 400, ReasonBadRequest, headerTo},
		{"an unknown sender", setHeader(headerFrom, "4"), 403, ReasonUnknownSender, "member 4 is not a peer"},
		{"a removed sender", setHeader(headerFrom, "5"), 410, ReasonRemoved, "member 5 was removed"},
		{"a sender with the receiver's id", setHeader(headerFrom, "2"), 403, ReasonUnknownSender, "has the id of this member"},
		{"an invalid sender", setHeader(headerFrom, "-1"), 400, ReasonBadRequest, headerFrom},
		{"an unknown kind of stream", setHeader(headerStream, "other"), 400, ReasonBadRequest, headerStream},
		{"no upgrade", func(r *http.Request) { r.Header.Del("Upgrade") }, 400, ReasonBadRequest, "upgrade"},
		{"an upgrade to another protocol", setHeader("Upgrade", "websocket"), 400, ReasonBadRequest, "upgrade"},
		{"no Connection: Upgrade header", setHeader("Connection", "close"), 400, ReasonBadRequest, "upgrade"},
		{"a body", func(r *http.Request) { r.ContentLength = 5 }, 400, ReasonBadRequest, "body"},
		{"HEAD", func(r *http.Request) { r.Method = http.MethodHead }, 400, ReasonBadRequest, "HEAD"},
		{"a URL that is too long", setHeader(headerAdvertise, strings.Repeat("x", maxURLBytes+1)), 400, ReasonBadRequest, headerAdvertise},
		{"a server that cannot hand over the connection", func(*http.Request) {}, 400, ReasonBadRequest, "HTTP/1.1"},
	} {
		t.Run(c.name, func(t *testing.T) {
			b := receiver(t)
			b.raft.remove(5)
			r := greeting()
			c.change(r)
			w := httptest.NewRecorder()
			b.Handler().ServeHTTP(w, r)
			require.Equal(t, c.status, w.Code, w.Body)
			require.Equal(t, string(c.reason), w.Header().Get(headerRefused))
			require.Equal(t, "2", w.Header().Get(headerVersion))
			require.Equal(t, "close", w.Header().Get("Connection"))
			require.Equal(t, c.status == http.StatusUpgradeRequired, hasToken(w.Header(), "Upgrade", upgradeToken))
			require.Contains(t, w.Body.String(), c.says)
			require.Equal(t, map[Reason]uint64{c.reason: 1}, b.Stats().Refused)
		})
	}
}

func TestHandshakeUnknownPathOrMethod(t *testing.T) {
	b := newCluster(t, false).start(2, "")
	for _, c := range []struct {
		method, path string
		status       int
	}{{http.MethodGet, "/", 404}, {http.MethodGet, Path + "/x", 404}, {http.MethodPost, Path, 405}} {
		w := httptest.NewRecorder()
		b.Handler().ServeHTTP(w, httptest.NewRequest(c.method, c.path, nil))
		require.Equal(t, c.status, w.Code)
	}
}

// awaitFailure waits until m's streams to a peer have failed for the given reason.
func (m *member) awaitFailure(id uint64, reason Reason) *RefusedError {
	m.t.Helper()
	var refused *RefusedError
	eventually(m.t, "refused by the peer: "+string(reason), func() bool {
		for _, s := range []StreamStats{m.peer(id).Control, m.peer(id).Bulk} {
			err, ok := s.LastError.(*RefusedError)
			if !ok || err.Reason != reason || s.Active {
				return false
			}
			refused = err
		}
		return true
	})
	return refused
}

func TestHandshakeRefusalHasReason(t *testing.T) {
	overTCPAndTLS(t, func(t *testing.T, c *cluster) {
		b := c.start(2, "")
		b.raft.remove(1)
		for _, s := range []struct {
			id, as uint64
			option option
			reason Reason
			status int
		}{
			{1, 2, nil, ReasonRemoved, 410},
			{3, 2, nil, ReasonUnknownSender, 403},
			{3, 4, nil, ReasonWrongReceiver, 421},
			{3, 2, func(cfg *Config, _ *fakeRaft) { cfg.ClusterID = 78 }, ReasonWrongCluster, 412},
		} {
			a := c.start(s.id, "", s.option, func(cfg *Config, _ *fakeRaft) {
				if s.as != 2 && cfg.TLS != nil {
					cfg.VerifyPeer = nil // otherwise VerifyPeer would refuse the connection first
				}
			})
			require.NoError(t, a.AddPeer(s.as, b.url))
			refused := a.awaitFailure(s.as, s.reason)
			require.Equal(t, s.status, refused.Status)
			require.Equal(t, s.as, refused.By)
			require.NotEmpty(t, refused.Message)
			require.Positive(t, b.Stats().Refused[s.reason])
			eventually(t, "the failure is reported", func() bool { return a.raft.unreachableCount(s.as) > 0 })
			a.stop()
		}
	})
}

type logText struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *logText) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(line)
}

func (l *logText) count(level slog.Level) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.text.String(), "level="+level.String())
}

func withLog(l *logText) option {
	return func(cfg *Config, _ *fakeRaft) { cfg.Logger = slog.New(slog.NewTextHandler(l, nil)) }
}

func TestHandshakeRemovedMemberIsReportedPerStream(t *testing.T) {
	c := newCluster(t, false)
	var aLog, bLog logText
	a, b := c.start(1, "", withLog(&aLog)), c.start(2, "", withLog(&bLog))
	b.raft.remove(1)
	require.NoError(t, a.AddPeer(2, b.url))
	eventually(t, "the removed member has tried many times", func() bool { return b.Stats().Refused[ReasonRemoved] > 20 })
	require.Equal(t, 2, aLog.count(slog.LevelError), "one line for each stream")
	require.Equal(t, 1, bLog.count(slog.LevelWarn), "the receiver logs repeated refusals once")
}

func TestHandshakeAdmitsUnknownMember(t *testing.T) {
	for name, byHand := range map[string]bool{"the Transport adds it": false, "AdmitPeer adds it": true} {
		t.Run(name, func(t *testing.T) {
			overTCPAndTLS(t, func(t *testing.T, c *cluster) {
				var a, b *member
				var asked sync.Map
				b = c.start(2, "", func(cfg *Config, _ *fakeRaft) {
					cfg.AdmitPeer = func(id uint64, url string) bool {
						asked.Store(id, url)
						if byHand && id == 1 {
							assert.NoError(t, b.AddPeer(id, url))
						}
						return id != 3
					}
				})
				free := ports.Reserve(t)
				scheme := map[bool]string{false: "http://", true: "https://"}[c.pki != nil]
				a = c.start(1, free, func(cfg *Config, _ *fakeRaft) { cfg.AdvertiseURL = scheme + free })
				require.NoError(t, a.AddPeer(2, b.url))
				a.awaitActive(2)
				b.awaitActive(1)
				url, _ := asked.Load(uint64(1))
				require.Equal(t, a.url, url)
				vote := &raftpb.Message{Type: raftpb.MsgVoteResp, From: 2, To: 1}
				b.Send([]*raftpb.Message{vote})
				a.awaitGot(raftpb.MsgVoteResp, 1)

				for _, id := range []uint64{3, 4} { // AdmitPeer refuses 3, and 4 has no URL
					d := c.start(id, "")
					require.NoError(t, d.AddPeer(2, b.url))
					d.awaitFailure(2, ReasonUnknownSender)
					_, known := b.known(id)
					require.False(t, known)
				}
			})
		})
	}
}

func TestHandshakeTLS(t *testing.T) {
	c := newCluster(t, true)
	checkGoroutines(t)
	b := c.start(2, "")
	require.NoError(t, b.AddPeer(1, "https://127.0.0.1:1"))

	for name, state := range map[string]*tls.ConnectionState{
		"no TLS": nil, "no certificate, and the server does not request one": {},
	} {
		t.Run(name, func(t *testing.T) {
			r := greeting()
			r.TLS = state
			w := httptest.NewRecorder()
			b.Handler().ServeHTTP(w, r)
			require.Equal(t, 401, w.Code)
			require.Equal(t, string(ReasonUnverified), w.Header().Get(headerRefused))
		})
	}
	other := newPKI(t)
	for name, certificates := range map[string][]tls.Certificate{
		"no certificate, but the server requests one": nil,
		"a certificate of another authority":          other.client(1).Certificates,
	} {
		t.Run(name, func(t *testing.T) {
			a := c.start(1, "", func(cfg *Config, _ *fakeRaft) { cfg.TLS.Certificates = certificates })
			require.NoError(t, a.AddPeer(2, b.url))
			eventually(t, "the handshake fails", func() bool { return a.peer(2).Control.LastError != nil })
			require.False(t, a.peer(2).Control.Active)
		})
	}
	t.Run("a sender with the certificate of another member", func(t *testing.T) {
		a := c.start(1, "", func(cfg *Config, _ *fakeRaft) { cfg.TLS = c.pki.client(3) })
		require.NoError(t, a.AddPeer(2, b.url))
		refused := a.awaitFailure(2, ReasonUnverified)
		require.EqualValues(t, 2, refused.By)
		require.Contains(t, refused.Message, "member-3")
	})
	t.Run("a receiver with the certificate of another member", func(t *testing.T) {
		a := c.start(1, "")
		require.NoError(t, a.AddPeer(3, b.url))
		refused := a.awaitFailure(3, ReasonUnverified)
		require.EqualValues(t, 1, refused.By)
		require.Contains(t, refused.Message, "member-2")
		require.Positive(t, a.Stats().Refused[ReasonUnverified])
	})
}

func TestHandshakeTLSWithoutClientCertificates(t *testing.T) {
	c := newCluster(t, true)
	c.pki.clientAuth = tls.NoClientCert
	noCert := func(cfg *Config, _ *fakeRaft) {
		cfg.TLS.Certificates, cfg.VerifyPeer = nil, nil
	}
	a, b := c.start(1, "", noCert), c.start(2, "", noCert)
	connect(t, a, b)
}

// answering starts a server that answers every request with the same bytes.
func answering(t *testing.T, answer string) (url string) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	var conns sync.WaitGroup
	conns.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			conns.Go(func() {
				defer c.Close()
				if _, err := http.ReadRequest(bufio.NewReader(c)); err == nil {
					_, _ = c.Write([]byte(answer))
				}
			})
		}
	})
	t.Cleanup(func() {
		_ = l.Close()
		conns.Wait()
	})
	return "http://" + l.Addr().String()
}

// acceptedAndEnded is the answer of member 2, followed by its reason for ending the stream.
func acceptedAndEnded(verdict string) string {
	answer := hello{cluster: testCluster, from: 1, to: 2}.accepted(1000)
	return string(new(checked.Encoder).Append(answer, appendPayload(nil, []byte(verdict))))
}

func TestHandshakeInvalidAnswers(t *testing.T) {
	changed := func(change func(*http.Request)) string {
		r := &http.Request{Header: hello{cluster: testCluster}.commonHeader(2, 1)}
		setHeader(headerMaxFrame, "1000")(r)
		change(r)
		var header strings.Builder
		require.NoError(t, r.Header.Write(&header))
		return "HTTP/1.1 101 Switching Protocols\r\n" + header.String() + "\r\n"
	}
	for _, c := range []struct {
		name, answer, says string
	}{
		{"another cluster", changed(setHeader(headerCluster, "78")), headerCluster},
		{"another member", changed(setHeader(headerFrom, "3")), headerFrom},
		{"for another member", changed(setHeader(headerTo, "3")), headerTo},
		{"another version", changed(setHeader(headerVersion, "2")), headerVersion},
		{"an invalid limit", changed(setHeader(headerMaxFrame, "0")), headerMaxFrame},
		{"no limit", changed(setHeader(headerMaxFrame, "")), headerMaxFrame},
		{"a receiver of 0.7", changed(without(headerChecks, headerSum)), "lacks the header Raft-Sum, so a member is too old"},
		{"another protocol", changed(setHeader("Upgrade", "websocket")), "Upgrade"},
		{"a web server", "HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nhello", "200 OK"},
		{"no HTTP", "220 mail.example ESMTP\r\n", "reading the handshake response"},
		{"no answer", "", "reading the handshake response"},
		{"an answer that is too long", "HTTP/1.1 101 Switching Protocols\r\nX: " + strings.Repeat("x", 2*maxAnswerBytes), "reading the handshake response"},
	} {
		t.Run(c.name, func(t *testing.T) {
			a := newCluster(t, false).start(1, "")
			require.NoError(t, a.AddPeer(2, answering(t, c.answer)))
			eventually(t, "the invalid answer is reported", func() bool { return a.peer(2).Control.LastError != nil })
			require.ErrorContains(t, a.peer(2).Control.LastError, c.says)
			require.Zero(t, a.peer(2).Control.Connects)
		})
	}
}

// FuzzHandshake checks that every request is accepted, or refused with a reason. An accepted one
// must not change when it is encoded and read again.
func FuzzHandshake(f *testing.F) {
	for _, h := range []hello{
		{cluster: 7, from: 1, to: 2, kind: kindControl, url: "http://one.example:2380", reportInterval: time.Second},
		{cluster: 1<<64 - 1, from: 1, to: 1<<64 - 1, kind: kindSnapshot},
		{cluster: 7, from: 1, to: 2, kind: kindSnapshot, bodyIsData: true},
	} {
		var b bytes.Buffer
		r, err := http.NewRequest(http.MethodGet, "http://two.example"+Path, nil)
		require.NoError(f, err)
		r.Header = h.header()
		require.NoError(f, r.Write(&b))
		f.Add(b.Bytes())
		f.Add(bytes.Replace(b.Bytes(), []byte("Raft-Version: 1"), []byte("Raft-Version: 3"), 1))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		r, err := http.ReadRequest(bufio.NewReader(bytes.NewReader(b)))
		if err != nil {
			return // net/http refuses such a request itself
		}
		h, err := parseHello(r)
		if err != nil {
			require.ErrorIs(t, err, ErrRefused)
			return
		}
		again := &http.Request{Method: http.MethodGet, Header: h.header()}
		same, err := parseHello(again)
		require.NoError(t, err)
		require.Equal(t, h, same)
	})
}

// FuzzAnswer checks that an answer is accepted only if it has every header that a member sends.
func FuzzAnswer(f *testing.F) {
	h := hello{cluster: 7, from: 1, to: 2, kind: kindBulk}
	f.Add(h.accepted(1000))
	f.Add(bytes.Replace(h.accepted(1000), []byte("Raft-Max-Frame: 1000\r\n"), nil, 1))
	f.Add([]byte("HTTP/1.1 410 Gone\r\nRaft-Refused: removed\r\nContent-Length: 3\r\n\r\nwhy"))
	f.Add([]byte("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nff\r\nshort"))
	f.Fuzz(func(t *testing.T, b []byte) {
		resp, err := http.ReadResponse(bufio.NewReader(bytes.NewReader(b)), &http.Request{Method: http.MethodGet})
		if err != nil {
			return
		}
		defer resp.Body.Close() //nolint:errcheck // it is in memory
		maxFrame, err := h.checkAnswer(resp)
		if err != nil {
			require.Less(t, len(err.Error()), 8<<10)
			return
		}
		require.Positive(t, maxFrame)
		for line := range strings.Lines(string(h.accepted(0))) {
			name, value, ok := strings.Cut(strings.TrimSpace(line), ": ")
			if ok && strings.HasPrefix(name, "Raft-") && name != headerMaxFrame && name != headerSum && name != headerChecks {
				require.Equal(t, value, resp.Header.Get(name))
			}
		}
	})
}

func TestStreamMessageErrors(t *testing.T) {
	for _, s := range []struct {
		name   string
		kind   streamKind
		m      *raftpb.Message
		reason Reason
	}{
		{"from another member", kindControl, &raftpb.Message{Type: raftpb.MsgVote, From: 3, To: 2}, ReasonForged},
		{"without a sender", kindBulk, &raftpb.Message{Type: raftpb.MsgApp, To: 2}, ReasonForged},
		{"for another member", kindControl, &raftpb.Message{Type: raftpb.MsgVote, From: 1, To: 3}, ReasonMisdirected},
		{"a snapshot on a stream for messages", kindBulk, snapshotOf(1), ReasonWrongStream},
	} {
		t.Run(s.name, func(t *testing.T) {
			b := receiver(t)
			stream := dialRaw(t, b, s.kind)
			stream.send(s.m)
			stream.send(heartbeat(7))
			require.EqualValues(t, 7, b.awaitGot(raftpb.MsgHeartbeat, 1)[0].Commit, "the stream continues")
			require.Empty(t, b.raft.got(s.m.Type))
			b.awaitRefused(s.reason, 1)
		})
	}
}

func TestStreamInvalidBytes(t *testing.T) {
	for _, s := range []struct {
		name   string
		kind   streamKind
		bytes  []byte
		reason Reason
	}{
		{"garbage", kindControl, appendPayload(nil, []byte("garbage")), ReasonGarbage},
		{"a frame over the limit", kindBulk, binary.AppendUvarint(nil, DefaultMaxFrameSize+1), ReasonFrameTooLarge},
		{"a frame over the limit, whose sender continues to send", kindBulk,
			append(binary.AppendUvarint(nil, DefaultMaxFrameSize+1), make([]byte, 1<<20)...), ReasonFrameTooLarge},
		{"a message larger in memory than on the wire", kindBulk,
			appendPayload(nil, bytes.Repeat([]byte{7<<3 | 2, 0}, 4<<20)), ReasonFrameTooLarge},
		{"garbage on a stream for snapshots", kindSnapshot, appendPayload(nil, []byte("garbage")), ReasonGarbage},
	} {
		t.Run(s.name, func(t *testing.T) {
			b := receiver(t, func(cfg *Config, _ *fakeRaft) {
				if s.kind == kindBulk && len(s.bytes) > 100 {
					cfg.MaxFrameSize = len(s.bytes)
				}
			})
			stream := dialRaw(t, b, s.kind)
			stream.write(s.bytes)
			requireRefused(t, s.reason, stream.verdict())
			_, err := stream.in.next()
			require.ErrorIs(t, err, io.EOF, "the connection is closed, not reset")
			b.awaitRefused(s.reason, 1)
			require.Zero(t, b.raft.callCount()-b.raft.unreachableCount(1))
		})
	}
}

func TestHandshakeBytesBeforeAnswer(t *testing.T) {
	b := receiver(t)
	conn, err := net.Dial("tcp", b.addr)
	require.NoError(t, err)
	defer conn.Close()
	var request bytes.Buffer
	require.NoError(t, greeting().Write(&request))
	request.WriteString("early")
	_, err = conn.Write(request.Bytes())
	require.NoError(t, err)
	b.awaitRefused(ReasonBadRequest, 1)
}

// If the receiver ends a stream because a message is too large, the sender must report this reason.
func TestStreamEndedByReceiverHasReason(t *testing.T) {
	answer := acceptedAndEnded("frame-too-large\n5000 bytes are announced, 1000 is the limit")
	a := newCluster(t, false).start(1, "")
	require.NoError(t, a.AddPeer(2, answering(t, answer)))
	eventually(t, "the reason is reported", func() bool {
		return strings.Contains(fmt.Sprint(a.peer(2).Bulk.LastError), "1000 is the limit")
	})
	requireRefused(t, ReasonFrameTooLarge, a.peer(2).Bulk.LastError)
	require.ErrorIs(t, a.peer(2).Bulk.LastError, ErrTooLarge)
	require.Positive(t, a.peer(2).Bulk.Connects)
}
