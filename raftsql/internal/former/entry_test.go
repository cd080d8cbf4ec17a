package former

import (
	"encoding/binary"
	"testing"

	"github.com/stretchr/testify/require"
)

func (e entry) encode() []byte {
	b := binary.LittleEndian.AppendUint64([]byte{byte(e.Kind)}, uint64(e.Time))
	b = append(binary.LittleEndian.AppendUint64(b, e.Number), e.Seed[:]...)
	for _, text := range []string{e.Name, e.Key} {
		b = append(append(b, byte(len(text))), text...)
	}
	return append(b, e.Input...)
}

func FuzzEntry(f *testing.F) {
	f.Add(entry{Kind: kindCall, Name: "name", Key: "key", Input: []byte("input")}.encode())
	f.Fuzz(func(t *testing.T, data []byte) {
		if e, err := decode(data); err == nil {
			require.Equal(t, data, e.encode())
		}
	})
}
