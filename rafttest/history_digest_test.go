package rafttest_test

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/sim/testmachine"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// purse adds up its commands. The command 0 is a switch.
type purse struct {
	Sum     int
	Enabled bool `json:",omitzero"`
	// In a release with cents, Sum counts those. It converts the snapshots of other releases.
	Cents bool `json:",omitzero"`
	step  int
}

func (p *purse) Apply(n int) bool {
	p.Enabled = p.Enabled || n == 0
	p.Sum += n * p.step
	return p.Enabled
}

func (p *purse) Snapshot() (func(io.Writer) error, error) { return writerOf(json.Marshal(p)) }

func (p *purse) Restore(r io.Reader) error {
	cents := p.Cents
	*p = purse{step: p.step}
	err := json.NewDecoder(r).Decode(p)
	if cents && !p.Cents {
		p.Sum, p.Cents = 100*p.Sum, true
	}
	return err
}

// digested is a state machine whose digest is the JSON of a value.
type digested[C, R any] struct {
	replica.Machine[C, R]
	value func() any
}

func (d digested[C, R]) Digest() (func(replica.DigestWriter) error, error) {
	return digestOf(d.value())
}

func digestOf(value any) (func(replica.DigestWriter) error, error) {
	write, err := writerOf(json.Marshal(value))
	return func(w replica.DigestWriter) error { return write(w) }, err
}

// purses describes a release. Without digest, it has no Digester.
type purses struct {
	digest           func(*purse) any
	switches         bool // its test sends the switch
	cents, otherRule bool
}

func (r purses) run(t *testing.T, dir, record string) string {
	return releaseOf(rafttest.Machine[replica.Machine[int, bool], int, bool]{
		New: func(string) replica.Machine[int, bool] {
			p := &purse{step: 1}
			if r.cents {
				p.step, p.Cents = 100, true
			} else if r.otherRule {
				p.step = 2
			}
			if r.digest == nil {
				return p
			}
			return digested[int, bool]{p, func() any { return r.digest(p) }}
		},
		Command: func(rng *rand.Rand) int {
			if r.switches && rng.IntN(20) == 0 {
				return 0
			}
			return 1 + rng.IntN(9)
		},
	})(t, dir, record)
}

func sumAlone(p *purse) any    { return purse{Sum: p.Sum} }
func sumAndSet(p *purse) any   { return purse{Sum: p.Sum, Enabled: p.Enabled} }
func sumAndUnset(p *purse) any { return map[string]any{"Sum": p.Sum, "Enabled": p.Enabled} }

const changedDigest = "Digest must write the same bytes"

func TestHistoryComparesRecordedDigests(t *testing.T) {
	from := func(when func(*purse) bool) func(*purse) any {
		return func(p *purse) any {
			if when(p) {
				return sumAndUnset(p)
			}
			return sumAlone(p)
		}
	}
	behindSwitch := from(func(p *purse) bool { return p.Enabled })
	inUnits := func(p *purse) any { return purse{Sum: p.Sum / 100} }
	long := func(of func(*purse) any) func(*purse) any {
		return func(p *purse) any { return []any{strings.Repeat("x", 500), of(p)} }
	}
	plain := purses{digest: sumAlone}
	for name, tt := range map[string]struct {
		old, next purses
		fails     string
	}{
		"no change":                       {plain, plain, ""},
		"the first Digester":              {purses{}, purses{digest: sumAndUnset}, ""},
		"no Digester any more":            {plain, purses{}, ""},
		"a new field, left out if zero":   {plain, purses{digest: sumAndSet, switches: true}, ""},
		"a new field, always written":     {plain, purses{digest: sumAndUnset}, changedDigest},
		"a change in later states":        {plain, purses{digest: from(func(p *purse) bool { return p.Sum > 500 })}, changedDigest},
		"a change beyond the shown text":  {purses{digest: long(sumAlone)}, purses{digest: long(sumAndUnset)}, "differ after the part"},
		"a new form behind a new switch":  {plain, purses{digest: behindSwitch, switches: true}, ""},
		"a recorded switch":               {purses{digest: behindSwitch, switches: true}, purses{digest: behindSwitch}, ""},
		"a new form behind an old switch": {purses{digest: sumAlone, switches: true}, purses{digest: behindSwitch}, changedDigest},
		"a migration that keeps digests":  {plain, purses{digest: inUnits, cents: true}, ""},
		"a migration that changes them":   {plain, purses{digest: sumAlone, cents: true}, changedDigest},
		"Apply is the cause":              {plain, purses{digest: sumAlone, otherRule: true}, "Apply has changed"},
	} {
		t.Run(name, func(t *testing.T) {
			failure := upgrade(t, tt.old.run, tt.next.run)
			assert.Contains(t, failure, tt.fails)
			assert.Equal(t, tt.fails == "", failure == "", failure)
		})
	}
}

