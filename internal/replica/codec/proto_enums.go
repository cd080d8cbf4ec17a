package codec

import (
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// Unmarshal keeps a number that an enum lacks. It may be a new kind of command, so it counts as an unknown field.

// mayHoldEnums reports whether any of these messages has an enum field, or may get one by an extension.
func mayHoldEnums(shapes map[protoreflect.MessageDescriptor]*shape) bool {
	for d, s := range shapes {
		for i := range d.Fields().Len() {
			if d.Fields().Get(i).Enum() != nil {
				return true
			}
		}
		if s.extensible {
			return true
		}
	}
	return false
}

// knowsEnums is shape.knows for the encoded value of an enum field. It returns the length of that, or -1.
func knowsEnums(values protoreflect.EnumValueDescriptors, wireType protowire.Type, data []byte) int {
	if wireType == protowire.VarintType {
		number, n := protowire.ConsumeVarint(data)
		if values.ByNumber(protoreflect.EnumNumber(number)) == nil {
			return -1
		}
		return n
	}
	packed, size := protowire.ConsumeBytes(data)
	for len(packed) > 0 {
		n := knowsEnums(values, protowire.VarintType, packed)
		if n < 0 {
			return -1
		}
		packed = packed[n:]
	}
	return size
}

// unknownEnum finds a value that its enum lacks. The message must have no cycle.
func unknownEnum(m protoreflect.Message) *fault {
	var first *fault
	var at protoreflect.FieldNumber
	for f, v := range m.Range { // in any order
		if bad := unknownEnumInField(f, v); bad != nil && (first == nil || f.Number() < at) {
			first, at = bad.inField(f.TextName()), f.Number()
		}
	}
	return first
}

func unknownEnumInField(f protoreflect.FieldDescriptor, v protoreflect.Value) *fault {
	switch {
	case f.IsMap():
		for _, value := range v.Map().Range {
			if bad := unknownEnumInValue(f.MapValue(), value); bad != nil {
				return bad.inElement("...") // the key is a part of the command
			}
		}
	case f.IsList():
		for i, list := 0, v.List(); i < list.Len(); i++ {
			if bad := unknownEnumInValue(f, list.Get(i)); bad != nil {
				return bad.inElement(i)
			}
		}
	default:
		return unknownEnumInValue(f, v)
	}
	return nil
}

func unknownEnumInValue(f protoreflect.FieldDescriptor, v protoreflect.Value) *fault {
	if f.Message() != nil {
		return unknownEnum(v.Message())
	}
	if enum := f.Enum(); enum != nil && enum.Values().ByNumber(v.Enum()) == nil {
		return faultf("has a value that the enum %s lacks in this version of the application: run a version that has it, "+
			"or make the field an int32 if it may hold any number", enum.FullName())
	}
	return nil
}
