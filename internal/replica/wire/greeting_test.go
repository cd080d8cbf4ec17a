package wire

import (
	"bytes"
	"crypto/subtle"
	"io"
	"os"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/sys/checked"
)

func TestGreetingIsChecked(t *testing.T) {
	for name, tt := range map[string]struct {
		change                      func(*Greeting)
		refused, otherDir, mistaken bool
	}{
		"a known host":             {change: func(*Greeting) {}},
		"a new host":               {change: func(g *Greeting) { g.From, g.ToDirID = 9, "" }},
		"the last lane":            {change: func(g *Greeting) { g.Lane = Lanes - 1 }},
		"a snapshot":               {change: func(g *Greeting) { g.Purpose, g.Snapshot = PurposeSnapshot, &SnapshotRequest{} }},
		"another version":          {change: func(g *Greeting) { g.Version++ }, refused: true},
		"for another host":         {change: func(g *Greeting) { g.To = 3 }, refused: true},
		"from this host":           {change: func(g *Greeting) { g.From = 1 }, refused: true},
		"from no host":             {change: func(g *Greeting) { g.From = 0 }, refused: true},
		"no directory":             {change: func(g *Greeting) { g.From, g.DirID = 9, "" }, refused: true},
		"an unknown lane":          {change: func(g *Greeting) { g.Lane = Lanes }, refused: true},
		"an unknown purpose":       {change: func(g *Greeting) { g.Purpose = "other" }, refused: true},
		"no snapshot request":      {change: func(g *Greeting) { g.Purpose = PurposeSnapshot }, refused: true},
		"for another directory":    {change: func(g *Greeting) { g.ToDirID = "other" }, refused: true, mistaken: true},
		"from another directory":   {change: func(g *Greeting) { g.DirID = "other" }, refused: true, otherDir: true},
		"both directories unknown": {change: func(g *Greeting) { g.DirID, g.ToDirID = "other", "other" }, refused: true, otherDir: true},
	} {
		sender := Greeter{Self: *testRemote(2), DirOf: testDirOf}
		receiver := Greeter{Self: *testRemote(1), DirOf: func(host uint64) string { return map[uint64]string{2: testDirOf(2)}[host] }}
		g := sender.Greet(1, Greeting{Purpose: PurposeFrames})
		tt.change(g)
		answer, mistaken := receiver.Answer(g)
		assert.Equal(t, tt.refused, answer.Refused != "", name)
		assert.Equal(t, tt.refused, answer.DirID == "", name)
		assert.Equal(t, tt.otherDir, answer.OtherDir, name)
		assert.Equal(t, tt.mistaken, mistaken != nil, name)
	}
}

func TestGreetingToAnotherNameCountsOnlyAtTheFoundersAddress(t *testing.T) {
	for name, tt := range map[string]struct {
		dialed, founded string
		mistaken        bool
	}{
		"the own address":                      {dialed: "own", mistaken: true},
		"the founder has moved to that name":   {dialed: "other", founded: "own", mistaken: true},
		"a wrong name of another founder":      {dialed: "other", founded: "other"},
		"a wrong name of a member that joined": {dialed: "other"},
	} {
		sender := Greeter{Self: *testRemote(2), DirOf: func(uint64) string { return "lost" }, FoundedAt: func(uint64) string { return tt.founded }}
		receiver := Greeter{Self: Remote{ID: 1, DirID: "new", Address: "own"}, DirOf: func(uint64) string { return "" }}
		answer, mistaken := receiver.Answer(sender.Greet(1, Greeting{Purpose: PurposeFrames, Dialed: tt.dialed}))
		assert.NotEmpty(t, answer.Refused, name)
		assert.Equal(t, tt.mistaken, mistaken != nil, name)
	}
}