// sealed ends its digest with a CRC-32. All such digests have the same CRC-32 themselves.
type sealed struct {
	*purse
	form string
}

func (s sealed) Digest() (func(replica.DigestWriter) error, error) {
	data := fmt.Append(nil, s.form, s.Sum)
	data = binary.LittleEndian.AppendUint32(data, crc32.ChecksumIEEE(data))
	return func(w replica.DigestWriter) error { _, err := w.Write(data); return err }, nil
}

func TestHistoryComparesDigestsThatEndInAChecksum(t *testing.T) {
	inForm := func(form string) release {
		return releaseOf(rafttest.Machine[sealed, int, bool]{
			New: func(string) sealed { return sealed{&purse{step: 1}, form} }, Command: func(r *rand.Rand) int { return r.IntN(9) },
		})
	}
	assert.Contains(t, upgrade(t, inForm("old"), inForm("new")), changedDigest) // recording has replayed the old form
}

func TestHistoryExplainsAChangedDigest(t *testing.T) {
	assert.Regexp(t, `^rafttest: .*v1.history:2: during an upgrade from v1, Member.Verify would report healthy members as diverged.
The first difference appears before the first command.
There, the digest of v1 was "{\\"Sum\\":0}", and that of this code is "{\\"Enabled\\":false,\\"Sum\\":0}".
Fix your state machine: `+changedDigest+`.*omitzero.*changing.md#keep-the-digest$`,
		upgrade(t, purses{digest: sumAlone}.run, purses{digest: sumAndUnset}.run))
}

type digestedDisk struct {
	*testmachine.Disk
	form string
}

func (d digestedDisk) Digest() (func(replica.DigestWriter) error, error) {
	return digestOf(fmt.Sprint(d.form, d.Place()))
}

func TestHistoryComparesDigestsOnDisk(t *testing.T) {
	tier.Slow(t)
	onDisk := func(form string) release {
		return releaseOf(rafttest.Machine[digestedDisk, testmachine.Note, testmachine.Place]{
			New: func(dir string) digestedDisk { return digestedDisk{testmachine.OpenDisk(dir), form} }, Command: testmachine.OnDisk.Command,
		})
	}
	assert.Contains(t, upgrade(t, onDisk("old"), onDisk("new")), changedDigest) // recording has replayed the old form
}

// These are the steps of docs/program/changing.md for a digest whose old bytes cannot be kept.
func TestHistoryWithoutItsDigestsChecksTheRest(t *testing.T) {
	dir := t.TempDir()
	require.Contains(t, purses{digest: sumAlone}.run(t, dir, "v1"), "commit it")
	require.Contains(t, purses{}.run(t, dir, "v2"), "commit it")
	next := purses{digest: sumAndUnset}
	require.Contains(t, next.run(t, dir, ""), changedDigest)

	path := filepath.Join(dir, "v1.history")
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(path, regexp.MustCompile(`(?m)^digest.*\n`).ReplaceAll(text, nil), 0o600))
	assert.Empty(t, next.run(t, dir, ""))
	assert.Contains(t, purses{digest: sumAndUnset, otherRule: true}.run(t, dir, ""), "an upgrade from v1 would make members differ")
	require.Contains(t, next.run(t, dir, "v3"), "commit it")
	assert.Contains(t, purses{digest: sumAlone}.run(t, dir, ""), "upgrade from v3")
}

// Each sample was recorded with sumAlone and the switch, by the version of its name. Never record them again.
func TestHistorySamplesOfADigester(t *testing.T) {
	for sample, hasDigests := range map[string]bool{"0.12": false, "0.13": false, "format1.1": true} {
		t.Run(sample, func(t *testing.T) {
			dir := filepath.Join("testdata", "history-of-digester", sample)
			assert.Empty(t, purses{digest: sumAlone}.run(t, dir, ""))
			assert.Equal(t, hasDigests, strings.Contains(purses{digest: sumAndUnset}.run(t, dir, ""), changedDigest))
			assert.Contains(t, purses{digest: sumAlone, otherRule: true}.run(t, dir, ""), "would make members differ")
		})
	}
}
