package main

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"sigs.k8s.io/yaml"

	"github.com/federator/federator/cmd/federator/internal/output"
)

// -o yaml and -o json must decode to the same data, whether the agent returns a list at once, in pages, or empty.
func TestYAMLHoldsTheSameDataAsJSON(t *testing.T) {
	agent, paging := serve(t, &fakeAgent{}), serve(t, &pagingAgent{})
	for socket, commands := range map[string][]string{
		agent: {
			"status", "check", "members", "services", "endpoints shop/checkout", "resolve a/b", "audit", "evacuate", "token list",
			"get service shop/checkout", "drill list", "drill report", "version", "agent --print-config",
		},
		paging:        {"services"},
		serveStale(t): {"services"}, // the list is empty
	} {
		for _, command := range commands {
			args := append(strings.Fields(command), "--socket", socket, "-o")
			asJSON, _, wantCode := runCLI(t, noStdin, append(args, "json")...)
			asYAML, errOut, code := runCLI(t, noStdin, append(args, "yaml")...)
			var want, got map[string]any
			if err := json.Unmarshal([]byte(asJSON), &want); err != nil {
				t.Fatalf("%s -o json: %v", command, err)
			}
			if code != wantCode {
				t.Errorf("%s -o yaml: exit code %d, want %d as with JSON", command, code, wantCode)
			}
			// A YAML parser would accept JSON too.
			if json.Valid([]byte(asYAML)) {
				t.Errorf("%s -o yaml printed JSON:\n%s", command, asYAML)
			}
			if err := yaml.UnmarshalStrict([]byte(asYAML), &got); err != nil {
				t.Errorf("%s -o yaml: want valid YAML, got %v\n%s%s", command, err, asYAML, errOut)
			}
			if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("%s (-json +yaml):\n%s", command, diff)
			}
		}
	}
}

func TestYAMLEscapesControlCharacters(t *testing.T) {
	const reason = "Überlauf\x1b[2J\u009b\x7f\u0085\uffff"
	text, err := output.Encode(map[string]string{"reason": reason}, output.YAML)
	if err != nil || output.Sanitize(string(text)) != string(text) {
		t.Fatalf("got %q, %v; want no raw control characters", text, err)
	}
	var got map[string]string
	if err := yaml.Unmarshal(text, &got); err != nil || got["reason"] != reason {
		t.Errorf("got %q, %v; want %q", got["reason"], err, reason)
	}
}
