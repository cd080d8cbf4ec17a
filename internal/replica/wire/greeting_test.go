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

	"github.com/raft/raft/internal/checked"
	"github.com/raft/raft/internal/phrase"
)

func TestGreetingIsChecked(t *testing.T) {
	for name, tt := range map[string]struct {
		change                      func(*Greeting)
		refused, otherDir, mistaken bool
	}{
		"a known host":                {change: func(*Greeting) {}},
		"a new host":                  {change: func(g *Greeting) { g.From, g.ToDirID = 9, "" }},
		"the last lane":               {change: func(g *Greeting) { g.Lane = Lanes - 1 }},
		"a snapshot":                  {change: func(g *Greeting) { g.Purpose, g.Snapshot = PurposeSnapshot, &SnapshotRequest{} }},
		"another version":             {change: func(g *Greeting) { g.Version++ }, refused: true},
		"the version before":          {change: func(g *Greeting) { g.Features = baseFeatures }},
		"no features":                 {change: func(g *Greeting) { g.Features, g.ToDirID = nil, "other" }, refused: true},
		"a feature is missing":        {change: func(g *Greeting) { g.Features = g.Features[1:] }, refused: true},
		"a question without features": {change: func(g *Greeting) { g.Purpose, g.To, g.Features = PurposeIdentify, 0, nil }, refused: true},
		"for another host":            {change: func(g *Greeting) { g.To = 3 }, refused: true},
		"from this host":              {change: func(g *Greeting) { g.From = 1 }, refused: true},
		"from no host":                {change: func(g *Greeting) { g.From = 0 }, refused: true},
		"no directory":                {change: func(g *Greeting) { g.From, g.DirID = 9, "" }, refused: true},
		"an unknown lane":             {change: func(g *Greeting) { g.Lane = Lanes }, refused: true},
		"an unknown purpose":          {change: func(g *Greeting) { g.Purpose = "other" }, refused: true},
		"no snapshot request":         {change: func(g *Greeting) { g.Purpose = PurposeSnapshot }, refused: true},
		"for another directory":       {change: func(g *Greeting) { g.ToDirID = "other" }, refused: true, mistaken: true},
		"from another directory":      {change: func(g *Greeting) { g.DirID = "other" }, refused: true, otherDir: true},
		"both directories unknown":    {change: func(g *Greeting) { g.DirID, g.ToDirID = "other", "other" }, refused: true, otherDir: true},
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

func TestAnswerShowsHostThatIsTooOld(t *testing.T) {
	for name, tt := range map[string]struct {
		answer Answer
		tooOld bool
	}{
		"this version":                    {answer: Answer{Features: AllFeatures.Names()}},
		"the version before":              {answer: Answer{Features: []string{"cluster-id", "applied", "non-voter", "order", "state", "status"}}},
		"its refusal":                     {answer: Answer{Features: baseFeatures, Refused: "it is for member 2, this is 3"}},
		"its offer of a snapshot":         {answer: Answer{Snapshot: &SnapshotOffer{}}},
		"its complaint about TLS":         {answer: Answer{Refused: "it has no TLS, which this member needs"}},
		"a feature is missing":            {answer: Answer{Features: baseFeatures[1:]}, tooOld: true},
		"8806283 accepts":                 {tooOld: true},
		"8806283 is asked for its id":     {answer: Answer{Refused: "it is for member 0, this is 3"}, tooOld: true},
		"8806283 knows another directory": {answer: Answer{Refused: "member 2 " + string(phrase.OtherDir), OtherDir: true}, tooOld: true},
	} {
		assert.Equal(t, tt.tooOld, tt.answer.IsTooOld(), name)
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

func TestGreetingSharesOnlyCommonFeatures(t *testing.T) {
	for _, own := range []Features{0, AllFeatures} {
		h, names := Greeter{Self: Remote{Features: own}}, []string{"later", "report"}
		assert.Equal(t, own&FeatureReport, h.Sender(&Greeting{Features: names}).Features)
		assert.Equal(t, own&FeatureReport, h.Answerer(2, &Answer{Features: names}).Features)
	}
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

func TestGreetingWithoutASumIsNotGarbled(t *testing.T) {
	for sent, want := range map[string]error{
		"\x0a\x00\x00\x00" + `{"From":1}`: nil, // as from 0.7
		"GET / HTTP/1.1\r\n":              ErrNoGreeting,
		"\x00\x00\x00\x00\x00\x00":        ErrNoGreeting,
		"\x16\x03\x01\x02{\x01":           ErrTLS,
		"":                                io.EOF,
	} {
		assert.ErrorIs(t, ReadGreeting(strings.NewReader(sent), &Greeting{}), want, "%q", sent)
	}
}

func FuzzGreetingWithABurst(f *testing.F) {
	f.Add(uint8(5), []byte{1, 2, 3})
	f.Fuzz(func(t *testing.T, at uint8, burst []byte) {
		sent := Greeting{From: 1, To: 2, CanCheck: true}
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
