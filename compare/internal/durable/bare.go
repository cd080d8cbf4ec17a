package durable

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/raft/raft/compare/internal/measure"
)

// bareLimit is the name of bareNode in the tables.
const bareLimit = "bare disk and sockets"

const (
	bareLeader = 1
	barePiece  = 256 << 10 // the bytes of one system call
	bareBatch  = 4 << 20   // the bytes of one sync
	bareFile   = 32 << 20  // the file is overwritten again and again, which is faster than appending
	pageSize   = 4 << 10
)

// bareNode shows how many bytes the disk and the sockets allow. One member sends as many bytes as the commands have,
// and all members write and sync them. There is no consensus, no checksum, and no copy outside the kernel.
type bareNode struct {
	writesOnly
	cfg   Config
	state *state
	piece []byte // stands for the commands' data
	calls chan bareCall

	file          *os.File
	offset        int64
	sinceSnapshot int
	snapshotDue   chan struct{}
}

type bareCall struct {
	size   int64
	synced *sync.WaitGroup // counts the members
}

// bareHeader precedes the bytes of a batch.
type bareHeader struct{ Commands, Bytes int64 }

type bareCalls struct {
	header bareHeader
	calls  []bareCall
}

func (b *bareCalls) add(call bareCall) {
	b.calls = append(b.calls, call)
	b.header.Commands++
	b.header.Bytes += call.size
}

func (b *bareCalls) acknowledge() {
	for _, call := range b.calls {
		call.synced.Done()
	}
}

func openBare(cfg Config) (node, error) {
	file, err := os.Create(filepath.Join(cfg.Dir, "log"))
	return &bareNode{
		cfg:         cfg,
		file:        file,
		piece:       measure.Payloads(1, barePiece)[0],
		calls:       make(chan bareCall, 4096),
		snapshotDue: make(chan struct{}),
	}, err
}

// spawnBare runs a part of a member. A failure ends the process, but a peer may go away at the end of a scenario.
func spawnBare(part func() error) {
	go func() {
		err := part()
		if _, ofSocket := errors.AsType[*net.OpError](err); !ofSocket && err != io.EOF {
			log.Fatal(bareLimit, ": ", err)
		}
	}()
}

func (n *bareNode) start(_ int, s *state) error {
	n.state = s
	spawnBare(n.writeSnapshots)
	if n.cfg.ID == bareLeader {
		return n.lead()
	}
	for { // the parent ends this process if the leader never listens
		if conn, err := net.Dial("tcp", n.cfg.Members[bareLeader]); err == nil {
			spawnBare(func() error { return n.follow(conn) })
			return nil
		}
		time.Sleep(10 * ms)
	}
}

func (n *bareNode) leader(int) uint64 { return bareLeader }

func (n *bareNode) write(_ context.Context, _ int, command []byte) error {
	var synced sync.WaitGroup
	synced.Add(members)
	n.calls <- bareCall{size: int64(len(command)), synced: &synced}
	synced.Wait()
	return nil
}

func (n *bareNode) lead() error {
	listener, err := net.Listen("tcp", n.cfg.Listen)
	if err != nil {
		return err
	}
	defer listener.Close()
	own := make(chan bareCalls)
	spawnBare(func() error { return n.storeOwn(own) })
	queues := []chan bareCalls{own}
	for len(queues) < members {
		conn, err := listener.Accept()
		if err != nil {
			return err
		}
		unsent := make(chan bareCalls)
		sent := make(chan bareCalls, cap(n.calls))
		spawnBare(func() error { return n.send(conn, unsent, sent) })
		spawnBare(func() error { return readAcknowledgements(conn, sent) })
		queues = append(queues, unsent)
	}
	go n.distribute(queues)
	return nil
}

func (n *bareNode) distribute(queues []chan bareCalls) {
	for {
		var batch bareCalls
		batch.add(<-n.calls)
		for len(n.calls) > 0 && batch.header.Bytes < bareBatch {
			batch.add(<-n.calls)
		}
		for _, queue := range queues {
			queue <- batch
		}
	}
}

func (n *bareNode) storeOwn(batches <-chan bareCalls) error {
	for {
		batch := <-batches
		if err := n.store(batch.header, nil); err != nil {
			return err
		}
		batch.acknowledge()
	}
}

func (n *bareNode) send(conn net.Conn, unsent <-chan bareCalls, sent chan<- bareCalls) error {
	for {
		batch := <-unsent
		if err := binary.Write(conn, binary.BigEndian, batch.header); err != nil {
			return err
		}
		for left := batch.header.Bytes; left > 0; left -= barePiece {
			if _, err := conn.Write(n.piece[:min(left, barePiece)]); err != nil {
				return err
			}
		}
		sent <- batch
	}
}

func readAcknowledgements(conn net.Conn, sent <-chan bareCalls) error {
	acknowledgement := make([]byte, 1)
	for {
		if _, err := conn.Read(acknowledgement); err != nil {
			return err
		}
		batch := <-sent
		batch.acknowledge()
	}
}

func (n *bareNode) follow(conn net.Conn) error {
	acknowledgement := make([]byte, 1)
	for {
		var header bareHeader
		if err := binary.Read(conn, binary.BigEndian, &header); err != nil {
			return err
		}
		if err := n.store(header, conn); err != nil {
			return err
		}
		if _, err := conn.Write(acknowledgement); err != nil {
			return err
		}
	}
}

// store writes a batch in whole pages, and syncs it. On the leader, from is nil.
func (n *bareNode) store(batch bareHeader, from io.Reader) error {
	for left := batch.Bytes; left > 0; left -= barePiece {
		size := min(left, barePiece)
		if from != nil {
			if _, err := io.ReadFull(from, n.piece[:size]); err != nil {
				return err
			}
		}
		padded := (size + pageSize - 1) / pageSize * pageSize
		if _, err := n.file.WriteAt(n.piece[:padded], n.offset); err != nil {
			return err
		}
		n.offset = (n.offset + padded) % bareFile
	}
	if err := syncData(n.file); err != nil {
		return err
	}
	n.state.applied.Add(uint64(batch.Commands))
	n.sinceSnapshot += int(batch.Commands)
	if n.cfg.SnapshotAfter > 0 && n.sinceSnapshot >= n.cfg.SnapshotAfter {
		n.sinceSnapshot -= n.cfg.SnapshotAfter
		n.snapshotDue <- struct{}{} // waits for the previous snapshot, so none is skipped
	}
	return nil
}

// writeSnapshots alternates between two files.
func (n *bareNode) writeSnapshots() error {
	for i := 0; ; i++ {
		<-n.snapshotDue
		f, err := os.Create(filepath.Join(n.cfg.Dir, fmt.Sprint("snapshot-", i%2)))
		if err != nil {
			return err
		}
		w := bufio.NewWriterSize(f, barePiece)
		if err := errors.Join(n.state.snapshot()(w), w.Flush(), f.Sync(), f.Close()); err != nil {
			return err
		}
	}
}
