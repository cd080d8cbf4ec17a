//go:build slow

package replica_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/disk"
	"github.com/raft/raft/internal/replica/snapshot"
	"github.com/raft/raft/internal/testing/secrets"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/replica"
)

type vaultLogin struct {
	Password string
	Pin      int8
	From     netip.Addr
	Sessions map[string]struct{ Age int }
}

// vaultToken is a command whose own decoder quotes its input.
type vaultToken struct{}

func (vaultToken) MarshalBinary() ([]byte, error) { return []byte("{}"), nil }

func (*vaultToken) UnmarshalBinary(data []byte) error {
	if string(data) != "{}" {
		return fmt.Errorf("invalid token %q", data)
	}
	return nil
}

// leak is a failure of member 3.
type leak struct {
	name  string
	third vaultOpener
	cause func(*vaults)
	// logged are patterns of the logging output. They show that the failure has happened, and can be found.
	logged []string
	// shownOn are the members whose status has the state machine's message for a request with the token.
	shownOn []int
}

func secretLogin() string { return fmt.Sprintf(`{"Password":"%s %d"}`, secrets.Text, secrets.Number) }

// breaking returns a cause that lets a method fail, and then takes further steps.
func breaking(method string, fault func() error, steps ...func(*vaults)) func(*vaults) {
	return func(c *vaults) {
		c.send(secretLogin())
		time.Sleep(time.Second)
		c.parts[3].set(method, fault)
		for _, step := range steps {
			step(c)
		}
	}
}

func sending(command string) func(*vaults) { return func(c *vaults) { c.send(command) } }

func verifying(c *vaults) { c.Public("Verify", c.call(c.members[1].Verify)) }

func restoring(c *vaults) { require.NoError(c.t, c.restore(1, c.backup())) }

func snapshotting(c *vaults) { c.Public("Snapshot", c.call(c.members[3].Snapshot)) }

// failingToStart expects the message in the error of Open or Start.
func failingToStart(c *vaults) {
	require.NoError(c.t, c.Stop(3))
	err := c.start(3)
	c.Guarded("the error of the start", err)
	require.ErrorIs(c.t, err, errVault)
	require.ErrorContains(c.t, err, secrets.Message)
}

// isolating keeps member 3 from getting another state.
func isolating(c *vaults) {
	c.parts[1].set("Snapshot", func() error { return io.ErrClosedPipe })
	c.parts[2].set("Snapshot", func() error { return io.ErrClosedPipe })
}

func leaksOfCommands() (all []leak) {
	key, number := secrets.Text, fmt.Sprint(secrets.Number)
	text, _ := proto.Marshal(wrapperspb.String(key))
	unknown := protowire.AppendString(protowire.AppendTag(nil, 99, protowire.BytesType), key)
	entry := &structpb.Value{}
	entry.ProtoReflect().SetUnknown(unknown)
	inMap, _ := proto.Marshal(&structpb.Struct{Fields: map[string]*structpb.Value{key: entry}})
	login := vaultOf(vaultLogin{})
	for _, c := range []struct {
		name, command, logged string
		third                 vaultOpener
	}{
		{"an unknown field", `{"Password":"` + key + `","Expires":` + number + `}`, "does not know that field", login},
		{"a key as an unknown field", `{"` + key + `":1}`, "does not know that field", login},
		{"an unknown field below a key", `{"Sessions":{"` + key + `":{"New":1}}}`, `command\.Sessions\[\.\.\.\]`, login},
		{"a wrong type below a key", `{"Sessions":{"` + key + `":{"Age":"` + key + `"}}}`, "does not fit the type int", login},
		{"a number out of range", `{"Pin":` + number + `}`, "does not fit the type int8", login},
		{"an error of UnmarshalText", `{"From":"` + key + `"}`, "is no valid encoding", login},
		{"an error of UnmarshalBinary", key, "is no valid encoding", vaultOf(vaultToken{})},
		{"no JSON", key, "is no valid encoding", login},
		{"no protobuf", "\xff" + key, "is no valid encoding", vaultOf(&structpb.Struct{})},
		{"an unknown protobuf field below a key", string(inMap), "field 99 of google.protobuf.Value", vaultOf(&structpb.Struct{})},
	} {
		all = append(all, leak{c.name, c.third, sending(c.command), []string{`applying command at index \d+: it cannot be decoded`, c.logged}, nil})
	}
	for _, c := range []struct {
		name, command string
		third         vaultOpener
	}{
		{"JSON", secretLogin(), login},
		{"a string", `"` + key + `"`, vaultOf("")},
		{"an int", number, vaultOf(0)},
		{"bytes", key, vaultOf([]byte{})},
		{"protobuf", string(text), vaultOf(wrapperspb.String(""))},
	} {
		cause := func(v *vaults) { v.parts[3].set("Apply", vaultPanics); v.send(c.command) }
		logged := `applying command at index \d+: ` + secrets.Message + `.* stack=.*\.Apply\(.*secrets_harness_test.go:\d+`
		all = append(all, leak{"Apply panics at " + c.name, c.third, cause, []string{logged}, []int{3}})
	}
	return all
}

