package kinds_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	yaml12 "go.yaml.in/yaml/v3"
	yaml11 "sigs.k8s.io/yaml"

	"github.com/federator/federator/kinds"
	"github.com/federator/federator/test/support/must"
)

func TestJSONAsYAML(t *testing.T) {
	const data = `{"b": [{"x": 1.5, "y": [true, null]}, [], ["2s", "10"]], "a": {"empty": {}, "text": "one\n\ntwo\n", "host": "*.shop"}}`
	const want = `b:
  - x: 1.5
    "y":
      - true
      - null
  - []
  - - 2s
    - "10"
a:
  empty: {}
  text: |
    one

    two
  host: '*.shop'
`
	if diff := cmp.Diff(want, string(must.Get(kinds.JSONAsYAML([]byte(data))))); diff != "" {
		t.Error(diff)
	}
	for _, invalid := range []string{"", "{", `{"a"`, `{"a": [1,`, "[}"} {
		if text, err := kinds.JSONAsYAML([]byte(invalid)); err == nil {
			t.Errorf("%q: expected an error, found %q", invalid, text)
		}
	}
}

// Allocations stand in for time. The YAML library makes about 25 for each of these strings.
func TestJSONAsYAMLAllocatesLittle(t *testing.T) {
	const entries, stringsOfEntry = 100, 6
	data := []byte("[" + strings.Repeat(`{"name": "shop/web-1", "address": "127.0.0.1", "timeout": "2s"},`, entries) + "{}]")
	if found := testing.AllocsPerRun(5, func() { must.Get(kinds.JSONAsYAML(data)) }); found > 3*entries*stringsOfEntry {
		t.Errorf("expected at most three allocations for each string, found %.0f for %d", found, entries*stringsOfEntry)
	}
}

// FuzzJSONAsYAML checks that parsers of YAML 1.1 and 1.2 read a text back, at every position.
func FuzzJSONAsYAML(f *testing.F) {
	for _, text := range []string{
		"", "a", "Off", "N", "null", "~", "<<", "=", "1", "1.5", "1e3", "0x1f", "1_000", "1:20", "2027-01-08", "10.0.0.1", "::1", "1m30s", ".inf",
		"_1", "a:", "a:b", "- a", "a: b", "a #b", "---", "...", " a", "a ", "a\nb", "a\n", "a\n\n", "a \nb", "a\n b\n\n\nc", "\na", "a\tb", "Über\x7f\u0085\u2028\ufeff😀",
		strings.Repeat("long ", 300),
	} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		data := must.Get(json.Marshal([]any{text, map[string]any{text: text}, map[string]any{text: []any{text, []any{text}}}}))
		var want any
		must.OK(t, json.Unmarshal(data, &want))
		for _, printed := range [][]byte{must.Get(kinds.JSONAsYAML(data)), must.Get(kinds.JSONAsCompactYAML(data))} {
			var old, current any
			must.OK(t, yaml11.Unmarshal(printed, &old))
			must.OK(t, yaml12.Unmarshal(printed, &current))
			if diff := cmp.Diff(want, old) + cmp.Diff(want, current); diff != "" {
				t.Fatalf("%s\nin:\n%s", diff, printed)
			}
		}
	})
}
