package mixed

import (
	"testing"

	"github.com/stretchr/testify/require"
	etcdpb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoregistry"

	_ "github.com/raft/raft/raftgrpc" // registers its service
	"github.com/raft/raft/raftpb"
)

// A conflict of names would also end this program at its start.
func TestBothProtoFilesAreRegistered(t *testing.T) {
	for _, m := range []proto.Message{new(raftpb.Message), new(etcdpb.Message)} {
		file := m.ProtoReflect().Descriptor().ParentFile()
		registered, err := protoregistry.GlobalFiles.FindFileByPath(file.Path())
		require.NoError(t, err)
		require.Equal(t, file.Package(), registered.Package())
	}
}
