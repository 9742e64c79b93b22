// Package crdfields lists the fields of CustomResourceDefinitions, so that a test can set each of them in turn.
package crdfields

import (
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/yaml"
)

// Future is the name of a field that no CRD has.
const Future = "futureField"

// Schema is the part of an OpenAPI schema that says which values a field can have.
type Schema struct {
	Type                 string
	Properties           map[string]Schema
	Items                *Schema
	AdditionalProperties *Schema
	Enum                 []any
}

// GatewayAPI returns the schemas of the specs in the experimental channel of the Gateway API in go.mod, by kind.
func GatewayAPI(t *testing.T) map[string]Schema {
	dir, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "sigs.k8s.io/gateway-api").Output()
	if err != nil {
		t.Fatalf("find the Gateway API's module: %v", err)
	}
	return Read(t, os.DirFS(strings.TrimSpace(string(dir))), "config/crd/experimental/gateway.networking.k8s.io_*s.yaml")
}

// Read returns the schemas of the specs in some files of CRDs, by kind.
func Read(t *testing.T, files fs.FS, pattern string) map[string]Schema {
	names, err := fs.Glob(files, pattern)
	if err != nil || len(names) == 0 {
		t.Fatalf("no file matches %s: %v", pattern, err)
	}
	specs := map[string]Schema{}
	for _, name := range names {
		var crd struct {
			Spec struct {
				Names    struct{ Kind string }
				Versions []struct {
					Storage bool
					Schema  struct{ OpenAPIV3Schema Schema }
				}
			}
		}
		text, err := fs.ReadFile(files, name)
		if err == nil {
			err = yaml.Unmarshal(text, &crd)
		}
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		for _, version := range crd.Spec.Versions {
			if version.Storage {
				specs[crd.Spec.Names.Kind] = version.Schema.OpenAPIV3Schema.Properties["spec"]
			}
		}
	}
	return specs
}

// Field is a field that has no fields itself.
type Field struct {
	// Path has the names of the field's parents and its own. "[]" stands for an entry of a list.
	Path   []string
	Schema Schema
}

func (f Field) String() string { return strings.ReplaceAll(strings.Join(f.Path, "."), ".[]", "[]") }

// IsFuture reports whether the field is named [Future].
func (f Field) IsFuture() bool { return f.Path[len(f.Path)-1] == Future }

// Fields returns all fields of a schema, and a field [Future] in each of its objects.
func (s Schema) Fields(parents ...string) (fields []Field) {
	below := func(name string) []string { return append(slices.Clone(parents), name) }
	switch {
	case s.Items != nil:
		return s.Items.Fields(below("[]")...)
	case len(s.Properties) == 0:
		return []Field{{parents, s}}
	}
	for _, name := range slices.Sorted(maps.Keys(s.Properties)) {
		fields = append(fields, s.Properties[name].Fields(below(name)...)...)
	}
	return append(fields, Field{below(Future), Schema{Type: "string"}})
}

// Values returns values to try. For an enum they are all of its own, and one that a later release might add.
func (f Field) Values() []any {
	switch f.Schema.Type {
	case "boolean":
		return []any{true, false}
	case "integer":
		return []any{int64(7), int64(302)}
	case "object":
		return []any{map[string]any{"other": "other"}}
	}
	if len(f.Schema.Enum) > 0 {
		return append(slices.Clone(f.Schema.Enum), "Future")
	}
	return []any{"other"}
}

// Depth returns how many steps of the field's path exist in a spec.
func (f Field) Depth(spec any) int {
	if len(f.Path) == 0 {
		return 0
	}
	rest, deepest := Field{Path: f.Path[1:]}, 0
	switch parent := spec.(type) {
	case []any:
		for _, entry := range parent {
			deepest = max(deepest, 1+rest.Depth(entry))
		}
	case map[string]any:
		if child, ok := parent[f.Path[0]]; ok {
			deepest = 1 + rest.Depth(child)
		}
	}
	return deepest
}

// Set returns a copy of a spec in which the field has a value. Of each list, it changes the entry that has most of the path.
func (f Field) Set(spec, value any) any { return f.set(runtime.DeepCopyJSONValue(spec), value) }

func (f Field) set(spec, value any) any {
	if len(f.Path) == 0 {
		return value
	}
	rest := Field{Path: f.Path[1:]}
	if f.Path[0] != "[]" {
		object, _ := spec.(map[string]any)
		if object == nil {
			object = map[string]any{}
		}
		object[f.Path[0]] = rest.set(object[f.Path[0]], value)
		return object
	}
	list, _ := spec.([]any)
	if len(list) == 0 {
		list = []any{nil}
	}
	i := max(0, slices.IndexFunc(list, func(entry any) bool { return 1+rest.Depth(entry) == f.Depth(list) }))
	list[i] = rest.set(list[i], value)
	return list
}
