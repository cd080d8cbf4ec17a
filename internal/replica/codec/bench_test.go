//go:build slow

package codec

import (
	"encoding/json"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/raft/raft/raftpb"
)

// measure runs Encode and Decode beside the plain functions, which check nothing.
func measure[C any](b *testing.B, name string, c C, marshal func(C) ([]byte, error), unmarshal func([]byte) error) {
	codec := must(New[C]())
	data := must(codec.Encode(0, c))
	run := func(step string, f func()) {
		b.Run(name+"/"+step, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				f()
			}
		})
	}
	run("encode", func() { must(codec.Encode(16, c)) })
	run("encode-plain", func() { must(behind(16, must(marshal(c)))) })
	run("decode", func() { must(codec.Decode(data, true)) })
	run("decode-plain", func() { must(0, unmarshal(data)) })
}

func measureJSON[C any](b *testing.B, name string, c C) {
	measure(b, name, c, func(c C) ([]byte, error) { return json.Marshal(&c) },
		func(data []byte) error { return json.Unmarshal(data, new(C)) })
}

func measureProto[M any, C interface {
	*M
	proto.Message
}](b *testing.B, name string, c C) {
	measure(b, name, c, func(c C) ([]byte, error) { return proto.Marshal(c) },
		func(data []byte) error { return proto.Unmarshal(data, C(new(M))) })
}

func BenchmarkCodec(b *testing.B) {
	measure(b, "bytes", make([]byte, 128), func(c []byte) ([]byte, error) { return c, nil }, func([]byte) error { return nil })
	measureJSON(b, "struct", grown[int]{"visits", 1})
	measureJSON(b, "invoice", anInvoice)
	measureJSON(b, "map", of(map[string]string{"app": "web", "city": "Zürich", "motto": "\"a\" & b\n"}))
	measureJSON(b, "time", grown[time.Time]{"visits", time.Now()})
	measureJSON(b, "any", grown[any]{"visits", "text"})
	measureJSON(b, "own-json", own[Put]{Put{"key", "value"}})
	measure(b, "binary", faulty{Defect: "none"}, faulty.MarshalBinary, new(faulty).UnmarshalBinary)
	measureProto(b, "flat-message", &raftpb.Entry{Index: 1, Data: make([]byte, 128)})
	measureProto(b, "nested-message", nested(1))
}
