package codec

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/raft/raft/raftpb"
)

// Each type of command compiles the codec again. So this file has only a few, and the other tests need the tag "slow".

func TestUsualCommands(t *testing.T) {
	arrived, err := send(anInvoice)
	require.NoError(t, err)
	require.Equal(t, anInvoice, arrived)

	require.Error(t, try(invoice{Lines: []line{{Amount: math.NaN()}}}), "JSON has no such number")
	require.Error(t, try(invoice{Remark: "\xff"}), "JSON would change this text")
	_, err = decode[Delete](must(encode(anInvoice)))
	require.ErrorContains(t, err, "command.Number is set")

	entry := &raftpb.Entry{Index: 7, Data: []byte("x")}
	require.True(t, proto.Equal(entry, must(send(entry))))
}
