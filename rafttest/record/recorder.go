package record

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"

	"google.golang.org/protobuf/proto"

	"github.com/raft/raft/raftpb"
)

// recorder writes records to w. After an error, it drops all records.
type recorder struct {
	w       io.Writer
	err     error
	digests bool

	// buf holds the next block, after some room for its length and checksum.
	buf []byte
	// ticks is the number of successive ticks that are not in buf yet.
	ticks uint64
	// calling is set while a RawNode method runs. Only then are reads of the storage recorded.
	calling bool
	// urgent: buf must be written when the call returns.
	urgent bool

	// mark and index are the arguments of the last AckAppend and the last AckApply. A record of
	// such a call stores only the difference from the previous argument.
	mark, index uint64
}

// keepBuffer limits the size of a buffer that is reused for the next block.
const keepBuffer = 1 << 20

func newRecorder(w io.Writer, digests bool) *recorder {
	r := &recorder{w: w, digests: digests, buf: make([]byte, blockRoom, blockRoom+2*blockSize)}
	_, r.err = w.Write(append([]byte(magic), formatVersion))
	return r
}

// begin begins the record of a call. The caller adds the arguments.
func (r *recorder) begin(kind Kind) {
	r.flushTicks()
	r.calling = true
	r.buf = append(r.buf, byte(kind))
}

// tick records a call of Tick. Successive ticks share a record.
func (r *recorder) tick() {
	if r.ticks == maxRun {
		r.flushTicks()
	}
	r.calling = true
	r.ticks++
}

// flushTicks adds the pending ticks to buf. It is called before anything else is added.
func (r *recorder) flushTicks() {
	if r.ticks > 0 {
		r.buf = binary.AppendUvarint(append(r.buf, byte(KindTick)), r.ticks)
		r.ticks = 0
	}
}

func (r *recorder) uint(v uint64) { r.buf = binary.AppendUvarint(r.buf, v) }
func (r *recorder) int(v int64)   { r.buf = binary.AppendVarint(r.buf, v) }

func (r *recorder) bytes(b []byte) {
	r.uint(uint64(len(b)))
	r.buf = append(r.buf, b...)
}

// message appends a message that is not nil.
func (r *recorder) message(m proto.Message) {
	r.uint(uint64(proto.Size(m)))
	var err error
	if r.buf, err = (proto.MarshalOptions{UseCachedSize: true}).MarshalAppend(r.buf, m); err != nil {
		r.fail(err)
	}
}

// optional appends a message that may be nil.
func (r *recorder) optional(m proto.Message) {
	if !m.ProtoReflect().IsValid() {
		r.uint(0)
		return
	}
	r.uint(1)
	r.message(m)
}

// change appends a configuration change: its version, then its encoding.
func (r *recorder) change(cc raftpb.ConfChangeI) {
	switch {
	case cc == nil:
		r.uint(changeNone)
		return
	case cc.EntryType() == raftpb.EntryConfChange:
		r.uint(changeV1)
	default:
		r.uint(changeV2)
	}
	r.message(cc)
}

const (
	changeNone = iota
	changeV1
	changeV2
)

// answer begins the record of an answer that the core got from its Storage or Rand. It returns
// false if no call is being recorded.
func (r *recorder) answer(kind Kind, args ...uint64) bool {
	if !r.calling {
		return false
	}
	r.flushTicks()
	if len(r.buf) > keepBuffer {
		r.flush() // do not wait for the end of the call, because one call may read a lot of data
	}
	r.buf = append(r.buf, byte(kind))
	for _, v := range args {
		r.uint(v)
	}
	return true
}

// outcome records the error that a Storage call returned, even if it is nil. It returns err == nil.
func (r *recorder) outcome(err error) (ok bool) {
	if err == nil {
		r.uint(0)
		return true
	}
	r.uint(1 + kindsOf(err)<<1)
	r.bytes([]byte(err.Error()))
	return false
}

// returned records the result of a call that has not panicked.
func (r *recorder) returned(s *Step) {
	r.calling = false
	if s.Err != nil || s.Kind == KindStart || s.Kind == KindReady || s.Kind == KindTakeAcks {
		r.urgent = true // the program may now exit (after an error) or send messages (after a Ready)
	}
	kind, value := s.result(r.digests)
	if kind != 0 {
		r.buf = append(r.buf, byte(kind))
	}
	switch kind {
	case recReadID:
		r.uint(value)
	case recDigest:
		r.buf = binary.LittleEndian.AppendUint64(r.buf, value)
	}
}

// end is deferred by every recorded call. If the call has not returned normally, end records a
// panic. It also writes buf as a block, if that is due.
func (r *recorder) end() {
	if r.calling {
		r.flushTicks()
		r.calling, r.urgent = false, true
		r.buf = append(r.buf, byte(recPanic))
	}
	if r.urgent || len(r.buf) >= blockRoom+blockSize {
		r.flush()
	}
}

// flush writes the contents of buf as a block.
func (r *recorder) flush() {
	r.flushTicks()
	r.urgent = false
	block := r.buf[blockRoom:]
	if len(block) > maxBlock {
		r.fail(fmt.Errorf("a block of %d bytes is too large", len(block)))
	}
	if len(block) > 0 && r.err == nil {
		var head [blockRoom]byte
		h := binary.AppendUvarint(head[:0], uint64(len(block)))
		h = binary.LittleEndian.AppendUint32(h, crc32.Checksum(block, castagnoli))
		from := blockRoom - len(h)
		copy(r.buf[from:], h)
		if _, err := r.w.Write(r.buf[from:]); err != nil {
			r.fail(err)
		}
	}
	r.buf = r.buf[:blockRoom]
	if cap(r.buf) > keepBuffer {
		r.buf = make([]byte, blockRoom, blockRoom+2*blockSize)
	}
}

func (r *recorder) fail(err error) { r.err = cmp.Or(r.err, err) }
