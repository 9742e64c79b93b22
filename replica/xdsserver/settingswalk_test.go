package xdsserver

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"
)

// mapping is a YAML mapping.
type mapping = map[string]any

func parseYAML[T any](text string) (value T) {
	if err := yaml.Unmarshal([]byte(text), &value); err != nil {
		panic(fmt.Sprintf("%s: %v", text, err))
	}
	return value
}

// step is one field on the way from a spec to a setting.
type step struct {
	// owner is the name of the struct that declares the field, and name is the field's name in files.
	owner, name string
	// holds is the type of the field's value, or of its elements if it is a list of structs.
	holds reflect.Type
	list  bool
}

func (s step) key() string { return s.owner + "." + s.name }

// setting is the way to a field that has no fields of its own.
type setting []step

func (s setting) String() string {
	var names []string
	for _, one := range s {
		names = append(names, one.name)
	}
	return strings.Join(names, ".")
}

// settingsOf returns every setting of a struct, once for each way to it.
func settingsOf(t reflect.Type) (all []setting) {
	for field := range t.Fields() {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		if field.Anonymous && name == "" {
			all = append(all, settingsOf(field.Type)...)
			continue
		}
		s := step{owner: t.Name(), name: name, holds: field.Type}
		for s.holds.Kind() == reflect.Pointer || s.holds.Kind() == reflect.Slice && s.holds.Elem().Kind() == reflect.Struct {
			s.list = s.list || s.holds.Kind() == reflect.Slice
			s.holds = s.holds.Elem()
		}
		if s.holds.Kind() != reflect.Struct || reflect.PointerTo(s.holds).Implements(reflect.TypeFor[json.Unmarshaler]()) {
			all = append(all, setting{s})
			continue
		}
		for _, rest := range settingsOf(s.holds) {
			all = append(all, slices.Concat(setting{s}, rest))
		}
	}
	return all
}

// values returns two values of the setting, or false if there is no sample of its field.
func (s setting) values() (values [2]any, ok bool) {
	last := s[len(s)-1]
	text := samples[last.key()]
	if text == "" && last.holds.Kind() == reflect.Bool {
		text = "[false, true]"
	}
	if text == "" {
		return values, false
	}
	return parseYAML[[2]any](text), true
}

// with returns a spec in which the setting has a value. The structs on the way to it get the other
// fields that they require. In a list it changes the first entry, except that a filter is added.
func (s setting) with(spec string, value any) mapping {
	root := parseYAML[mapping](spec)
	at := root
	for i, one := range s {
		maps.Copy(at, parseYAML[mapping](cmp.Or(neighbors[one.key()], "{}")))
		if i == len(s)-1 {
			at[one.name] = value
			break
		}
		fresh := parseYAML[mapping](cmp.Or(shapes[one.holds.Name()], "{}"))
		if !one.list {
			if at[one.name] == nil {
				at[one.name] = fresh
			}
			at = at[one.name].(mapping)
			continue
		}
		entries, _ := at[one.name].([]any)
		if len(entries) == 0 || one.name == "filters" {
			entries = slices.Insert(entries, 0, any(fresh))
		}
		at[one.name] = entries
		at = entries[0].(mapping)
	}
	return withoutNulls(root).(mapping)
}

func withoutNulls(value any) any {
	switch value := value.(type) {
	case mapping:
		maps.DeleteFunc(value, func(_ string, field any) bool { return withoutNulls(field) == nil })
	case []any:
		for _, entry := range value {
			withoutNulls(entry)
		}
	}
	return value
}
