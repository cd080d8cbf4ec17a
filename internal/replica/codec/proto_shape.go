package codec

import (
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// shape describes a type of message. It spares usual commands a protoWalk, which visits each declared field. It only
// accepts: if it is in doubt, the walk decides.
type shape struct {
	of     protoreflect.MessageDescriptor
	fields []shapeField // by number
	// holders and oneofs are the places that can hold messages.
	holders    []protoreflect.FieldDescriptor
	oneofs     []protoreflect.OneofDescriptor
	scalars    []protoreflect.FieldDescriptor // the lists and maps that hold no messages
	inner      []*shape                       // by the index of a field
	extensible bool
}

type shapeField struct {
	wireTypes uint8                             // a bit for each one that Unmarshal accepts
	inner     *shape                            // of a message, or of the entry of a map
	enum      protoreflect.EnumValueDescriptors // nil unless the field is an enum
}

// shape.knows leaves groups, extensions and fields above highestInShape in doubt.
const highestInShape = 1 << 12

func shapeOf(d protoreflect.MessageDescriptor, known map[protoreflect.MessageDescriptor]*shape) *shape {
	if s := known[d]; s != nil {
		return s
	}
	s := &shape{of: d, extensible: d.ExtensionRanges().Len() > 0}
	known[d] = s
	for i := range d.Fields().Len() {
		f := d.Fields().Get(i)
		field := shapeField{wireTypes: wireTypesOf(f)}
		if f.Message() != nil {
			field.inner = shapeOf(f.Message(), known)
		} else if f.Enum() != nil {
			field.enum = f.Enum().Values()
		}
		s.inner = append(s.inner, field.inner)
		switch oneof := f.ContainingOneof(); {
		case !holdsMessages(f):
			if f.IsList() || f.IsMap() {
				s.scalars = append(s.scalars, f)
			}
		case oneof == nil:
			s.holders = append(s.holders, f)
		case !slices.Contains(s.oneofs, oneof):
			s.oneofs = append(s.oneofs, oneof)
		}
		if n := int(f.Number()); n <= highestInShape {
			s.fields = append(s.fields, make([]shapeField, max(0, n+1-len(s.fields)))...)
			s.fields[n] = field
		}
	}
	return s
}

func wireTypesOf(f protoreflect.FieldDescriptor) uint8 {
	own := protowire.VarintType
	switch f.Kind() {
	case protoreflect.GroupKind:
		return 0
	case protoreflect.StringKind, protoreflect.BytesKind, protoreflect.MessageKind:
		own = protowire.BytesType
	case protoreflect.Fixed32Kind, protoreflect.Sfixed32Kind, protoreflect.FloatKind:
		own = protowire.Fixed32Type
	case protoreflect.Fixed64Kind, protoreflect.Sfixed64Kind, protoreflect.DoubleKind:
		own = protowire.Fixed64Type
	}
	if f.IsList() {
		return 1<<own | 1<<protowire.BytesType // packed or not
	}
	return 1 << own
}

// knows reports whether the data certainly have only known fields and enum values, and are not nested deeply.
func (s *shape) knows(data []byte, depth int) bool {
	for len(data) > 0 {
		tag, n := protowire.ConsumeVarint(data)
		number, wireType := tag>>3, protowire.Type(tag&7)
		if n < 0 || number >= uint64(len(s.fields)) || s.fields[number].wireTypes&(1<<wireType) == 0 {
			return false
		}
		data = data[n:]
		if enum := s.fields[number].enum; enum != nil {
			n = knowsEnums(enum, wireType, data)
		} else if inner := s.fields[number].inner; inner == nil {
			n = protowire.ConsumeFieldValue(protowire.Number(number), wireType, data)
		} else {
			var content []byte
			content, n = protowire.ConsumeBytes(data)
			if depth >= safeDepth || !inner.knows(content, depth+1) {
				return false
			}
		}
		if n < 0 {
			return false
		}
		data = data[n:]
	}
	return true
}

// isClean is like knows, for a message that is not encoded yet. Its bytes would not do: a cycle has none, and
// SetUnknown can hide a field under a known number. It also stops if `found` becomes too large.
func (s *shape) isClean(m protoreflect.Message, depth int, found *tally) bool {
	if m.Descriptor() != s.of || s.extensible || depth >= safeDepth || len(m.GetUnknown()) > 0 {
		return false
	}
	found.addMessage(depth)
	for _, f := range s.scalars {
		found.addScalars(m, f)
	}
	if found.isTooLarge() {
		return false
	}
	for _, f := range s.holders {
		if m.Has(f) && !s.inner[f.Index()].areClean(f, m.Get(f), depth+1, found) {
			return false
		}
	}
	for _, oneof := range s.oneofs {
		if f := m.WhichOneof(oneof); f != nil && f.Message() != nil && !s.inner[f.Index()].areClean(f, m.Get(f), depth+1, found) {
			return false
		}
	}
	return true
}

// areClean calls isClean for the messages in a field.
func (s *shape) areClean(f protoreflect.FieldDescriptor, v protoreflect.Value, depth int, found *tally) bool {
	switch {
	case f.IsMap():
		return s.inner[f.MapValue().Index()].hasCleanValues(v.Map(), depth, found)
	case !f.IsList():
		return s.isClean(v.Message(), depth, found)
	}
	for i, list := 0, v.List(); i < list.Len(); i++ {
		if !s.isClean(list.Get(i).Message(), depth, found) {
			return false
		}
	}
	return true
}

func (s *shape) hasCleanValues(m protoreflect.Map, depth int, found *tally) bool {
	inner, clean := *found, true // a copy, so that found stays on the stack for messages without maps
	for _, value := range m.Range {
		inner.size += entrySize
		if clean = s.isClean(value.Message(), depth, &inner); !clean {
			break
		}
	}
	*found = inner
	return clean
}
