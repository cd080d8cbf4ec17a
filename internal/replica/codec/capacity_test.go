package codec

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
)

// The capacity decides whether two appends to a slice overwrite each other, so a replay must see the same one.
func TestSlicesHaveTheCapacityOfPackageJSON(t *testing.T) {
	t.Run("no bytes", sameCapacity[struct{}])
	t.Run("1 byte", sameCapacity[bool])
	t.Run("3 bytes", sameCapacity[[3]int8])
	t.Run("4 bytes", sameCapacity[int32])
	t.Run("20 bytes", sameCapacity[[5]int32])
	t.Run("72 bytes", sameCapacity[[9]int64])
	t.Run("pointers", sameCapacity[*int])
	t.Run("strings", sameCapacity[string])
	t.Run("slices", sameCapacity[[]int])
}

func sameCapacity[E any](t *testing.T) {
	c, err := New[[]E]()
	require.NoError(t, err)
	for n := range 40 {
		data, err := c.Encode(0, make([]E, n))
		require.NoError(t, err)
		var want []E
		require.NoError(t, json.Unmarshal(data, &want))
		got, ok := c.format.read(data)
		require.True(t, ok)
		require.Equal(t, cap(want), cap(got), "%d elements", n)
	}
}