// Hosts of unrelated clusters may have the same ids.
func TestAnswerTellsWhoWasRecovered(t *testing.T) {
	for name, tt := range map[string]struct {
		ofReceiver, ofSender, dialed string // the stored directory ids, and the address
		recovered, both              bool
	}{
		"the receiver":                   {ofReceiver: testDirOf(1), ofSender: ExpelledDirID, recovered: true},
		"the sender":                     {ofReceiver: ExpelledDirID, ofSender: testDirOf(2)},
		"both":                           {ofReceiver: ExpelledDirID, ofSender: ExpelledDirID, both: true},
		"the sender, of another cluster": {ofReceiver: ExpelledDirID, ofSender: "other"},
		"the receiver, of another one":   {ofReceiver: "other", ofSender: ExpelledDirID},
		"both, behind a wrong name":      {ofReceiver: ExpelledDirID, ofSender: ExpelledDirID, dialed: "elsewhere"},
	} {
		sender := Greeter{Self: *testRemote(2), DirOf: func(uint64) string { return tt.ofReceiver }}
		receiver := Greeter{Self: *testRemote(1), DirOf: func(uint64) string { return tt.ofSender }}
		answer, _ := receiver.Answer(sender.Greet(1, Greeting{Purpose: PurposeFrames, Dialed: tt.dialed}))
		assert.NotEmpty(t, answer.Refused, name)
		assert.Equal(t, tt.recovered, answer.Recovered, name)
		assert.Equal(t, tt.both, answer.BothRecovered, name)
	}
}

func TestGreetingSizeIsChecked(t *testing.T) {
	var b bytes.Buffer
	require.NoError(t, WriteGreeting(&b, Greeting{Address: strings.Repeat("a", maxGreeting)}))
	assert.ErrorContains(t, ReadGreeting(&b, &Greeting{}), "more than")

	b.Reset()
	require.NoError(t, WriteGreeting(&b, Greeting{}))
	assert.ErrorIs(t, ReadGreeting(bytes.NewReader(b.Bytes()[:b.Len()-1]), &Greeting{}), io.ErrUnexpectedEOF)
	b.WriteString("frames")
	require.NoError(t, ReadGreeting(&b, &Greeting{}))
	assert.Equal(t, "frames", b.String())
}

func TestGreetingWithAFlippedBitIsRefusedWithoutWaiting(t *testing.T) {
	for _, sent := range []any{Greeting{From: 1, CanCheck: true}, Answer{}, Answer{Snapshot: &SnapshotOffer{Size: 9}, Checked: true}} {
		var b bytes.Buffer
		require.NoError(t, WriteGreeting(&b, sent))
		for bit := range 8 * b.Len() {
			changed := bytes.Clone(b.Bytes())
			changed[bit/8] ^= 1 << (bit % 8)
			open := io.MultiReader(bytes.NewReader(changed), iotest.ErrReader(os.ErrDeadlineExceeded))
			require.ErrorIs(t, ReadGreeting(open, new(any)), checked.ErrGarbled, "%q", changed)
		}
	}
}

func TestOtherProtocolIsNotGarbled(t *testing.T) {
	for sent, want := range map[string]error{
		"GET / HTTP/1.1\r\n":       ErrNoGreeting,
		"\x00\x00\x00\x00\x00\x00": ErrNoGreeting,
		"\x16\x03\x01\x02{\x01":    ErrTLS,
		"":                         io.EOF,
	} {
		assert.ErrorIs(t, ReadGreeting(strings.NewReader(sent), &Greeting{}), want, "%q", sent)
	}
}

func FuzzGreetingWithABurst(f *testing.F) {
	f.Add(uint8(5), []byte{1, 2, 3})
	f.Fuzz(func(t *testing.T, at uint8, burst []byte) {
		sent := Greeting{From: 1, To: 2, CanCheck: true, Current: true}
		var b bytes.Buffer
		require.NoError(t, WriteGreeting(&b, sent))
		hit := b.Bytes()[int(at)%b.Len():]
		subtle.XORBytes(hit, hit, burst[:min(len(burst), 64)])
		var got Greeting
		if err := ReadGreeting(&b, &got); err == nil {
			require.Equal(t, sent, got)
		}
	})
}
