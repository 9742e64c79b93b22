package istio

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.yaml.in/yaml/v3"
	kubeyaml "sigs.k8s.io/yaml"

	"github.com/federator/federator/kinds"
	"github.com/federator/federator/test/support/suite"
)

var update = flag.Bool("update", false, "rewrite the golden files")

var indexes = regexp.MustCompile(`\[\d+\]`)

// Each case of a property converts and validates a whole input, so most of them are left to the suite full.
func TestMain(m *testing.M) {
	checks := "10"
	if suite.Full.Selected() {
		checks = "2000"
	}
	if os.Getenv("RAPID_CHECKS") == "" {
		_ = flag.Set("rapid.checks", checks) // the flag exists
	}
	os.Exit(m.Run())
}

// failer is a test or a property.
type failer interface {
	Helper()
	Fatalf(format string, args ...any)
}

// defaultMesh says that the mesh has Istio's default settings.
const defaultMesh = `{apiVersion: v1, kind: ConfigMap, metadata: {namespace: istio-system, name: istio}, data: {mesh: ""}}`

func tryConvert(text string) (*Result, error) {
	files := []File{{"in.yaml", []byte(text)}, {"mesh.yaml", []byte(defaultMesh)}}
	return Convert(files, Options{Namespace: "default", Now: time.Date(2026, 1, 2, 3, 0, 0, 0, time.UTC)})
}

func convert(t failer, text string) *Result {
	t.Helper()
	result, err := tryConvert(text)
	if err != nil {
		t.Fatalf("%v in:\n%s", err, text)
	}
	return result
}

// transcript returns the remarks as comments, and the objects.
func transcript(r *Result) string {
	var out strings.Builder
	for _, remark := range r.Remarks {
		fmt.Fprintln(&out, "#", remark)
	}
	return out.String() + string(r.YAML())
}

// load reads a result as "federator apply" does.
func load(t failer, r *Result) []kinds.Object {
	t.Helper()
	loader := kinds.Loader{Kinds: registry()}
	for _, o := range r.Objects {
		if o.Kind != "Service" {
			loader.Load("result", o.text, nil)
		}
	}
	if len(loader.Errors) > 0 {
		t.Fatalf("the result is invalid: %v\n%s", loader.Errors, transcript(r))
	}
	return loader.Objects
}

func hasWarning(r *Result) bool {
	return slices.ContainsFunc(r.Remarks, func(remark Remark) bool { return remark.ChangesBehavior })
}

// samples returns the inputs of the golden files, by their paths.
func samples(t testing.TB) map[string]string {
	paths, _ := filepath.Glob("testdata/*.yaml") // the pattern is valid
	all := map[string]string{}
	for _, path := range paths {
		data, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		all[path] = string(data)
	}
	if len(all) == 0 {
		t.Fatal("testdata has no input")
	}
	return all
}

func documents(t *testing.T, text string) (all []*yaml.Node) {
	for document := range strings.SplitSeq(text, "\n---\n") {
		var n yaml.Node
		if err := yaml.Unmarshal([]byte(document), &n); err != nil {
			t.Fatal(err)
		}
		all = append(all, n.Content[0])
	}
	return all
}

