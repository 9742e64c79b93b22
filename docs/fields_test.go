package docs_test

import (
	"cmp"
	"flag"
	"fmt"
	"go/ast"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/kinds"
	"github.com/federator/federator/replica"
	"github.com/federator/federator/replica/builtin"
	"github.com/federator/federator/replica/v1alpha1"
	"github.com/federator/federator/test/support/manual"
)

var update = flag.Bool("update", false, "rewrite the generated parts of the manual")

const module = "github.com/federator/federator/"

// writtenSpec returns the type of a spec as users write it.
func writtenSpec(k *kinds.Kind) reflect.Type {
	if k.Name == kinds.KindResolutionPolicy { // which is stored with maps in place of lists
		return reflect.TypeFor[v1alpha1.ResolutionPolicySpec]()
	}
	return k.Type
}

func TestTheReferenceOfObjectsIsCurrent(t *testing.T) {
	table := manual.Header("kind", "on the command line", "namespaced", "role that may write it")
	all := builtin.All()
	slices.SortFunc(all, func(a, b *kinds.Kind) int { return cmp.Compare(strings.ToLower(a.Name), strings.ToLower(b.Name)) })
	w := newFieldWriter(t)
	for _, k := range inOrderOfDescription(all) {
		if k.APIVersion == kinds.APIVersion {
			manual.Generated(t, "reference/objects.md", k.Name, w.list(k.Name, writtenSpec(k)), *update)
		}
	}
	for _, k := range all {
		name := "`" + k.Name + "`"
		if k.APIVersion == kinds.APIVersion {
			name = "[" + name + "](#" + strings.ToLower(k.Name) + ")"
		}
		if k.Kubernetes.Only {
			continue
		}
		names := "`" + strings.Join(append([]string{k.Plural}, k.Aliases...), "`, `") + "`"
		table += manual.Row(name, names, map[bool]string{true: "yes", false: "no"}[k.Namespaced], string(k.Role))
	}
	manual.Generated(t, "reference/objects.md", "kinds", table, *update)
}

// inOrderOfDescription decides which kind lists the fields that several have. The others refer to it.
func inOrderOfDescription(all []*kinds.Kind) []*kinds.Kind {
	rank := map[string]int{"TrafficPolicy": -1, "TelemetryPolicy": -1, "FederationPolicy": 1}
	return slices.SortedStableFunc(slices.Values(all), func(a, b *kinds.Kind) int {
		return cmp.Compare(rank[a.Name], rank[b.Name])
	})
}

func TestTheReferenceOfTheConfigurationIsCurrent(t *testing.T) {
	list := newFieldWriter(t).list("", reflect.TypeFor[replica.Config]())
	manual.Generated(t, "reference/configuration.md", "fields", list, *update)
}

// fieldWriter describes the fields of structs by their comments and their markers for CRDs. It describes each struct
// once, also if several kinds have it.
type fieldWriter struct {
	t         *testing.T
	described map[reflect.Type]fieldPlace
	// kind and items belong to the list that is being written.
	kind, items string
}

// fieldPlace says where a struct was described. The spec of a kind has no path.
type fieldPlace struct{ kind, path, meaning string }

func newFieldWriter(t *testing.T) *fieldWriter {
	return &fieldWriter{t: t, described: map[reflect.Type]fieldPlace{}}
}

func (w *fieldWriter) list(kind string, of reflect.Type) string {
	w.kind = kind
	w.items = ""
	w.described[of] = fieldPlace{kind: kind}
	w.walk(of, "")
	return w.items
}

// reference returns the meaning of a field whose own fields are described at another place.
func (w *fieldWriter) reference(to fieldPlace, meaning string) string {
	kind := "[" + to.kind + "](#" + strings.ToLower(to.kind) + ")"
	switch {
	case to.kind == w.kind:
		return meaning + " It has the fields of `" + to.path + "`."
	case to.path == "":
		return meaning + " Its fields are under " + kind + "."
	case to.meaning == meaning:
		return "See `" + to.path + "` of " + kind + "."
	}
	return meaning + " See `" + to.path + "` of " + kind + "."
}

func (w *fieldWriter) walk(of reflect.Type, prefix string) {
	comments := fieldComments(w.t, of)
	for f := range of.Fields() {
		inner, isList := elementOf(f.Type)
		if f.Anonymous {
			w.walk(inner, prefix)
			continue
		}
		if !f.IsExported() || jsonName(f) == "-" || isCommonToReferences(of, f) {
			continue
		}
		path := prefix + jsonName(f)
		text := meaning(f.Name, comments[f.Name], typeMarkers(w.t, inner))
		nested := hasFields(inner)
		if first, seen := w.described[inner]; seen && nested {
			text = w.reference(first, text)
			nested = false
		}
		switch {
		case text != "":
			w.items += manual.Item("`"+path+"`", text)
		case !nested:
			w.t.Errorf("%s.%s needs a comment, which becomes its entry in the manual", of, f.Name)
		}
		if nested && isList {
			path += "[]"
		}
		if nested {
			w.described[inner] = fieldPlace{w.kind, path, text}
			w.walk(inner, path+".")
		}
	}
}

