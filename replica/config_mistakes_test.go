package replica_test

import (
	"cmp"
	"io"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/ci"
	"github.com/raft/raft/replica"
)

func TestConfigNamesHowToWriteAnAddress(t *testing.T) {
	for address, want := range map[string]string{
		"http://127.0.0.1:7001":   `write only host:port, as in "127.0.0.1:7001"`,
		"https://localhost":       `write only host:port, as in "localhost:7000"`,
		"127.0.0.1:7001/":         `write only host:port, as in "127.0.0.1:7001"`,
		"::1:7001":                `without brackets: write [host]:port, as in "[::1]:7001"`,
		"::1":                     `without brackets and port: write [host]:port, as in "[::1]:7000"`,
		"[::1]":                   `missing port in "[::1]": write host:port, as in "[::1]:7000"`,
		"127.0.0.1:99999":         "choose a number from 1 to 65535",
		"127.0.0.1:1,127.0.0.1:2": "is a list",
		"0.0.0.0:7001":            "To listen on all interfaces, set Listen",
		":7001":                   "does not specify a host",
	} {
		t.Run(address, func(t *testing.T) {
			_, err := replica.Open(t.Context(), replica.Config{ID: 1, Dir: t.TempDir(), Members: map[uint64]string{1: address}}, Counters{})
			require.ErrorIs(t, err, replica.ErrConfig)
			assert.ErrorContains(t, err, want)
		})
	}
}

// No member here dials another one: each founds a cluster alone, or waits to be added.
func TestConfigThatIsClearIsAccepted(t *testing.T) {
	for name, tt := range map[string]struct {
		change          func(*replica.Config)
		logged, warning string
	}{
		"spaces":   {change: at(" 127.0.0.1:0\n"), logged: "127.0.0.1:0"},
		"capitals": {change: at("LOCALHOST:0"), logged: "LOCALHOST:0"},
		"no host": {warning: "does not specify a host", change: func(cfg *replica.Config) {
			cfg.Members[1], cfg.Listen, cfg.Plaintext, cfg.Join = "0.0.0.0:7001", "127.0.0.1:0", true, true
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			var log logText
			cfg := replica.Config{ID: 1, Dir: "data", Members: map[uint64]string{1: "127.0.0.1:0"}}
			log.collects(&cfg)
			tt.change(&cfg)
			typed := cfg.Members[1]
			m, err := replica.Open(t.Context(), cfg, Counters{})
			require.NoError(t, err)
			defer m.Close()
			assert.Equal(t, typed, cfg.Members[1], "the map belongs to the caller")
			// Open does not wait for a slow logger.
			assert.EventuallyWithT(t, func(t *assert.CollectT) { assert.Contains(t, log.String(), tt.warning) }, time.Minute, time.Millisecond)
			if tt.logged != "" {
				add(t, m, 1)
				assert.Equal(t, tt.logged, m.Status().Members[0].Address)
				assert.NotContains(t, log.String(), "WARN")
			}
		})
	}
}

func TestConfigNamesWhyOpenFails(t *testing.T) {
	write := func(t *testing.T, path string) {
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
		require.NoError(t, os.WriteFile(path, []byte("text"), 0o644))
	}
	for want, prepare := range map[string]func(*testing.T, *replica.Config){
		"is a file, not a directory":            func(t *testing.T, cfg *replica.Config) { write(t, cfg.Dir) },
		"contains files of another application": func(t *testing.T, cfg *replica.Config) { write(t, filepath.Join(cfg.Dir, "log", "app.log")) },
		"which does not exist: create or mount that": func(t *testing.T, cfg *replica.Config) {
			ci.Symlink(t, cfg.Dir+"-unmounted", cfg.Dir)
		},
		"each member has its own ID and address": func(t *testing.T, cfg *replica.Config) {
			l, err := net.Listen("tcp", "127.0.0.1:0")
			require.NoError(t, err)
			t.Cleanup(func() { _ = l.Close() })
			cfg.Members[1] = l.Addr().String()
		},
	} {
		t.Run(want, func(t *testing.T) {
			cfg := replica.Config{ID: 1, Dir: filepath.Join(t.TempDir(), "data"), Members: map[uint64]string{1: "127.0.0.1:0"}}
			prepare(t, &cfg)
			_, err := replica.Open(t.Context(), cfg, Counters{})
			assert.ErrorContains(t, err, want)
		})
	}
}

// In each case, the third founder has a mistake that only shows when the members talk.
func TestConfigMistakeAmongFoundersIsNamed(t *testing.T) {
	for name, tt := range map[string]struct {
		change        func(*replica.Config)
		listens       string
		first, itself string // what the first founder says, and the third
	}{
		"swapped addresses": {
			change: func(cfg *replica.Config) { cfg.Members[1], cfg.Members[2] = cfg.Members[2], cfg.Members[1] },
			first:  "no response from member 3", itself: "it is for member 1, but the connection reached member 2: .* which address belongs to which id",
		},
		"a wrong address for another": {
			change: func(cfg *replica.Config) { cfg.Members[1] = nowhere },
			first:  "no response from member 3", itself: "different Members in its Config.* exactly the same",
		},
		"it listens elsewhere": {
			change: func(*replica.Config) {}, listens: "elsewhere",
			first: "that member is running.* its Config.Listen", itself: "they cannot connect back to it at member-3: check that address, Listen",
		},
		"the id of another": {
			change: func(cfg *replica.Config) { cfg.ID = 2 },
			first:  "it is for member 3, but the connection reached member 2: give each member its own ID", itself: "its own ID|ID of its own",
		},
	} {
		runInBubble(t, name, func(t *testing.T) {
			var log logText
			c := planCluster(t, 3, log.collects)
			c.Start(1)
			c.Start(2)
			var third *counterMember
			require.NoError(t, c.Run(3, func(cfg replica.Config) (_ io.Closer, err error) {
				cfg.Members[3] = c.Address(3)
				tt.change(&cfg)
				third, err = replica.Open(t.Context(), cfg, Counters{})
				return third, err
			}, at(cmp.Or(tt.listens, c.Address(3)))))
			for m, want := range map[*counterMember]string{c.Member(1): tt.first, third: tt.itself} {
				_, err := m.Do(within(t, 2*time.Second), Add{"visits", 1})
				assert.Regexp(t, want, err)
				assert.NotContains(t, err.Error(), "Move")
				assert.Regexp(t, "WARN.*("+want+")", log.String())
			}
		})
	}
}
