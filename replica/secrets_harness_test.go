//go:build slow

package replica_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/testing/secrets"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/admin"
	"github.com/raft/raft/replica/layer"
)

var errVault = errors.New(secrets.Message)

// The ways in which a method of a vault fails.
func vaultFails() error     { return errVault }
func vaultPanics() error    { panic(errVault) }
func vaultIsCorrupt() error { return fmt.Errorf("%w: %w", errVault, raft.ErrDataLoss) }

// vaultParts outlives the restarts of a member.
type vaultParts struct {
	mu        sync.Mutex
	faults    map[string]func() error
	state     string
	committed uint64
}

func (p *vaultParts) set(method string, fault func() error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.faults[method] = fault
}

func (p *vaultParts) enter(method string) error {
	p.mu.Lock()
	fault := p.faults[method]
	p.mu.Unlock() // the fault may block
	if fault != nil {
		return fault()
	}
	return nil
}

func (p *vaultParts) copy(method string) (func(io.Writer) error, error) {
	state := p.state
	if p.enter("the state") != nil {
		state += " and more"
	}
	return func(w io.Writer) error {
		_, err := io.WriteString(w, state)
		return errors.Join(err, p.enter("the function of "+method))
	}, p.enter(method)
}

// vault is a state machine whose state and results are secret, and each of whose methods can fail.
type vault[C any] struct{ *vaultParts }

//go:noinline
func (v vault[C]) Apply(c C) string {
	_ = v.enter("Apply")
	vaultKeeps(c)
	return secrets.Text
}

// vaultKeeps keeps the command alive, so that a stack trace of the runtime would show it.
//
//go:noinline
func vaultKeeps(any) {}

func (v vault[C]) At(replica.Position)                      { _ = v.enter("At") }
func (v vault[C]) Snapshot() (func(io.Writer) error, error) { return v.copy("Snapshot") }

func (v vault[C]) Restore(r io.Reader) error {
	_, err := io.Copy(io.Discard, r)
	return errors.Join(err, v.enter("Restore"))
}

func (v vault[C]) Digest() (func(replica.DigestWriter) error, error) {
	write, err := v.copy("Digest")
	return func(w replica.DigestWriter) error { return write(w) }, err
}

// diskVault is a vault with the methods of a state machine on disk.
type diskVault struct{ vault[[]byte] }

func (v diskVault) Applied() (uint64, error)       { return v.committed, v.enter("Applied") }
func (v diskVault) ResumeDamaged() (uint64, error) { return v.committed, v.enter("ResumeDamaged") }
func (v diskVault) Sync() error                    { return v.enter("Sync") }

func (v diskVault) Commit(index uint64) error {
	v.committed = index
	return v.enter("Commit")
}

func (v diskVault) Pin() (io.ReaderAt, int64, func()) {
	_ = v.enter("Pin")
	return v, int64(len(v.state)), func() {}
}

func (v diskVault) ReadAt(b []byte, at int64) (int, error) {
	if err := v.enter("the reader of Pin"); err != nil {
		return 0, err
	}
	return strings.NewReader(v.state).ReadAt(b, at)
}

// vaultMember is a member of any type.
type vaultMember struct {
	replica.AnyMember
	reporter interface {
		ReportFlaw(error)
		ReportDamage(error)
	}
	layer layer.Member
	// send is nil unless the commands are bytes.
	send    func(context.Context, []byte) error
	restore func(context.Context, io.Reader) error
	// calls are those of other callers, who have sent nothing secret.
	calls map[string]func(context.Context) error
}

// vaultOpener starts a member on a host, or by itself if that is nil.
type vaultOpener func(context.Context, replica.Config, *replica.Host, *vaultParts) (*vaultMember, error)

const vaultGroup = 7

func vaultOf[C any](harmless C) vaultOpener {
	return openerOf(func(p *vaultParts) vault[C] { return vault[C]{p} }, harmless)
}

var vaultOnDisk = openerOf(func(p *vaultParts) diskVault { return diskVault{vault[[]byte]{p}} }, []byte("{}"))

