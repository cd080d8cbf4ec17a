package codec

import (
	"reflect"
	"sync"
)

// jsonFormat encodes with a writer. It decodes with a reader, or with unmarshal if the reader gives up.
func jsonFormat[C any](typ reflect.Type) *format[C] {
	all := layouts{known: map[reflect.Type]*layout{}}
	root := all.of(typ)
	p := &plan[C]{root: root, limited: all.limited}
	p.spaces.New = func() any { return new(workspace[C]) }
	f := &format[C]{marshal: p.write, times: all.times}
	if !alwaysUnusual(root) {
		f.read = p.read
	}
	f.unmarshal = func(data []byte) (c C, err error) {
		err = unmarshal(data, &c)
		return c, err
	}
	if all.limited {
		f.unknown = func(data []byte, _ C) *fault { return findUnknown(data, root) }
	}
	return f
}

// plan writes and reads the commands of one type by its layout.
type plan[C any] struct {
	root    *layout
	limited bool      // as in layouts
	spaces  sync.Pool // of *workspace[C]
}

// workspace is the memory for encoding or decoding one command.
type workspace[C any] struct {
	// command is addressable, as the reader and Marshal methods with a pointer receiver need it. A local
	// variable would be allocated for each call.
	command *C
	writer  writer
	reader  reader
}

// maxKept limits each buffer that a workspace keeps for the next command.
const maxKept = 1 << 20

// acquire returns a workspace whose command is zero.
func (p *plan[C]) acquire() *workspace[C] {
	s := p.spaces.Get().(*workspace[C])
	if s.command == nil {
		s.command = new(C)
	}
	return s
}

func (p *plan[C]) release(s *workspace[C]) {
	if p.root.custom {
		s.command = nil // a method of the program may have kept its receiver
	} else {
		var zero C
		*s.command = zero
	}
	if max(cap(s.writer.out), cap(s.reader.unescaped)) <= maxKept {
		p.spaces.Put(s)
	}
}

func (p *plan[C]) write(room int, c C) (data []byte, safe bool, err error) {
	s := p.acquire()
	defer p.release(s)
	w := &s.writer
	*s.command = c
	if bad := w.command(reflect.ValueOf(s.command).Elem(), p.root); bad != nil {
		return nil, false, bad.refusal()
	}
	if p.limited && w.zeros && mayHideZeros(w.out) {
		w.out = append(w.out, exactMark)
	}
	data, err = behind(room, w.out)
	return data, !w.unsure, err
}

func (p *plan[C]) read(data []byte) (c C, ok bool) {
	s := p.acquire()
	ok = s.reader.command(data, reflect.ValueOf(s.command).Elem(), p.root)
	c = *s.command
	p.release(s)
	return c, ok
}
