package entry

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func FuzzEntry(f *testing.F) {
	f.Add(Entry{Kind: Call, Name: "name", Key: "key", Input: []byte("input")}.Stamped())
	f.Fuzz(func(t *testing.T, data []byte) {
		if e, err := Decode(data); err == nil {
			require.Equal(t, data, e.Encode())
		}
	})
}