func leaksOfMethods() (all []leak) {
	inMemory, again := vaultOf([]byte("{}")), sending(secretLogin())
	for _, m := range []struct {
		name    string
		third   vaultOpener
		steps   []func(*vaults)
		shownOn []int
	}{
		{"Snapshot", inMemory, []func(*vaults){snapshotting}, []int{1, 3}},
		{"the function of Snapshot", inMemory, []func(*vaults){snapshotting}, []int{1, 3}},
		{"Digest", inMemory, []func(*vaults){verifying}, []int{1, 3}},
		{"the function of Digest", inMemory, []func(*vaults){verifying}, []int{1, 3}},
		{"Restore", inMemory, []func(*vaults){restoring}, []int{3}},
		{"Restore", inMemory, []func(*vaults){snapshotting, failingToStart}, nil},
		{"Commit", vaultOnDisk, []func(*vaults){again}, []int{3}},
		{"Sync", vaultOnDisk, []func(*vaults){snapshotting}, []int{1, 3}},
		{"Applied", vaultOnDisk, []func(*vaults){failingToStart}, nil},
	} {
		all = append(all,
			leak{m.name + " fails", m.third, breaking(m.name, vaultFails, m.steps...), []string{secrets.Message}, m.shownOn},
			leak{m.name + " panics", m.third, breaking(m.name, vaultPanics, m.steps...), []string{secrets.Message + ".* stack=.*vaultPanics"}, m.shownOn})
	}
	damaged := func(c *vaults) { c.members[3].reporter.ReportDamage(errVault) }
	notResuming := func(c *vaults) { c.parts[3].set("ResumeDamaged", func() error { return io.ErrClosedPipe }) }
	restarting := func(c *vaults) { time.Sleep(time.Second); _ = c.Stop(3); require.NoError(c.t, c.start(3)) }
	return append(all,
		leak{"At panics", inMemory, breaking("At", vaultPanics, again), []string{"At panicked: " + secrets.Message}, []int{3}},
		leak{"Pin panics", vaultOnDisk, breaking("Pin", vaultPanics, snapshotting), []string{"panicked: " + secrets.Message}, nil},
		leak{"the reader of Pin fails", vaultOnDisk, readingPin(vaultFails, 0), []string{secrets.Message}, nil},
		leak{"the reader of Pin panics", vaultOnDisk, readingPin(vaultPanics, 0), []string{secrets.Message + ".* stack=.*vaultPanics"}, nil},
		leak{"the reader of Pin fails in a transfer", vaultOnDisk, readingPin(vaultFails, 2), []string{secrets.Message}, nil},
		leak{"the reader of Pin panics in a transfer", vaultOnDisk, readingPin(vaultPanics, 2), []string{secrets.Message + ".* stack=.*vaultPanics"}, nil},
		leak{"Commit finds corruption", vaultOnDisk, breaking("Commit", vaultIsCorrupt, isolating, notResuming, again), []string{"is corrupt.*" + secrets.Message}, []int{1, 3}},
		leak{"ResumeDamaged fails", vaultOnDisk, breaking("ResumeDamaged", vaultFails, isolating, damaged), []string{"failed to resume.*" + secrets.Message}, []int{1, 3}},
		leak{"damage after a restart", inMemory, breaking("", nil, isolating, damaged, restarting), []string{"state of this member is corrupt.*" + secrets.Message}, []int{1, 3}},
		leak{"a flaw", vaultOnDisk, func(c *vaults) { c.members[3].reporter.ReportFlaw(errVault) }, []string{"cannot be read.*" + secrets.Message}, []int{1, 3}},
		leak{"a full state machine", vaultOnDisk, waitingForRoom, []string{"waiting for disk space.*" + secrets.Message}, nil},
	)
}

