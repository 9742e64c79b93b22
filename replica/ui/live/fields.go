package live

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/federator/federator/internal/api/livepb"
)

// setting lists the values in the JSON of a policy's section.
func setting(name, source string, data []byte) *livepb.Setting {
	var value any
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.UseNumber()
	_ = decoder.Decode(&value) // the caller has encoded it
	return &livepb.Setting{Name: name, Source: source, Fields: fields("", value)}
}

func fields(path string, value any) (all []*livepb.Field) {
	switch value := value.(type) {
	case nil:
	case map[string]any:
		if len(value) == 0 && path != "" { // such as "accessLog: {}"
			return fields(path, "defaults")
		}
		for _, name := range slices.Sorted(maps.Keys(value)) {
			all = append(all, fields(strings.TrimPrefix(path+"."+name, "."), value[name])...)
		}
	case []any:
		var texts []string
		for i, element := range value {
			if _, isObject := element.(map[string]any); isObject {
				all = append(all, fields(fmt.Sprintf("%s[%d]", path, i), element)...)
			} else {
				texts = append(texts, fmt.Sprint(element))
			}
		}
		if len(texts) > 0 {
			all = append(all, fields(path, strings.Join(texts, ", "))...)
		}
	default:
		all = append(all, &livepb.Field{Name: path, Value: fmt.Sprint(value)})
	}
	return all
}