func TestGoldenFiles(t *testing.T) {
	for path, input := range samples(t) {
		t.Run(filepath.Base(path), func(t *testing.T) {
			result := convert(t, input)
			load(t, result)
			golden := strings.TrimSuffix(path, ".yaml") + ".golden"
			if *update {
				if err := os.WriteFile(golden, []byte(transcript(result)), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			want, err := os.ReadFile(golden)
			if diff := cmp.Diff(string(want), transcript(result)); err != nil || diff != "" {
				t.Errorf("review the change, and pass -update (-want +got): %v\n%s", err, diff)
			}
		})
	}
}

func TestTheFormOfTheFilesDoesNotChangeTheObjects(t *testing.T) {
	for path, input := range samples(t) {
		if path != "testdata/security.yaml" && !suite.Full.Selected() {
			continue
		}
		parts := strings.Split(input, "\n---\n")
		var items []json.RawMessage
		for _, part := range parts {
			item, err := kubeyaml.YAMLToJSON([]byte(part + "\nstatus: {observedGeneration: 1}"))
			if err != nil {
				t.Fatal(err)
			}
			items = append(items, item)
		}
		list, _ := json.Marshal(map[string]any{"apiVersion": "v1", "kind": "List", "items": items})
		slices.Reverse(parts)
		want := convert(t, input).YAML()
		for form, text := range map[string]string{
			"a list in JSON":        string(list),
			"reversed":              strings.Join(parts, "\n---\n"),
			"concatenated, Windows": "\ufeff" + strings.NewReplacer("\n---\n", "\r\n\ufeff---\r\n", "\n", "\r\n").Replace(input),
			"with its own result":   input + string(want),
		} {
			if got := convert(t, text).YAML(); !bytes.Equal(got, want) {
				t.Errorf("%s, %s (-want +got):\n%s", path, form, cmp.Diff(string(want), string(got)))
			}
		}
	}
}

// eachNode visits a spec with the path of each value, as the table of fields writes it.
func eachNode(n *yaml.Node, field string, visit func(n *yaml.Node, field string)) {
	visit(n, field)
	for i, child := range n.Content {
		if n.Kind == yaml.SequenceNode {
			eachNode(child, field, visit)
		} else if i%2 == 1 {
			eachNode(child, subfield(field, n.Content[i-1].Value), visit)
		}
	}
}

// Every change of the input must show: as other objects, or as other remarks. That finds a reader which marks a field as
// read and then does not use it, which the search for unread fields cannot.
func TestNoFieldIsDroppedSilently(t *testing.T) {
	suite.Full.Require(t)
	for path, input := range samples(t) {
		t.Run(filepath.Base(path), func(t *testing.T) {
			t.Parallel()
			all := documents(t, input)
			run := func() *Result {
				var text []byte
				for _, document := range all {
					part, _ := yaml.Marshal(document)
					text = append(append(text, "---\n"...), part...)
				}
				return convert(t, string(text))
			}
			before := run()
			for _, document := range all {
				var header struct {
					APIVersion string `yaml:"apiVersion"`
					Kind       string
					Metadata   struct{ Name string }
				}
				if err := document.Decode(&header); err != nil || !strings.Contains(header.APIVersion, "istio.io") {
					continue
				}
				isWarnedOf := func(field string) bool {
					return slices.ContainsFunc(before.Remarks, func(r Remark) bool {
						place := subfield("", strings.TrimPrefix(indexes.ReplaceAllString(r.Field, ""), "spec."))
						return strings.HasPrefix(r.Object, header.Kind) && strings.HasSuffix(r.Object, "/"+header.Metadata.Name) &&
							strings.HasPrefix(field, place)
					})
				}
				eachNode(kinds.Locate(document, []string{"spec"}), "", func(n *yaml.Node, field string) {
					original := *n
					switch n.Kind {
					case yaml.MappingNode:
						n.Content = append(slices.Clone(n.Content), &yaml.Node{Kind: yaml.ScalarNode, Value: "novel"},
							&yaml.Node{Kind: yaml.ScalarNode, Value: "7"})
					case yaml.ScalarNode:
						n.Value, n.Tag = otherValue(n.Value), ""
					default:
						return
					}
					after := run()
					*n = original
					row := findRow(header.Kind, field)
					isLabel := strings.HasSuffix(field, "port.name") || field == "ports.name" || field == "targetRefs.group"
					if transcript(after) == transcript(before) && !isLabel && (row == nil || !row.NoEffect) && !isWarnedOf(field) {
						t.Errorf("%s %s: a change of %s (%q) has no effect and no remark",
							header.Kind, header.Metadata.Name, field, n.Value)
					}
					if n.Kind == yaml.ScalarNode && !isListed(header.Kind, field) && !isWarnedOf(field) {
						t.Errorf("%s: %s is converted, but has no row in the table", header.Kind, field)
					}
				})
			}
		})
	}
}

func otherValue(value string) string {
	if strings.Trim(value, "0123456789") == "" && value != "" {
		return value[:len(value)-1] + string('0'+(value[len(value)-1]-'0'+1)%10)
	}
	return "other" + value
}

func isListed(kind, field string) bool {
	for ; findRow(kind, field) == nil; field = field[:strings.LastIndex(field, ".")] {
		if !strings.Contains(field, ".") {
			return false
		}
	}
	return true
}

func TestAFileThatCannotBeReadGivesNoObjects(t *testing.T) {
	const policy = "apiVersion: security.istio.io/v1\nkind: AuthorizationPolicy\nmetadata: {name: a}\n"
	for input, want := range map[string]string{
		"":                                      "expected objects of Istio, found none",
		policy + "spec: {{ .Values.spec }}\n{{": `line 5: not valid YAML: could not find expected ':'; the line is "{{"`,
		policy + policy:                         `line 4: the key "apiVersion" is repeated`,
		policy + "spec: {action: DENY, action: ALLOW}":                          `the key "action" is repeated`,
		policy + "---\nkind: AuthorizationPolicy":                               "line 5: expected an object with apiVersion and kind",
		strings.Replace(policy, "security.istio.io/", "", 1):                    "expected a group of Istio",
		strings.Replace(policy, "name: a", "name: A B", 1):                      "expected a valid namespace and name",
		policy + "spec: " + strings.Repeat("[", 100) + strings.Repeat("]", 100): "nested more than 64 levels",
		strings.Repeat(" ", MaxFileBytes+1):                                     "too large",
	} {
		if result, err := tryConvert(input); result != nil || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%.200q: got %v, want %q", input, err, want)
		}
	}
}

func TestWorkThatGrowsFasterThanTheInputIsLimited(t *testing.T) {
	many := func(entry string) string { return "[" + strings.Repeat(entry+",", 1000) + "]" }
	input := "{apiVersion: security.istio.io/v1, kind: AuthorizationPolicy, metadata: {name: a}, spec: {rules: [{from: " +
		many("{source: {namespaces: [a]}}") + ", to: " + many("{operation: {methods: [GET]}}") + "}]}}"
	if _, err := tryConvert(input); err != errTooLarge {
		t.Errorf("got %v, want a refusal", err)
	}
}

func FuzzConvert(f *testing.F) {
	for _, input := range samples(f) {
		f.Add(input)
	}
	f.Fuzz(func(t *testing.T, input string) {
		result, err := tryConvert(input)
		if err != nil {
			return
		}
		load(t, result)
		if again := convert(t, input); transcript(again) != transcript(result) {
			t.Errorf("two conversions differ:\n%s", cmp.Diff(transcript(result), transcript(again)))
		}
	})
}