// readingPin returns a cause in which member 1 needs the state of member 3, whose reader fails after some reads.
// Measuring the state takes two.
func readingPin(fault func() error, after int64) func(*vaults) {
	return func(c *vaults) {
		var reads atomic.Int64
		breaking("the reader of Pin", func() error {
			if reads.Add(1) > after {
				return fault()
			}
			return nil
		}, isolating)(c)
		require.NoError(c.t, c.call(func(ctx context.Context) error { return c.members[1].Lead(ctx, 3) }))
		c.members[1].reporter.ReportDamage(io.ErrUnexpectedEOF)
		time.Sleep(10 * time.Second)
	}
}

func waitingForRoom(c *vaults) {
	c.members[3].layer.ReportFull(vaultFails)
	c.parts[3].set("Commit", func() error { time.Sleep(3500 * time.Millisecond); return nil })
	c.send(secretLogin())
	err := c.call(c.members[3].calls["Read"])
	c.Public("Read", err)
	require.ErrorIs(c.t, err, replica.ErrFull)
	c.parts[3].set("Commit", nil)
}

func leaksOfData() []leak {
	inMemory := vaultOf([]byte("{}"))
	return []leak{
		{"a divergence", inMemory, breaking("the state", vaultFails, verifying), []string{"members have diverged"}, nil},
		{"a corrupt snapshot", inMemory, breaking("", nil, snapshotting, corruptingSnapshot), []string{"the snapshot is corrupt"}, nil},
		{"a corrupt log", inMemory, breaking("", nil, sending("{}"), corruptingLog), nil, nil},
		{"a mark of 0.14", inMemory, breaking("", nil, isolating, markingAsFormerRelease), []string{"state of this member is corrupt.*applying command"}, nil},
		{"an oversized command", inMemory, func(c *vaults) {
			err := c.members[3].send(c.t.Context(), []byte(strings.Repeat(secrets.Text, 2<<20)))
			require.ErrorIs(c.t, err, replica.ErrNoEffect)
			c.Public("Do", err)
		}, nil, nil},
		{"bad backups", inMemory, func(c *vaults) {
			good := string(c.backup())
			at := strings.Index(good, secrets.Text)
			for _, bad := range []string{secrets.Text, good[:8] + secrets.Text, good[:at-8] + good[at:], good[:len(good)-9], good + secrets.Text} {
				err := c.restore(3, []byte(bad))
				require.ErrorIs(c.t, err, replica.ErrNoEffect)
				c.Public("Restore", err)
			}
		}, nil, nil},
		{"a query panics", inMemory, func(c *vaults) {
			m := c.members[3].AnyMember.(*replica.Member[vault[[]byte], []byte, string])
			require.PanicsWithValue(c.t, secrets.Text, func() { _ = m.Read(c.t.Context(), func(vault[[]byte]) { panic(secrets.Text) }) })
		}, nil, nil},
	}
}

func (c *vaults) group() uint64 {
	if c.onHosts {
		return vaultGroup
	}
	return 0
}

func corruptingSnapshot(c *vaults) {
	require.NoError(c.t, c.Stop(3))
	dir := snapshot.Path(c.Dir(3), c.group())
	names, err := c.Disk(3).List(dir)
	require.NoError(c.t, err)
	for _, name := range names {
		if strings.HasSuffix(name, snapshot.Suffix) {
			c.Disk(3).Flip(filepath.Join(dir, name), 20, 1)
		}
	}
	c.Public("the error of the start", c.start(3))
}

// corruptingLog flips a bit next to the secret.
func corruptingLog(c *vaults) {
	time.Sleep(time.Second)
	require.NoError(c.t, c.Stop(3))
	dir := filepath.Join(c.Dir(3), "log")
	names, err := c.Disk(3).List(dir)
	require.NoError(c.t, err)
	for _, name := range names {
		data, err := disk.ReadFile(c.Disk(3), filepath.Join(dir, name))
		require.NoError(c.t, err)
		if at := bytes.Index(data, []byte(secrets.Text)); at > 0 {
			c.Disk(3).Flip(filepath.Join(dir, name), int64(at-1), 1)
		}
	}
	c.members[3] = nil
	err = c.start(3)
	require.ErrorIs(c.t, err, raft.ErrDataLoss)
	c.Public("the error of the start", err)
}

func markingAsFormerRelease(c *vaults) {
	require.NoError(c.t, c.Stop(3))
	f, err := c.Disk(3).Open(filepath.Join(c.Dir(3), fmt.Sprint("replica.damaged-", c.group())), true)
	require.NoError(c.t, err)
	_, err = f.WriteAt(fmt.Appendf(nil, "replica: applying command %q at index 5: data loss\n", secretLogin()), 0)
	require.NoError(c.t, errors.Join(err, f.Close()))
	stored, err := replica.Inspect(c.Dir(3))
	require.NoError(c.t, err)
	c.Public("Inspect", stored)
	require.NoError(c.t, c.start(3))
}