func openerOf[M replica.Machine[C, string], C any](machine func(*vaultParts) M, harmless C) vaultOpener {
	return func(ctx context.Context, cfg replica.Config, host *replica.Host, parts *vaultParts) (_ *vaultMember, err error) {
		var m *replica.Member[M, C, string]
		if host == nil {
			m, err = replica.Open(ctx, cfg, machine(parts))
		} else {
			m, err = replica.Start(ctx, host, replica.Group{ID: vaultGroup}, machine(parts))
		}
		if err != nil {
			return nil, err
		}
		do := func(ctx context.Context, c C) error { _, err := m.Do(ctx, c); return err }
		v := &vaultMember{AnyMember: m, reporter: m, layer: layer.Of(m)}
		v.send, _ = any(do).(func(context.Context, []byte) error)
		v.restore = func(ctx context.Context, r io.Reader) error { return m.Restore(ctx, r, machine(&vaultParts{})) }
		v.calls = map[string]func(context.Context) error{
			"Do":        func(ctx context.Context) error { return do(ctx, harmless) },
			"Submit":    func(ctx context.Context) error { _, err := m.Submit(ctx, harmless).Result(); return err },
			"Read":      func(ctx context.Context) error { return m.Read(ctx, func(M) {}) },
			"ReadLocal": func(ctx context.Context) error { return m.ReadLocal(ctx, func(M) {}) },
			"Wait":      func(ctx context.Context) error { return m.Wait(ctx, func(M) bool { return false }) },
			"Backup":    func(ctx context.Context) error { return m.Backup(ctx, io.Discard) },
			"Add":       func(ctx context.Context) error { return m.Add(ctx, cfg.ID, cfg.Members[cfg.ID]) },
			"Snapshot":  m.Snapshot,
			"Verify":    m.Verify,
			"Commands": func(ctx context.Context) error {
				for _, err := range m.Commands(ctx, replica.Token{}) {
					if err != nil {
						return err
					}
				}
				return nil
			},
		}
		return v, nil
	}
}

// vaults is a cluster of three. Members 1 and 2 take any bytes as commands, and member 3 is the one that fails.
type vaults struct {
	*rafttest.Network
	*secrets.Search
	t       *testing.T
	onHosts bool
	openers [4]vaultOpener
	parts   [4]*vaultParts
	members [4]*vaultMember
	hosts   [4]*replica.Host
}

func newVaults(t *testing.T, onHosts bool, third vaultOpener) *vaults {
	c := &vaults{Search: secrets.New(t), t: t, onHosts: onHosts}
	c.Network = rafttest.NewNetwork(t, 3, c.Configure)
	c.openers = [4]vaultOpener{1: vaultOf([]byte("{}")), 2: vaultOf([]byte("{}")), 3: third}
	for id := uint64(1); id <= 3; id++ {
		c.parts[id] = &vaultParts{faults: map[string]func() error{}, state: fmt.Sprint(secrets.Text, " ", secrets.Number)}
		require.NoError(t, c.start(id))
		c.Directory(c.Disk(id), c.Dir(id))
	}
	require.NoError(t, c.call(func(ctx context.Context) error { return c.members[1].Lead(ctx, 1) }))
	require.NoError(t, c.call(c.members[3].calls["Read"]))
	return c
}

// start keeps a host running if its group does not start.
func (c *vaults) start(id uint64) (failed error) {
	err := c.Run(id, func(cfg replica.Config) (_ io.Closer, err error) {
		if c.onHosts {
			if c.hosts[id], err = replica.NewHost(cfg); err != nil {
				return nil, err
			}
		}
		if c.members[id], failed = c.openers[id](c.t.Context(), cfg, c.hosts[id], c.parts[id]); c.onHosts {
			return c.hosts[id], nil
		} else if failed != nil {
			return nil, failed
		}
		return c.members[id].AnyMember.(io.Closer), nil
	})
	if failed == nil {
		return err
	}
	return failed
}

func (c *vaults) call(f func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(c.t.Context(), 4*time.Second)
	defer cancel()
	return f(ctx)
}

// send commits a command through a member that does not fail.
func (c *vaults) send(command string) {
	require.NoError(c.t, c.call(func(ctx context.Context) error { return c.members[1].send(ctx, []byte(command)) }))
}

func (c *vaults) backup() []byte {
	var b bytes.Buffer
	require.NoError(c.t, c.call(func(ctx context.Context) error { return c.members[1].Backup(ctx, &b) }))
	return b.Bytes()
}

func (c *vaults) restore(id uint64, backup []byte) error {
	return c.call(func(ctx context.Context) error { return c.members[id].restore(ctx, bytes.NewReader(backup)) })
}

// searchAll makes all calls on all members, and searches all outputs. It returns what the token shows on each member.
func (c *vaults) searchAll() (admitted [4]string) {
	for _, id := range []int{3, 1, 2} {
		name := fmt.Sprint("member ", id)
		if m := c.members[id]; m != nil {
			for call, f := range m.calls {
				c.Public(name+": "+call, c.call(f))
			}
			c.Member(name, m.AnyMember)
		}
		if host := c.hosts[id]; host != nil {
			c.Host(name, host)
			admitted[id] = c.Handlers(name, func(o admin.Options) http.Handler { return admin.Handler(host, o) }, vaultGroup)
		} else if m := c.members[id]; m != nil {
			admitted[id] = c.Handlers(name, func(o admin.Options) http.Handler { return admin.Handler(m.AnyMember, o) })
		}
	}
	return admitted
}
