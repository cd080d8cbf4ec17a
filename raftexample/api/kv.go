package api

// Value is the value of a key.
type Value struct {
	// The caller may keep and change Data.
	Data []byte
	// Revision is the index of the log entry that wrote the value.
	Revision uint64
}

// Item is a key with its value. The caller may keep and change both.
type Item struct {
	Key []byte
	Value
}

// ConditionKind is the kind of a Condition.
type ConditionKind uint8

const (
	// IfAny is always true.
	IfAny ConditionKind = 0
	// IfAbsent is true if the key does not exist.
	IfAbsent ConditionKind = 1
	// IfPresent is true if the key exists.
	IfPresent ConditionKind = 2
	// IfRevision is true if the key exists and has the revision in Condition.Revision.
	IfRevision ConditionKind = 3
)

// Condition is a condition for a command. If it is false when the command is applied, the command
// has no effect.
type Condition struct {
	Kind ConditionKind
	// Revision is the revision that the key must have if Kind is IfRevision. For other kinds, it is 0.
	Revision uint64
}
