package belonging

import (
	"encoding/json"
	"fmt"

	"github.com/raft/raft/internal/replica/codec"
)

// A host that founds thousands of groups spends most of its time on these values. Package codec is faster than package json.
var (
	welcomeCodec = codec.Must[welcome]()
	recordCodec  = codec.Must[Record]()
)

// encode returns the JSON of a value that holds only numbers and texts.
func encode(v any) []byte {
	data, err := json.Marshal(v)
	if err != nil {
		panic(fmt.Sprintf("replica: encoding %v: %v", v, err))
	}
	return data
}

func (w *welcome) encode() []byte {
	data, err := welcomeCodec.Encode(0, *w)
	if err != nil { // a text is not UTF-8, which package json tolerates
		return encode(*w)
	}
	return data
}

// DecodeRecord decodes a stored Record.
func DecodeRecord(note []byte) (Record, error) { return recordCodec.Decode(note, false) }