// isCommonToReferences reports whether a field is the group or the name in a reference to another object. The page
// explains those once.
func isCommonToReferences(of reflect.Type, f reflect.StructField) bool {
	_, isReference := of.FieldByName("Group")
	return isReference && (f.Name == "Group" || f.Name == "Name")
}

// fieldComments returns the comments of a struct's fields, by their Go names.
func fieldComments(t *testing.T, of reflect.Type) map[string]string {
	comments := map[string]string{}
	spec, _ := declarationOf(t, of)
	for _, f := range spec.Type.(*ast.StructType).Fields.List {
		if len(f.Names) > 0 {
			comments[f.Names[0].Name] = cmp.Or(f.Doc.Text(), f.Comment.Text())
		}
	}
	return comments
}

func word(w string) *regexp.Regexp { return regexp.MustCompile(`\b` + w + `\b`) }

var marker = regexp.MustCompile(`(?m)^\+(?:kubebuilder:(?:validation:)?(?:items:)?)?(\w+)=?(.*)\n`)

// meaning turns "Window is the time ..." into "The time ...", and adds the limits that the markers state.
func meaning(name, comment, ofType string) string {
	text := strings.Join(strings.Fields(marker.ReplaceAllString(comment, "")), " ")
	text = regexp.MustCompile(`^`+name+`[:,]? (is |are )?`).ReplaceAllString(text, "")
	markers := map[string]string{}
	for _, m := range marker.FindAllStringSubmatch(ofType+comment, -1) {
		markers[m[1]] = m[2]
	}
	values := strings.Split(markers["Enum"], ";")
	if slices.ContainsFunc(values, func(v string) bool { return !strings.Contains(text, v) }) {
		text += " One of `" + strings.Join(values, "`, `") + "`."
	}
	if most := markers["Maximum"]; most != "" && !strings.Contains(text, most) && !isObviousRange(name, markers) {
		text += fmt.Sprintf(" From %s to %s.", cmp.Or(markers["Minimum"], "0"), most)
	}
	if most := markers["MaxItems"]; most != "" && markers["Enum"] == "" && !word(most).MatchString(text) {
		text += " Up to " + most + " entries."
	}
	return manual.Sentence(strings.NewReplacer("*", `\*`, "<", `\<`).Replace(text))
}

// isObviousRange reports whether a field accepts every port, every percentage, or more than anybody would write.
func isObviousRange(name string, markers map[string]string) bool {
	most := markers["Maximum"]
	return strings.HasPrefix(name, "Port") || most == "100" && cmp.Or(markers["Minimum"], "0") == "0" || len(most) >= len("100000")
}

// typeMarkers returns the comment of a named type that is not a struct.
func typeMarkers(t *testing.T, of reflect.Type) string {
	if of.Kind() == reflect.Struct || !strings.HasPrefix(of.PkgPath(), module) {
		return ""
	}
	_, comment := declarationOf(t, of)
	return comment
}

func declarationOf(t *testing.T, of reflect.Type) (spec *ast.TypeSpec, comment string) {
	for _, file := range packages(t)["../"+strings.TrimPrefix(of.PkgPath(), module)] {
		for _, d := range file.Decls {
			types, _ := d.(*ast.GenDecl)
			for i := 0; types != nil && i < len(types.Specs); i++ {
				if s, is := types.Specs[i].(*ast.TypeSpec); is && s.Name.Name == of.Name() {
					return s, types.Doc.Text()
				}
			}
		}
	}
	t.Fatalf("found no declaration of %s", of)
	return nil, ""
}

func elementOf(of reflect.Type) (element reflect.Type, isList bool) {
	for of.Kind() == reflect.Pointer || of.Kind() == reflect.Slice {
		isList = isList || of.Kind() == reflect.Slice
		of = of.Elem()
	}
	return of, isList
}

// hasFields reports whether a type is one of our structs, and is written as a mapping.
func hasFields(of reflect.Type) bool {
	if of.Kind() != reflect.Struct || !strings.HasPrefix(of.PkgPath(), module) {
		return false
	}
	_, isText := reflect.PointerTo(of).MethodByName("UnmarshalText")
	isText = isText || of == reflect.TypeFor[catalog.ServiceName]() // files have NAMESPACE/NAME
	return !isText && slices.ContainsFunc(reflect.VisibleFields(of), func(f reflect.StructField) bool { return jsonName(f) != "" })
}

func jsonName(f reflect.StructField) string {
	name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
	return name
}
