package yamlfile

import (
	"reflect"

	"go.yaml.in/yaml/v3"
)

// Decode reads a node into the value that into points to. Struct fields are matched by their
// JSON names, as in [Documents].
func (r *Reader) Decode(n *yaml.Node, at string, into any) {
	r.decode(n, reflect.ValueOf(into).Elem(), at)
}
