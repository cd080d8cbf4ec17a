package raftgrpc_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/testing/race"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftgrpc"
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/replica/certs"
)

const largeSnapshot = 1 << 30

// Two processes transfer the snapshot over TLS, into a file. The limit is for all their memory.
func TestLargeSnapshotNeedsLittleMemory(t *testing.T) {
	if id, _ := strconv.ParseUint(os.Getenv("MEMBER"), 10, 64); id != 0 {
		runLargeSnapshotMember(t, id)
		return
	}
	tier.Long(t)
	race.Skip(t) // it multiplies the memory
	dir, listeners := newAuthority(t)("members"), []net.Listener{listen(t), listen(t)}
	var outputs []*bufio.Reader
	for i, l := range listeners {
		socket, err := l.(*net.TCPListener).File()
		require.NoError(t, err)
		defer socket.Close()
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		cmd.Dir, cmd.ExtraFiles, cmd.Stderr = dir, []*os.File{socket}, t.Output()
		cmd.Env = append(os.Environ(), fmt.Sprint("MEMBER=", i+1), fmt.Sprint("PEER=", listeners[1-i].Addr()))
		output, err := cmd.StdoutPipe()
		require.NoError(t, err)
		_, err = cmd.StdinPipe() // it closes with this process
		require.NoError(t, err)
		require.NoError(t, cmd.Start())
		t.Cleanup(func() { _ = cmd.Wait() })
		outputs = append(outputs, bufio.NewReader(output))
	}
	for i, output := range outputs {
		line, _ := output.ReadString('\n')
		var kiB int
		if _, err := fmt.Sscanf(line, "peak %d\n", &kiB); err != nil {
			rest, _ := io.ReadAll(output)
			t.Fatalf("member %d: %s%s", i+1, line, rest)
		}
		t.Logf("member %d has needed %d MiB", i+1, kiB>>10)
		require.Less(t, kiB>>10, 200)
	}
	stored, err := os.Stat(dir + "/snapshot")
	require.NoError(t, err)
	require.EqualValues(t, largeSnapshot, stored.Size())
}

func runLargeSnapshotMember(t *testing.T, id uint64) {
	secure, err := certs.Load(".")
	require.NoError(t, err)
	l, err := net.FileListener(os.NewFile(3, "listener"))
	require.NoError(t, err)
	e := newEndpoint(t, raftgrpc.Config{ID: id, ClusterID: 7, TLS: secure, Snapshots: sinkFunc(storeSnapshot)}, newServer(secure))
	require.NoError(t, e.AddPeer(3-id, os.Getenv("PEER")))
	go e.server.Serve(l)
	e.awaitConnection(t)
	if id == 1 {
		e.SendSnapshot(snapshotMessage(), io.NopCloser(io.LimitReader(rand.NewChaCha8([32]byte{}), largeSnapshot)), largeSnapshot)
		require.Equal(t, raft.SnapshotFinish, <-e.snapshots)
	} else {
		require.Equal(t, raftpb.MsgSnap, (<-e.messages).Type)
	}
	status, err := os.ReadFile("/proc/self/status")
	require.NoError(t, err)
	fmt.Printf("peak %s\n", regexp.MustCompile(`VmHWM:\s*(\d+)`).FindSubmatch(status)[1])
	_, _ = io.Copy(io.Discard, os.Stdin) // the peer may still need this member
}

func storeSnapshot(_ context.Context, body io.Reader) error {
	file, err := os.Create("snapshot")
	if err != nil {
		return err
	}
	defer file.Close()
	if _, err := io.Copy(file, body); err != nil {
		return err
	}
	return file.Sync()
}
