package output

import (
	"bytes"
	"encoding/json"
	"fmt"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/structpb"
	"sigs.k8s.io/yaml"
)

// Values of the --output flag that every command accepts.
const (
	Text = "text"
	JSON = "json"
	YAML = "yaml"
)

// Encode returns v as YAML if format is [YAML], and otherwise as indented JSON. Both use the field names of [json.Marshal].
func Encode(v any, format string) ([]byte, error) {
	data, err := json.Marshal(v)
	if err != nil {
		return nil, err
	}
	if format == YAML {
		return yaml.JSONToYAML(escapeForYAML(data))
	}
	var out bytes.Buffer
	err = json.Indent(&out, data, "", "  ")
	out.WriteByte('\n')
	return out.Bytes(), err
}

// escapeForYAML escapes the characters that a JSON string may contain but a YAML parser rejects.
func escapeForYAML(data []byte) []byte {
	out := make([]byte, 0, len(data))
	for _, c := range string(data) {
		if 0x7f <= c && c <= 0x9f || c == 0xfeff || c == 0xfffe || c == 0xffff {
			out = fmt.Appendf(out, `\u%04x`, c)
		} else {
			out = append(out, string(c)...)
		}
	}
	return out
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
