package file

import (
	"fmt"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/federator/federator/internal/yamlfile"
)

// outline prints all that the reader uses of a valid service's node.
func outline(n *yaml.Node) string {
	if n == nil {
		return "not YAML"
	}
	out := fmt.Sprintf("(%d %q %v", n.Kind, n.Value, yamlfile.IsNull(n))
	for _, child := range n.Content {
		out += outline(child)
	}
	return out + ")"
}

// Whatever the scanner accepts, the YAML library reads in the same way.
func FuzzScanner(f *testing.F) {
	for _, seed := range []string{
		onePart,
		"  # first\n  - name: 'a/b' # c\r\n\r\n    check:\n      tcp:\n    ports:\n    -\n      port: 80\n    - {port: 81, }\n",
		"- a:\n    b\n  c: [fd00::1, \"x y\", [], {}]\n  \"d\" : null\n",
		"- - a\n  - b\n", "- a: b\n    c\n", "- a: b: c\n", "- a: fd00::\n", "- a: b#c\n", "- a: 'b''c'\n", "- a: &x b\n", "- a: |\n   b\n",
		"- {a:\n b,\n# c\nd: e}\n", "- a: [b\n---\n]\n", "- a:\n  - b\n  c: d\n - e\n",
		`{"a":1,"b":[{"c":"d\"e"}],f:g}`, "{\n\t\"a\" : [\n\t\t1\n\t],\n\t\"b\":  true\n}", "{a: b} # }", "{a, b: }",
	} {
		for l := range jsonList + 1 {
			f.Add([]byte(seed), uint8(l))
		}
	}
	f.Fuzz(func(t *testing.T, text []byte, which uint8) {
		l, s := layout(which)%(jsonList+1), scanner{keys: map[string]string{}}
		if n := s.scan(text, l); n != nil {
			if got, want := outline(n), outline(parseItem(text, l)); got != want {
				t.Errorf("got  %s\nwant %s", got, want)
			}
		}
	})
}
