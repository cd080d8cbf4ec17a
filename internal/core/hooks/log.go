package hooks

// LittleRoom is the number of free bytes on a disk below which a log should keep few spare files.
const LittleRoom = 1 << 30

// Doubts says what the lost writes of a log may have done to group 0: see raftlog.OpenDamaged.
type Doubts struct {
	// Replaced is the highest index whose entry they may have replaced, or 0.
	Replaced uint64
	// End says that they may have added entries after the last one.
	End bool
}
