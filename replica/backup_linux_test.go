//go:build slow

package replica_test

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"log"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/replica"
)

// stream is a state of any size that needs no memory: its bytes follow from a seed. The command is that seed.
type stream struct{ seed uint64 }

const streamSize = 1 << 30

func (s *stream) Apply(seed uint64) uint64 { s.seed = cmp.Or(seed, s.seed); return s.seed }

func (s *stream) content() io.Reader {
	var seed [32]byte
	binary.LittleEndian.PutUint64(seed[:], s.seed)
	return io.MultiReader(bytes.NewReader(seed[:8]), io.LimitReader(rand.NewChaCha8(seed), streamSize))
}

func (s *stream) Snapshot() (func(io.Writer) error, error) {
	content := s.content()
	return func(w io.Writer) error { _, err := io.Copy(w, content); return err }, nil
}

func (s *stream) Restore(r io.Reader) error {
	have, want := crc32.NewIEEE(), crc32.NewIEEE()
	err := binary.Read(io.TeeReader(r, have), binary.LittleEndian, &s.seed)
	_, readErr := io.Copy(have, r)
	_, _ = io.Copy(want, s.content()) // this cannot fail
	if err = cmp.Or(err, readErr); err == nil && have.Sum32() != want.Sum32() {
		err = errors.New("the bytes do not follow from the seed")
	}
	return err
}

// A process of BenchmarkRestore finds this variable in its environment. Its arguments are those of testdata/member.
const streamMember = "REPLICA_STREAM_MEMBER"

func init() {
	if os.Getenv(streamMember) == "" {
		return
	}
	cfg := replica.Config{Dir: os.Args[2]}
	cfg.ID, _ = strconv.ParseUint(os.Args[1], 10, 64)
	_ = json.Unmarshal([]byte(os.Args[3]), &cfg.Members) // Open refuses a Config without them
	m, err := replica.Open(context.Background(), cfg, &stream{})
	if err != nil {
		log.Fatal(err)
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		verb, argument, _ := strings.Cut(lines.Text(), " ")
		result, err := serveStream(context.Background(), m, verb, argument)
		fmt.Println(cmp.Or[any](err, result))
	}
	os.Exit(0)
}

func serveStream(ctx context.Context, m *replica.Member[*stream, uint64, uint64], verb, argument string) (any, error) {
	n, _ := strconv.ParseUint(argument, 10, 64)
	switch verb {
	case "do":
		return m.Do(ctx, n)
	case "lead":
		return "ok", m.Lead(ctx, n)
	case "verify":
		return "ok", m.Verify(ctx)
	case "half":
		return m.Status().Restoring > streamSize/2, nil
	}
	f, err := os.OpenFile(argument, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if verb == "backup" {
		return "ok", m.Backup(ctx, f)
	}
	return "ok", m.Restore(ctx, f, &stream{})
}

// peakMemory returns the most memory that a process has used, in MiB.
func peakMemory(b *testing.B, p *process) float64 {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.cmd.Process.Pid))
	require.NoError(b, err)
	_, line, _ := strings.Cut(string(status), "VmHWM:")
	kib, err := strconv.ParseFloat(strings.Fields(line)[0], 64)
	require.NoError(b, err)
	return kib / 1024
}

// BenchmarkRestore backs a state of 1 GiB up, and restores it, on three processes. In the middle of both, the leader
// is killed and started again. It measures how much the largest process grows.
func BenchmarkRestore(b *testing.B) {
	b.Setenv(streamMember, "1")
	for b.Loop() {
		c := newProcesses(b, os.Args[0], os.Args[0], os.Args[0])
		file := filepath.Join(c.dir, "backup")
		require.Equal(b, "7", c.ask(2, "do", 7))
		idle, peak := peakMemory(b, c.running[2]), 0.0
		measure := func(verb string, halfDone func() bool) {
			require.Equal(b, "ok", c.ask(2, "lead", 1))
			began, caller, answer := time.Now(), c.running[2], make(chan string)
			go func() { answer <- caller.ask(verb, file) }()
			require.Eventually(b, halfDone, 5*time.Minute, 10*time.Millisecond)
			peak = max(peak, peakMemory(b, c.running[1]))
			require.NoError(b, c.running[1].cmd.Process.Kill())
			require.Error(b, c.running[1].cmd.Wait())
			c.start(1, os.Args[0])
			require.Equal(b, "ok", <-answer)
			b.ReportMetric(time.Since(began).Seconds(), "s/"+verb)
		}
		measure("backup", func() bool { info, err := os.Stat(file); return err == nil && info.Size() > streamSize/2 })
		require.Equal(b, "8", c.ask(2, "do", 8))
		measure("restore", func() bool { return c.ask(3, "half") == "true" })
		for id := range c.running {
			require.Equal(b, "7", c.ask(id, "do", 0))
		}
		require.Equal(b, "ok", c.ask(1, "verify"))
		for _, p := range c.running {
			peak = max(peak, peakMemory(b, p))
		}
		b.ReportMetric(peak-idle, "MiB-growth")
	}
}