func TestNoFailureShowsASecret(t *testing.T) {
	tier.LongWithRace(t)
	for _, l := range append(append(leaksOfCommands(), leaksOfMethods()...), leaksOfData()...) {
		for where, onHosts := range map[string]bool{"Member": false, "Host": true} {
			t.Run(l.name+"/"+where, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c := newVaults(t, onHosts, l.third)
					l.cause(c)
					time.Sleep(time.Second)
					admitted := c.searchAll()
					for _, id := range l.shownOn {
						assert.Contains(t, admitted[id], secrets.Message, "the status of member %d", id)
					}
					for _, pattern := range l.logged {
						assert.Regexp(t, pattern, c.Log())
					}
				})
			})
		}
	}
}

func TestNoOutageShowsADirectoryID(t *testing.T) {
	for name, cause := range map[string]func(*vaults){
		"a healthy cluster": func(*vaults) {},
		"no majority":       func(c *vaults) { c.CutOff(3); c.CutOff(2) },
		"a removed member": func(c *vaults) {
			require.NoError(c.t, c.call(func(ctx context.Context) error { return c.members[1].Remove(ctx, 3) }))
		},
		"a lost disk": func(c *vaults) {
			require.NoError(c.t, c.Stop(3))
			c.Wipe(3)
			require.NoError(c.t, c.start(3))
			c.Directory(c.Disk(3), c.Dir(3))
		},
	} {
		for where, onHosts := range map[string]bool{"Member": false, "Host": true} {
			t.Run(name+"/"+where, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c := newVaults(t, onHosts, vaultOf([]byte("{}")))
					cause(c)
					time.Sleep(10 * time.Second)
					c.searchAll()
					c.Public("the log", c.Log())
				})
			})
		}
	}
}

func TestProgramFindsWhatOtherCallersDoNotSee(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newVaults(t, false, vaultOf([]byte{}))
		c.parts[3].set("Apply", vaultPanics)
		c.send(secrets.Text)
		m := c.members[3]
		<-m.Done()
		other := c.call(m.calls["Do"])
		for _, err := range []error{other, m.Err(), c.Stop(3)} {
			failed, is := errors.AsType[*replica.ApplyError](err)
			require.True(t, is, err)
			assert.Equal(t, secrets.Text, string(failed.Command))
			assert.Equal(t, errVault, failed.Reason)
			assert.Contains(t, string(failed.Stack), "vaultPanics")
			assert.Equal(t, err != other, strings.Contains(failed.Error(), errVault.Error()), "only the program gets the message")
			assert.ErrorIs(t, err, errVault)
			assert.ErrorIs(t, err, m.Err())
		}
		assert.IsType(t, &replica.ApplyError{}, m.Err())
		assert.ErrorIs(t, m.Status().MachineError, errVault)
	})
}

func TestMessagesOfAStateMachineAreCut(t *testing.T) {
	const limit = 4096
	for _, size := range []int{limit, limit + 1, 100_000, 20_000_000} {
		text := strings.Repeat("€", size/3) + "xx"[:size%3]
		long := errors.New(text)
		for name, cause := range map[string]func(*vaults){
			"ReportFlaw": func(c *vaults) { c.members[3].reporter.ReportFlaw(long) },
			"Snapshot":   breaking("Snapshot", func() error { return long }, snapshotting),
			"Apply":      breaking("Apply", func() error { panic(text) }, sending("{}")),
		} {
			t.Run(fmt.Sprint(name, "/", size), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c := newVaults(t, false, vaultOf([]byte{}))
					var before, after runtime.MemStats
					runtime.ReadMemStats(&before)
					cause(c)
					time.Sleep(time.Second)
					reports := c.members[1].Survey(context.Background())
					runtime.ReadMemStats(&after)
					assert.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(4<<20))
					if name != "Apply" {
						assert.Len(t, reports, 3, "the member still responds")
					}
					status := c.searchAll()[3]
					_, shown, _ := strings.Cut(status, "state machine's message: ")
					shown, _, _ = strings.Cut(shown, `"`)
					assert.Equal(t, 1, strings.Count(status, shown))
					assert.LessOrEqual(t, len(shown), limit)
					assert.True(t, strings.Contains(c.Log(), shown) && utf8.ValidString(c.Log()))
					if size == limit {
						assert.Equal(t, text, shown)
					} else {
						assert.True(t, strings.HasSuffix(shown, fmt.Sprintf("€... (cut from %d bytes)", size)), "%.50q", shown[max(0, len(shown)-50):])
					}
				})
			})
		}
	}
}
