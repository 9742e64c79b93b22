package kinds

import (
	"math"
	"reflect"
	"strings"

	"go.yaml.in/yaml/v3"
	gateway "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/federator/federator/internal/yamlfile"
)

// DecodeKubernetes reads the spec into a type of a Kubernetes API. As in an API server, a null is an
// absent field, and a field without "omitempty" is required. The exception is a "weight:" without
// a value, whose default of 1 would silently change a split.
func (d *Document) DecodeKubernetes(into any) {
	d.kubernetesValue(d.Spec, "spec", reflect.ValueOf(into).Elem())
}

func (d *Document) kubernetesValue(n *yaml.Node, at string, to reflect.Value) {
	switch to.Kind() {
	case reflect.Struct:
		d.Fields(n, at, d.kubernetesFields(to))
	case reflect.Pointer:
		to.Set(reflect.New(to.Type().Elem()))
		d.kubernetesValue(n, at, to.Elem())
	case reflect.Slice:
		const longest = 1000 // far more than any list may have
		to.Set(reflect.MakeSlice(to.Type(), 0, 0))
		d.List(n, at, longest, func(n *yaml.Node, at string) {
			to.Set(reflect.Append(to, reflect.Zero(to.Type().Elem())))
			d.kubernetesValue(n, at, to.Index(to.Len()-1))
		})
	case reflect.Map: // of labels or options
		texts := map[string]string{}
		d.Decode(n, at, &texts)
		to.Set(reflect.MakeMap(to.Type()))
		for key, value := range texts {
			to.SetMapIndex(reflect.ValueOf(key).Convert(to.Type().Key()), reflect.ValueOf(value).Convert(to.Type().Elem()))
		}
	case reflect.String:
		to.SetString(d.LongText(n, at))
	case reflect.Bool:
		to.SetBool(d.Bool(n, at))
	default:
		number, ok := yamlfile.WholeNumber(n.Value)
		switch {
		case n.Kind != yaml.ScalarNode || !ok || number < math.MinInt32 || number > math.MaxInt32:
			d.Fail(n, "%s: expected a whole number up to %d, found %s", at, math.MaxInt32, yamlfile.Describe(n))
		case to.CanInt():
			to.SetInt(number)
		case to.CanUint():
			to.SetUint(uint64(number))
		}
	}
}

func (d *Document) kubernetesFields(to reflect.Value) (fields []yamlfile.Field) {
	for i := range to.NumField() {
		name, options, _ := strings.Cut(to.Type().Field(i).Tag.Get("json"), ",")
		switch {
		case name == "":
			fields = append(fields, d.kubernetesFields(to.Field(i))...)
		case options == "":
			fields = append(fields, yamlfile.Required(name, func(n *yaml.Node, at string) { d.kubernetesValue(n, at, to.Field(i)) }))
		default:
			fields = append(fields, yamlfile.Optional(name, func(n *yaml.Node, at string) {
				if !yamlfile.IsNull(n) || name == "weight" && IsBlank(n) {
					d.kubernetesValue(n, at, to.Field(i))
				}
			}))
		}
	}
	if to.Type() == reflect.TypeFor[gateway.SessionPersistence]() {
		// The Gateway API had these fields until 1.6. The whole section is ignored, with a warning.
		ignore := func(*yaml.Node, string) {}
		fields = append(fields, yamlfile.Optional("sessionName", ignore), yamlfile.Optional("cookieConfig", ignore))
	}
	return fields
}
