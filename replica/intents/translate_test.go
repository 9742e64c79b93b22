package intents

import (
	"reflect"
	"strings"
	"testing"

	"github.com/federator/federator/kube/api/v1alpha1"
)

// setAll gives every field below v a value that is not zero. Its strings are valid durations.
func setAll(v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		setAll(v.Elem())
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		setAll(v.Index(0))
	case reflect.Struct:
		for _, field := range v.Fields() {
			setAll(field)
		}
	case reflect.String:
		v.SetString("1s")
	case reflect.Bool:
		v.SetBool(true)
	default:
		v.SetInt(1)
	}
}

// fieldsOf returns the JSON paths of a struct's fields, and whether each is set. It does not look into lists and maps, because
// the resource has a list where the federation's type has a map.
func fieldsOf(v reflect.Value, prefix string, isSet map[string]bool) map[string]bool {
	for field, value := range v.Fields() {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		if name == "-" {
			continue
		}
		isSet[prefix+name] = !value.IsZero()
		if inner := reflect.Indirect(value); inner.Kind() == reflect.Struct {
			fieldsOf(inner, prefix+name+".", isSet)
		}
	}
	return isSet
}

// The spec exists as the resource's type, as catalog.Policy, and in translate. A new field must be added to all three.
func TestTranslateCopiesEveryField(t *testing.T) {
	var resource v1alpha1.ResolutionPolicy
	setAll(reflect.ValueOf(&resource.Spec).Elem())
	translated, _ := translate(&resource) // the values need not be valid together
	inResource := fieldsOf(reflect.ValueOf(resource.Spec), "", map[string]bool{})
	delete(inResource, "service")
	for path, isSet := range fieldsOf(reflect.ValueOf(translated.Policy), "", map[string]bool{}) {
		if !isSet || !inResource[path] {
			t.Errorf("%s of catalog.Policy is missing in the resource, or translate does not copy it", path)
		}
		delete(inResource, path)
	}
	for path := range inResource {
		t.Errorf("%s of the resource is missing in catalog.Policy", path)
	}
}
