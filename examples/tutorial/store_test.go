package main

import (
	"bytes"
	"encoding/gob"
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Delete this file together with store.go.

// Release 0.14 reads and writes its snapshots with encoding/gob.
func TestStoreSnapshotIsGob(t *testing.T) {
	type named map[string]string
	many := named{}
	for i := range 1000 {
		many[fmt.Sprint(i)] = strings.Repeat("v", 1+i)
	}
	for name, content := range map[string]named{"empty": {}, "one": {"": "\x00\xff"}, "long": {"k": strings.Repeat("v", 1<<16)}, "many": many} {
		t.Run(name, func(t *testing.T) {
			var old, snapshot bytes.Buffer
			require.NoError(t, gob.NewEncoder(&old).Encode(content))
			s := &store{}
			require.Error(t, s.Restore(bytes.NewReader(old.Bytes()[:old.Len()-1])))
			require.NoError(t, s.Restore(&old))
			require.NoError(t, s.Freeze())
			for key := range maps.Keys(content) {
				require.Equal(t, content[key], s.swap(key, "after Freeze"))
			}
			require.NoError(t, s.Snapshot(&snapshot))
			decoded := named{}
			require.NoError(t, gob.NewDecoder(&snapshot).Decode(&decoded))
			require.Equal(t, content, decoded)
			require.Zero(t, snapshot.Len())
		})
	}
}
