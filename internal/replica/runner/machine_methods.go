package runner

import (
	"cmp"
	"fmt"
	"reflect"
	"strings"

	"github.com/raft/raft/internal/replica/base"
)

// A type assertion cannot tell a machine that lacks an optional interface from one that has got it half right. The latter
// would run with a part ignored: without Sync, for example, it would apply all commands again after a restart.

// optional is a method of an optional interface.
type optional struct {
	name, signature, of string
	// find has the name as a constant. Otherwise the linker would keep all methods of the program.
	find func(reflect.Type) (reflect.Method, bool)
	// fits: the machine has the method with this signature. needsDisk: it works only with all of Persistent.
	fits, needsDisk bool
}

func has[I any](machine any) bool {
	_, ok := machine.(I)
	return ok
}

func optionalMethods[C any](machine any, find FindExtras) []optional {
	extras := cmp.Or(find(machine), &Extras{})
	return []optional{{
		name: "Applied", signature: "() (uint64, error)", of: "Persistent", needsDisk: true,
		find: func(t reflect.Type) (reflect.Method, bool) { return t.MethodByName("Applied") },
		fits: has[interface{ Applied() (uint64, error) }](machine),
	}, {
		name: "Commit", signature: "(index uint64) error", of: "Persistent", needsDisk: true,
		find: func(t reflect.Type) (reflect.Method, bool) { return t.MethodByName("Commit") },
		fits: has[interface{ Commit(uint64) error }](machine),
	}, {
		name: "Sync", signature: "() error", of: "Persistent", needsDisk: true,
		find: func(t reflect.Type) (reflect.Method, bool) { return t.MethodByName("Sync") },
		fits: has[interface{ Sync() error }](machine),
	}, {
		name: "Pin", signature: "() (snapshot io.ReaderAt, size int64, release func())", of: "Pinner", needsDisk: true,
		find: func(t reflect.Type) (reflect.Method, bool) { return t.MethodByName("Pin") },
		fits: extras.Pin != nil,
	}, {
		name: "ResumeDamaged", signature: "() (uint64, error)", of: "Resumer", needsDisk: true,
		find: func(t reflect.Type) (reflect.Method, bool) { return t.MethodByName("ResumeDamaged") },
		fits: has[resumer](machine),
	}, {
		name: "RewritesUnsynced", signature: "()", of: "Rewriter", needsDisk: true,
		find: func(t reflect.Type) (reflect.Method, bool) { return t.MethodByName("RewritesUnsynced") },
		fits: has[rewriter](machine),
	}, {
		name: "Digest", signature: "() (func(replica.DigestWriter) error, error)", of: "Digester",
		find: func(t reflect.Type) (reflect.Method, bool) { return t.MethodByName("Digest") },
		fits: extras.Digest != nil,
	}, {
		name: "At", signature: "(replica.Position)", of: "Positioned",
		find: func(t reflect.Type) (reflect.Method, bool) { return t.MethodByName("At") },
		fits: extras.At != nil,
	}, {
		name: "Preview", signature: fmt.Sprintf("(index uint64, command %v)", reflect.TypeFor[C]()), of: "Previewer",
		find: func(t reflect.Type) (reflect.Method, bool) { return t.MethodByName("Preview") },
		fits: has[interface{ Preview(uint64, C) }](machine),
	}}
}

// CheckMethods returns an error that matches ErrConfig if a machine has an optional interface only in part.
func CheckMethods[C any](machine any, find FindExtras) error {
	if machine == nil {
		return nil
	}
	if mistake := findMistake(reflect.TypeOf(machine), optionalMethods[C](machine, find), has[Persistent](machine)); mistake != "" {
		return fmt.Errorf("%w: the state machine %T %s. If the method has another purpose, rename it", base.ErrConfig, machine, mistake)
	}
	return checkWrapped(machine, find)
}

// checkWrapped refuses a raftfsm.Machine that hides a whole optional interface of its FSM. Single methods prove nothing
// there, because the FSM was written for another library.
func checkWrapped(machine any, find FindExtras) error {
	var fsm any
	if wrapper, ok := machine.(interface{ WrappedFSM() any }); ok {
		_ = call("WrappedFSM", func() error { fsm = wrapper.WrappedFSM(); return nil }) // rafttest passes a nil machine first
	}
	digests := func(m any) bool { return cmp.Or(find(m), &Extras{}).Digest != nil }
	var hidden string
	switch {
	case has[Persistent](fsm) && !has[Persistent](machine):
		hidden = "Applied, Commit and Sync of replica.Persistent"
	case digests(fsm) && !digests(machine):
		hidden = "Digest of replica.Digester"
	default:
		return nil
	}
	return fmt.Errorf("%w: the FSM %T has %s, but %T does not pass such calls on: define that on a type that embeds "+
		"*raftfsm.Machine, and pass a value of this type", base.ErrConfig, fsm, hidden, machine)
}

func findMistake(typ reflect.Type, methods []optional, persistent bool) string {
	var needsDisk string
	var missing []string
	for _, o := range methods {
		method, found := o.find(typ)
		onPointer := false
		if !found {
			method, onPointer = o.find(reflect.PointerTo(typ))
		}
		switch {
		case o.fits && o.needsDisk:
			needsDisk = cmp.Or(needsDisk, o.name)
		case o.fits, (found || onPointer) && isUnrelated(method, persistent):
		case found:
			return fmt.Sprintf("has a method %s, but replica.%s needs the signature %[1]s%[3]s", o.name, o.of, o.signature)
		case onPointer:
			return fmt.Sprintf("has its method %s only on the pointer, but replica.%s needs %[1]s%[3]s: pass a *%v", o.name, o.of, o.signature, typ)
		case o.of == "Persistent":
			missing = append(missing, o.name+o.signature)
		}
	}
	if needsDisk != "" && !persistent {
		return fmt.Sprintf("has a method %s, which needs all of replica.Persistent: add %s", needsDisk, strings.Join(missing, " and "))
	}
	return ""
}

// isUnrelated reports whether the signature of a method shows that it has only its name in common with ours.
func isUnrelated(m reflect.Method, persistent bool) bool {
	switch m.Name {
	case "At", "Preview": // ours only tell the machine something, so a method that returns a value is a query
		takesPosition := m.Type.NumIn() == 2 && strings.TrimPrefix(m.Type.In(1).String(), "*") == "replica.Position"
		return m.Type.NumOut() > 0 && m.Type.Out(0) != reflect.TypeFor[error]() && !takesPosition
	case "Pin": // ours pins the whole state on disk
		return !persistent && m.Type.NumIn() > 1
	}
	return false
}
