//go:build slow

package replica_test

import (
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/replica"
)

type intMachine = replica.Machine[int, int]

// basicMachine has only the methods of a Machine, on the value.
type basicMachine struct{}

func (basicMachine) Apply(int) int           { return 0 }
func (basicMachine) Restore(io.Reader) error { return nil }
func (basicMachine) Snapshot() (func(io.Writer) error, error) {
	return func(io.Writer) error { return nil }, nil
}

type (
	withoutSync     struct{ basicMachine }
	allOfPersistent struct{ withoutSync }
	onlySync        struct{ basicMachine }
	signedCommit    struct{ allOfPersistent }
	silentSync      struct{ allOfPersistent }
	syncOnPointer   struct{ withoutSync }
	snapshotDigest  struct{ basicMachine }
	numbersAt       struct{ basicMachine }
	answeringAt     struct{ basicMachine }
	otherPreview    struct{ basicMachine }
	pinInMemory     struct{ basicMachine }
	keyPinOnDisk    struct{ allOfPersistent }
	silentResumer   struct{ allOfPersistent }
	askingRewriter  struct{ allOfPersistent }
	// namesakes has methods that only share their names with ours.
	namesakes struct{ basicMachine }
)

func (withoutSync) Applied() (uint64, error)                  { return 0, nil }
func (withoutSync) Commit(uint64) error                       { return nil }
func (allOfPersistent) Sync() error                           { return nil }
func (onlySync) Sync() error                                  { return nil }
func (signedCommit) Commit(int64) error                       { return nil }
func (silentSync) Sync()                                      {}
func (*syncOnPointer) Sync() error                            { return nil }
func (snapshotDigest) Digest() (func(io.Writer) error, error) { return nil, nil }
func (numbersAt) At(_, _ uint64) error                        { return nil }
func (answeringAt) At(replica.Position) bool                  { return true }
func (otherPreview) Preview(uint64, string)                   {}
func (pinInMemory) Pin() (io.ReaderAt, int64, func())         { return nil, 0, nil }
func (keyPinOnDisk) Pin(string)                               {}
func (askingRewriter) RewritesUnsynced() bool                 { return true }
func (silentResumer) ResumeDamaged() error                    { return nil }
func (namesakes) At(int) string                               { return "" }
func (namesakes) Preview(int) (int, error)                    { return 0, nil }
func (namesakes) Pin(string)                                  {}

func TestOpenRefusesAHalfRightMachine(t *testing.T) {
	for _, tt := range []struct {
		machine intMachine
		want    string // in the error, or empty
	}{
		{withoutSync{}, "add Sync() error"},
		{&onlySync{}, "add Applied() (uint64, error) and Commit(index uint64) error"},
		{signedCommit{}, "replica.Persistent needs the signature Commit(index uint64) error"},
		{silentSync{}, "needs the signature Sync() error"},
		{syncOnPointer{}, "needs Sync() error: pass a *replica_test.syncOnPointer"},
		{snapshotDigest{}, "Digest() (func(replica.DigestWriter) error, error)"},
		{numbersAt{}, "At(replica.Position)"},
		{answeringAt{}, "At(replica.Position)"},
		{otherPreview{}, "Preview(index uint64, command int)"},
		{pinInMemory{}, "has a method Pin, which needs all of replica.Persistent"},
		{keyPinOnDisk{}, "replica.Pinner needs the signature Pin()"},
		{askingRewriter{}, "RewritesUnsynced()"},
		{silentResumer{}, "ResumeDamaged() (uint64, error)"},

		{basicMachine{}, ""},
		{allOfPersistent{}, ""},
		{&syncOnPointer{}, ""},
		{namesakes{}, ""},
		{struct{ replica.Machine[int, int] }{onlySync{}}, ""}, // the manual's way to hide a method
	} {
		cfg := replica.Config{ID: 1, Dir: t.TempDir(), Members: map[uint64]string{1: "127.0.0.1:0"}}
		m, err := replica.Open(t.Context(), cfg, tt.machine)
		if tt.want == "" {
			require.NoError(t, err, "%T", tt.machine)
			require.NoError(t, m.Close())
			continue
		}
		require.ErrorIs(t, err, replica.ErrConfig, "%T", tt.machine)
		require.ErrorContains(t, err, tt.want)
	}
}

func TestHostRefusesAHalfRightMachine(t *testing.T) {
	h, err := replica.NewHost(replica.Config{ID: 1, Dir: t.TempDir(), Members: map[uint64]string{1: "127.0.0.1:0"}})
	require.NoError(t, err)
	defer h.Close()
	_, err = replica.Start[intMachine](t.Context(), h, replica.Group{ID: 1}, withoutSync{})
	require.ErrorIs(t, err, replica.ErrConfig)
	_, err = replica.Start[intMachine](t.Context(), h, replica.Group{ID: 1}, allOfPersistent{})
	require.NoError(t, err)
}
