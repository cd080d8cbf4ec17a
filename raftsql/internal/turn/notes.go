package turn

// A note is a message between the archivers of a cluster. Like Keys, it is a Probe with further bytes, which the State ignores.
const noteFormat = 2

// EncodeNote returns the entry for a note.
func EncodeNote(note []byte) []byte {
	entry := append(Op{Kind: Probe}.Encode(), noteFormat)
	return append(entry, note...)
}

// NoteIn returns the note that an entry holds, or nil.
func NoteIn(entry []byte) []byte {
	if len(entry) <= opSize || Kind(entry[0]) != Probe || entry[opSize] != noteFormat {
		return nil
	}
	return entry[opSize+1:]
}
