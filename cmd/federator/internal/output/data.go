package output

import (
	"encoding/json"
	"encoding/json/jsontext"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/federator/federator/kinds"
)

// Values of the --output flag that every command accepts.
const (
	Text = "text"
	JSON = "json"
	YAML = "yaml"
)

// Encode returns v as YAML if format is [YAML], and otherwise as indented JSON. Both use the field names of [json.Marshal].
func Encode(v any, format string) ([]byte, error) {
	if format != YAML {
		data, err := json.MarshalIndent(v, "", "  ")
		return append(data, '\n'), err
	}
	data, err := json.Marshal(v)
	if err == nil {
		data, err = jsontext.AppendFormat(nil, data, jsontext.ReorderRawObjects(true))
	}
	if err != nil {
		return nil, err
	}
	return kinds.JSONAsCompactYAML(data)
}

// MessageJSON returns an agent's response as JSON, including unset fields. It fills in the message's spec_json fields.
func MessageJSON(message proto.Message) (json.RawMessage, error) {
	expandSpecs(message.ProtoReflect())
	return protojson.MarshalOptions{EmitUnpopulated: true}.Marshal(message)
}

// expandSpecs copies every spec field, which JSON shows as base64, to the readable spec_json field beside it.
func expandSpecs(m protoreflect.Message) {
	m.Range(func(field protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case field.Message() == nil || field.IsMap(): // scalars and maps are not searched
		case field.IsList():
			for i := range v.List().Len() {
				expandSpecs(v.List().Get(i).Message())
			}
		default:
			expandSpecs(v.Message())
		}
		return true
	})
	fields := m.Descriptor().Fields()
	spec, expanded := fields.ByName("spec"), fields.ByName("spec_json")
	if spec == nil || expanded == nil {
		return
	}
	var value structpb.Value
	if protojson.Unmarshal(m.Get(spec).Bytes(), &value) == nil {
		m.Set(expanded, protoreflect.ValueOfMessage(value.ProtoReflect()))
	}
}
