//go:build slow

package conformance

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/replica"
)

type digestFunc = func(replica.DigestWriter) error

// digesting is a shop whose Digest a test provides.
type digesting struct {
	*plainShop
	digest func(*plainShop) digestFunc
}

func (d digesting) Digest() (func(replica.DigestWriter) error, error) {
	return d.digest(d.plainShop), nil
}

func printed(v any) digestFunc {
	return func(w replica.DigestWriter) error { _, err := fmt.Fprint(w, v); return err }
}

func TestDigesters(t *testing.T) {
	for _, tt := range []struct {
		name   string
		digest func(*plainShop) digestFunc
		want   cause // zero for a correct machine
		says   string
	}{
		{"a sorted copy", func(s *plainShop) digestFunc { return printed(s.clone().Stock) }, cause{}, ""},
		{"a lock until it is written", func(s *plainShop) digestFunc {
			s.mu.Lock()
			return func(w replica.DigestWriter) error { defer s.mu.Unlock(); return printed(s.Stock)(w) }
		}, cause{}, ""},
		{"the order of a map", func(s *plainShop) digestFunc {
			var items []string
			for item := range s.Stock {
				items = append(items, item)
			}
			return printed(items)
		}, digestDiffers, "the bytes are"},
		{"an address", func(s *plainShop) digestFunc { return printed(fmt.Sprintf("%p", s)) }, digestDiffers, restoredCopy},
		{"a change of the state", func(s *plainShop) digestFunc { s.Marks["digested"] = 1; return printed(len(s.Stock)) }, digestWrites, "digested"},
		{"a shared map", func(s *plainShop) digestFunc { return printed(s.Stock) }, digestShared, "after later commands"},
		{"an error", func(*plainShop) digestFunc {
			return func(replica.DigestWriter) error { return errors.New("out of ink") }
		}, digestFails, "out of ink"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			v := begin(t, Subject[digesting, order, string]{
				New: func(string) digesting { return digesting{plain{}.open(encodings["gob"]), tt.digest} }, Command: randomOrder,
			})
			if tt.want == (cause{}) {
				assert.Nil(t, v)
			} else {
				assertCause(t, v, tt.want, tt.says)
			}
		})
	}
}

// logged keeps the log lines of a test.
type logged struct {
	testing.TB
	text string
}

func (l *logged) Logf(format string, args ...any) { l.text += fmt.Sprintf(format, args...) }

func TestUnequalSnapshotsAreOnlyLogged(t *testing.T) {
	shopWith := func(format fileFormat) func(string) replica.Machine[order, string] {
		return func(string) replica.Machine[order, string] { return plain{}.open(format) }
	}
	for _, tt := range []struct {
		name   string
		create func(string) replica.Machine[order, string]
		equal  bool
	}{
		{"json", shopWith(encodings["json"]), true},
		{"gob", shopWith(encodings["gob"]), false},
		{"gob and a Digester", func(string) replica.Machine[order, string] {
			return digesting{plain{}.open(encodings["gob"]), func(s *plainShop) digestFunc { return printed(s.clone().Stock) }}
		}, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			subject := Subject[replica.Machine[order, string], order, string]{New: tt.create, Command: randomOrder}
			tester, err := subject.Tester(t.TempDir())
			require.NoError(t, err)
			assert.Equal(t, tt.equal, tester.EqualDigests(), "before Begin")
			log := &logged{TB: t}
			require.Nil(t, tester.Begin(log))
			if tt.equal {
				assert.Empty(t, log.text)
			} else {
				assert.Contains(t, log.text, "implement replica.Digester")
			}
		})
	}
}

func TestTimeInASnapshotMakesDigestsUnequal(t *testing.T) {
	dated := encodings["json"]
	dated.write = func(w io.Writer, g goods) error {
		return json.NewEncoder(w).Encode(struct {
			goods
			Year int
		}{g, time.Now().Year()})
	}
	tester, err := Subject[*plainShop, order, string]{
		New: func(string) *plainShop { return plain{}.open(dated) }, Command: randomOrder,
	}.Tester(t.TempDir())
	require.NoError(t, err)
	require.Nil(t, tester.Begin(t))
	assert.False(t, tester.EqualDigests())
}
