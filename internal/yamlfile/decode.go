package yamlfile

import (
	"math"
	"reflect"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"
)

// scalar is a type that parses its own value. It does not use [encoding.TextUnmarshaler], because that would also change how
// encoding/json reads the type's stored form.
type scalar interface {
	// ParseScalar sets the value, and reports whether the text is valid.
	ParseScalar(text string) bool
	// Expected describes the valid values.
	Expected() string
}

// decode reads a node into a settable value, structs by the JSON names of their
// fields.
func (r *Reader) decode(n *yaml.Node, to reflect.Value, at string) {
	switch v := to.Addr().Interface().(type) {
	case scalar:
		if n.Kind != yaml.ScalarNode || !v.ParseScalar(n.Value) {
			r.Fail(n, "%s: expected %s, found %s", at, v.Expected(), Describe(n))
		}
		return
	case *time.Time:
		t, err := time.Parse(time.RFC3339, n.Value)
		if n.Kind != yaml.ScalarNode || err != nil {
			r.Fail(n, "%s: expected a time such as 2030-01-31T15:00:00Z, found %s", at, Describe(n))
		}
		*v = t.UTC()
		return
	}
	switch to.Kind() {
	case reflect.Struct:
		r.Fields(n, at, r.fieldsOf(to))
	case reflect.Slice:
		r.decodeList(n, to, at)
	case reflect.Map:
		r.decodeMap(n, to, at)
	case reflect.Pointer:
		to.Set(reflect.New(to.Type().Elem()))
		r.decode(n, to.Elem(), at)
	default:
		r.decodeScalar(n, to, at)
	}
}

func (r *Reader) fieldsOf(to reflect.Value) []Field {
	var fields []Field
	for i := range to.NumField() {
		name, _, _ := strings.Cut(to.Type().Field(i).Tag.Get("json"), ",")
		if name == "" && to.Type().Field(i).Anonymous && to.Field(i).Kind() == reflect.Struct {
			fields = append(fields, r.fieldsOf(to.Field(i))...)
			continue
		}
		fields = append(fields, Optional(name, func(n *yaml.Node, at string) { r.decode(n, to.Field(i), at) }))
	}
	return fields
}

func (r *Reader) decodeList(n *yaml.Node, to reflect.Value, at string) {
	if n.Kind == yaml.SequenceNode {
		to.Set(reflect.MakeSlice(to.Type(), len(n.Content), len(n.Content)))
	}
	i := 0
	r.List(n, at, math.MaxInt, func(n *yaml.Node, at string) {
		r.decode(n, to.Index(i), at)
		i++
	})
}

func (r *Reader) decodeMap(n *yaml.Node, to reflect.Value, at string) {
	to.Set(reflect.MakeMap(to.Type()))
	r.Entries(n, at, func(key, n *yaml.Node, at string) {
		value := reflect.New(to.Type().Elem()).Elem()
		r.decode(n, value, at)
		to.SetMapIndex(reflect.ValueOf(key.Value), value)
	})
}

func (r *Reader) decodeScalar(n *yaml.Node, to reflect.Value, at string) {
	switch to.Kind() {
	case reflect.String:
		to.SetString(r.Text(n, at))
	case reflect.Bool:
		to.SetBool(r.Bool(n, at))
	case reflect.Uint32:
		v, ok := WholeNumber(n.Value)
		if n.Kind != yaml.ScalarNode || !ok || v < 0 || v > math.MaxUint32 { // also in quotes, as templates write them
			r.Fail(n, "%s: expected a whole number, 0 or more, found %s", at, Describe(n))
			return
		}
		to.SetUint(uint64(v))
	case reflect.Int32:
		v, ok := WholeNumber(n.Value)
		if n.Kind != yaml.ScalarNode || !ok || to.OverflowInt(v) {
			r.Fail(n, "%s: expected a whole number, found %s", at, Describe(n))
			return
		}
		to.SetInt(v)
	case reflect.Float64:
		f, err := strconv.ParseFloat(n.Value, 64)
		if n.Kind != yaml.ScalarNode || err != nil || math.IsNaN(f) || math.IsInf(f, 0) {
			r.Fail(n, "%s: expected a number, found %s", at, Describe(n))
			return
		}
		to.SetFloat(f)
	default:
		r.Fail(n, "%s: a value of type %s cannot be written in a file", at, to.Type())
	}
}
