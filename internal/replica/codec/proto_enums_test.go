//go:build slow

package codec

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/typepb"
)

// requireEnumChecked gets a message for a known number, and for an unknown one.
func requireEnumChecked[C proto.Message](t *testing.T, path string, with func(number int32) C, known int32) {
	codec := must(New[C]())
	data := must(codec.Encode(0, with(known)))
	assert.NoError(t, codec.CheckEnums(data, must(codec.Decode(data, true))), path)

	for _, unknown := range []int32{99, -1} {
		_, err := codec.Encode(0, with(unknown))
		assert.ErrorContains(t, err, path+" has a value that the enum")
		data = must(proto.Marshal(with(unknown)))
		decoded, err := codec.Decode(data, true)
		require.NoError(t, err, "stored commands may have such values")
		assert.ErrorContains(t, codec.CheckEnums(data, decoded), path+" has a value that the enum")
	}
}

func TestUnknownEnumValue(t *testing.T) {
	requireEnumChecked(t, "command.kind", func(n int32) *typepb.Field { return &typepb.Field{Kind: typepb.Field_Kind(n)} }, 3)
	requireEnumChecked(t, "command.fields[1].kind", func(n int32) *typepb.Type {
		return &typepb.Type{Fields: []*typepb.Field{{}, {Kind: typepb.Field_Kind(n)}}}
	}, 0)
	requireEnumChecked(t, "command.fields[...].null_value", func(n int32) *structpb.Struct {
		null := &structpb.Value{Kind: &structpb.Value_NullValue{NullValue: structpb.NullValue(n)}}
		return &structpb.Struct{Fields: map[string]*structpb.Value{"k": null}}
	}, 0)
	requireEnumChecked(t, "command.targets[1]", func(n int32) *descriptorpb.FieldOptions {
		return &descriptorpb.FieldOptions{Targets: []descriptorpb.FieldOptions_OptionTargetType{1, descriptorpb.FieldOptions_OptionTargetType(n)}}
	}, 2)
}

// The enums of this message have no value 0.
func TestUnsetEnumIsKnown(t *testing.T) {
	_, err := encode(&descriptorpb.FieldDescriptorProto{Options: &descriptorpb.FieldOptions{}})
	assert.NoError(t, err)
}

func TestShapeChecksPackedEnums(t *testing.T) {
	s := newShape((&descriptorpb.FieldOptions{}).ProtoReflect())
	assert.True(t, s.knows([]byte{0x9a, 1, 2, 1, 2}, 0))
	assert.False(t, s.knows([]byte{0x9a, 1, 2, 1, 99}, 0))
	assert.False(t, s.knows([]byte{0x9a, 1, 2, 1, 0x80}, 0))
}
