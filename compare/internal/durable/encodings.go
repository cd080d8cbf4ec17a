package durable

import (
	"context"

	"github.com/goccy/go-json"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/raft/raft/compare/internal/bookingpb"
)

// commands says what a write proposes. Each member decodes it.
type commands int

const (
	plainBytes commands = iota // those of the Load
	structs                    // theBooking
	messages                   // theMessage
)

// theMessage has the data of theBooking.
var theMessage = theBooking.message()

func (b booking) message() *bookingpb.Booking {
	m := &bookingpb.Booking{Id: b.ID, Guest: b.Guest, Arrival: timestamppb.New(b.Arrival), Wish: b.Wish}
	for _, r := range b.Rooms {
		m.Rooms = append(m.Rooms, &bookingpb.Room{Kind: r.Kind, Nights: int64(r.Nights), Rate: r.Rate})
	}
	return m
}

// encodingNode encodes each command for a library that takes only bytes.
type encodingNode struct {
	node
	commands commands
}

func (n encodingNode) encode() ([]byte, error) {
	if n.commands == messages {
		return proto.Marshal(theMessage)
	}
	return json.Marshal(&theBooking)
}

func (n encodingNode) write(ctx context.Context, group int, _ []byte) error {
	command, err := n.encode()
	if err != nil {
		return err
	}
	return n.node.write(ctx, group, command)
}

func decodeBooking(command []byte) (b booking) {
	if err := json.Unmarshal(command, &b); err != nil {
		panic(err) // encodingNode has made the command
	}
	return b
}

func decodeMessage(command []byte) *bookingpb.Booking {
	m := &bookingpb.Booking{}
	if err := proto.Unmarshal(command, m); err != nil {
		panic(err) // encodingNode has made the command
	}
	return m
}
