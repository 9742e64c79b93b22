package translate_test

import (
	"bytes"
	"encoding/json"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.yaml.in/yaml/v3"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/test/support/must"
)

var update = flag.Bool("update", false, "rewrite the golden files")

// TestGolden compares what each kind of client gets for testdata/NAME.in.yaml with testdata/NAME.KIND.yaml.
// testdata/README.md describes the input.
func TestGolden(t *testing.T) {
	eachResult(t, func(t *testing.T, file string, r result) {
		got := r.render(t)
		if *update {
			must.OK(t, os.WriteFile(file, got, 0o644))
		}
		want, err := os.ReadFile(file)
		must.OK(t, err)
		if diff := cmp.Diff(string(want), string(got)); diff != "" {
			t.Errorf("%s differs (-want +got); if that is intended, run go test ./xds/translate -update:\n%s", file, diff)
		}
	})
}

func TestEveryGoldenFileHasAnInput(t *testing.T) {
	expected := map[string]bool{federationFile: true}
	for _, c := range readCases(t) {
		expected[c.file("in")] = true
		for _, kind := range c.Clients {
			expected[c.file(kind)] = true
		}
	}
	files, err := filepath.Glob("testdata/*.yaml")
	must.OK(t, err)
	for _, file := range files {
		if !expected[file] {
			t.Errorf("no input produces %s; delete it", file)
		}
	}
}

// eachResult runs a test for each case and each of its kinds of client.
func eachResult(t *testing.T, test func(t *testing.T, file string, r result)) {
	for _, c := range readCases(t) {
		for _, kind := range c.Clients {
			t.Run(c.name+"/"+kind, func(t *testing.T) {
				t.Parallel()
				test(t, c.file(kind), c.play(t, kind))
			})
		}
	}
}

// render writes the resources as YAML in the form of Envoy's own files.
func (r result) render(t *testing.T) []byte {
	document := &yaml.Node{Kind: yaml.MappingNode}
	add := func(section string, messages []proto.Message) {
		list := &yaml.Node{Kind: yaml.SequenceNode}
		for _, m := range messages {
			list.Content = append(list.Content, asNode(t, m))
		}
		if len(messages) > 0 {
			document.Content = append(document.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: section}, list)
		}
	}
	add("listeners", messages(r.listeners))
	add("routes", messages(r.routes))
	add("filters", r.filters)
	add("secrets", r.secrets)
	add("clusters", messages(r.clusters))
	add("endpoints", messages(r.endpoints))
	var text bytes.Buffer
	encoder := yaml.NewEncoder(&text)
	encoder.SetIndent(2)
	must.OK(t, encoder.Encode(document))
	return text.Bytes()
}

func messages[M proto.Message](list []M) (out []proto.Message) {
	for _, m := range list {
		out = append(out, m)
	}
	return out
}

func asJSON(t *testing.T, m proto.Message) json.RawMessage {
	text, err := protojson.MarshalOptions{UseProtoNames: true}.Marshal(m)
	must.OK(t, err)
	var compact bytes.Buffer
	must.OK(t, json.Compact(&compact, text))
	return compact.Bytes()
}

func asNode(t *testing.T, m proto.Message) *yaml.Node {
	var document yaml.Node
	must.OK(t, yaml.Unmarshal(asJSON(t, m), &document))
	layOut(document.Content[0])
	return document.Content[0]
}

// layOut keeps short values on one line, and returns about how long a value is there.
func layOut(n *yaml.Node) (length int) {
	const longest = 80
	n.Value = strings.TrimPrefix(n.Value, "type.googleapis.com/")
	length = len(n.Value) + 2
	for _, child := range n.Content {
		length += layOut(child)
	}
	if n.Kind == yaml.ScalarNode || length > longest {
		n.Style = 0
	}
	return length
}
