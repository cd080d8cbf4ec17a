package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/sys/textfile"
	"github.com/raft/raft/internal/testing/ports"
	"github.com/raft/raft/internal/testing/saved"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftexample/internal/must"
)

// The CA signs again, a member serves, and a client writes, each with all its files in one form.
func TestTextFilesInAnyForm(t *testing.T) {
	tier.Slow(t)
	for form := range saved.Forms("") {
		t.Run(form, func(t *testing.T) {
			dir, addrs := t.TempDir(), ports.ReserveMany(t, 2)
			in := func(name string) string { return filepath.Join(dir, name) }
			save := func(name, text string) {
				require.NoError(t, os.WriteFile(in(name), []byte(saved.Forms(text)[form]), 0o600))
			}
			convert := func(names ...string) {
				for _, name := range names {
					save(name, string(must.Do(os.ReadFile(in(name)))))
				}
			}
			cluster := "1=https://" + addrs[1]
			asked(t, "certs", "--dir", dir, "--cluster", cluster)
			convert("ca.pem", "ca.key", "member-1.pem", "member-1.key")
			cert := filepath.Base(strings.TrimSpace(asked(t, "certs", "--dir", dir, "--client", "one")))
			key := strings.TrimSuffix(cert, ".pem") + ".key"
			convert(cert, key)
			save("both", "the-one-to-be-replaced\nthe-one-that-replaces-it\n")
			save("token", "the-one-that-replaces-it\n")

			args := []string{"--id", "1", "--cluster", cluster, "--listen-client", addrs[0], "--tick", "30ms", "--token-file", in("both")}
			for _, side := range []string{"--peer", "--client"} {
				args = append(args, side+"-cert", in("member-1.pem"), side+"-key", in("member-1.key"), side+"-ca", in("ca.pem"))
			}
			launch(t, args...)
			asked(t, "put", "a", "1", "--endpoints", addrs[0], "--timeout", fmt.Sprint(patience),
				"--ca", in("ca.pem"), "--cert", in(cert), "--key", in(key), "--token-file", in("token"))
		})
	}
}

func TestFileThatIsNoTextIsNamed(t *testing.T) {
	latin1, large := filepath.Join(t.TempDir(), "latin1"), filepath.Join(t.TempDir(), "large")
	require.NoError(t, os.WriteFile(latin1, []byte("a-long-token-with-\xe4"), 0o600))
	require.NoError(t, os.WriteFile(large, nil, 0o600))
	require.NoError(t, os.Truncate(large, 4*textfile.Small))
	for _, flag := range []string{"--token-file", "--ca"} {
		args := []string{"get", "a", "--endpoints", ports.Reserve(t), flag}
		requireFails(t, 1, latin1+": line 1: "+textfile.ErrNotText.Error(), append(args, latin1)...)
		requireFails(t, 1, large+": "+textfile.ErrTooLarge.Error(), append(args, large)...)
	}
}
