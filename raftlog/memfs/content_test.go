package memfs

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestContentEqualsPlainBytes(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	var c content
	var want []byte
	for range 2000 {
		offset, size := r.IntN(4*blockSize), r.IntN(2*blockSize)>>r.IntN(16)
		switch r.IntN(8) {
		case 0:
			c.cut(int64(offset))
			want = want[:min(offset, len(want))]
		case 1:
			if offset < len(want) {
				c.flip(int64(offset), 5)
				want[offset] ^= 5
			}
		case 2:
			c = c.clone()
		default:
			data := bytes.Repeat([]byte{byte(r.IntN(3))}, size)
			c.put(int64(offset), keep(data))
			want = append(want, make([]byte, max(0, offset+size-len(want)))...)
			copy(want[offset:], data)
		}
		from := r.IntN(len(want) + 10)
		got := bytes.Repeat([]byte{0xff}, 8*blockSize)
		require.True(t, bytes.Equal(want[min(from, len(want)):], got[:c.get(int64(from), got)]))
		require.EqualValues(t, len(want), c.size)
	}
}
