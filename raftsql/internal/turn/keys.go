package turn

// Keys names the rows that differ between two versions. It precedes the last part of their change, as a Probe with
// further bytes. The State ignores those:
//
//	keysFormat (1 byte), From (8), To (8), Set
type Keys struct {
	From, To uint64
	// Set is an encoded changed.Set.
	Set []byte
}

const (
	keysFormat = 1
	keysHead   = opSize + 17
)

// EncodeKeys returns the entry with the Keys of a batch, or nil if it would tell no more than the change.
func (b *Batch) EncodeKeys() []byte {
	if len(b.changed.Items()) == 0 || b.changed.IsAnything() || b.From.Schema != b.To.Schema {
		return nil
	}
	const usualSize = 128
	entry := append(make([]byte, 0, usualSize), Op{Kind: Probe}.Encode()...)
	entry = append(entry, keysFormat)
	entry = le.AppendUint64(entry, b.From.ID)
	entry = le.AppendUint64(entry, b.To.ID)
	return b.changed.AppendTo(entry)
}

// DecodeKeys takes any entry. The result refers to its bytes.
func DecodeKeys(entry []byte) (_ Keys, found bool) {
	if len(entry) < keysHead || Kind(entry[0]) != Probe || entry[opSize] != keysFormat {
		return Keys{}, false
	}
	const atFrom = opSize + 1 // after the format
	const atTo = atFrom + 8
	return Keys{From: le.Uint64(entry[atFrom:]), To: le.Uint64(entry[atTo:]), Set: entry[keysHead:]}, true
}
