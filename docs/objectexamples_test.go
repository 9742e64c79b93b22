package docs_test

import (
	"regexp"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/federator/federator/kinds"
	"github.com/federator/federator/replica/builtin"
	ownkinds "github.com/federator/federator/replica/v1alpha1"
)

// An object is in a YAML block, or in a here-document of a shell block.
var objectExample = regexp.MustCompile("(?s)\n(?:```yaml|[^\n]*<<END[^\n]*)\n(.*?)\n(?:```|END)")

var ownKind = regexp.MustCompile(`(?m)^apiVersion: (federator\.dev|gateway\.networking\.k8s\.io)/|^kind: (Policy|ExportRule)$`)

// leadingSecret is one that kubectl applies together with an object.
var leadingSecret = regexp.MustCompile(`(?s)^apiVersion: v1\nkind: Secret\n.*?\n---\n`)

func TestApplyAcceptsEveryExampleOfAnObject(t *testing.T) {
	found := 0
	for _, path := range pages(t) {
		for _, m := range objectExample.FindAllStringSubmatch(page(t, path), -1) {
			switch {
			case !ownKind.MatchString(m[1]):
			case strings.Contains(m[1], "kind: Drill\n"): // only Kubernetes stores it
				if err := yaml.UnmarshalStrict([]byte(m[1]), &ownkinds.Drill{}); err != nil {
					t.Errorf("%s: %v\n%s", path, err, m[1])
				}
			case strings.Contains(m[1], "kind: Evacuation\n"): // likewise
				if err := yaml.UnmarshalStrict([]byte(m[1]), &ownkinds.Evacuation{}); err != nil {
					t.Errorf("%s: %v\n%s", path, err, m[1])
				}
			default:
				found++
				loader := kinds.Loader{Kinds: builtin.Kinds()}
				loader.Load(path, []byte(leadingSecret.ReplaceAllString(m[1], "")), keysOfAConsumer)
				if len(loader.Errors) > 0 || len(loader.Objects) == 0 {
					t.Errorf("%s: %v\n%s", path, loader.Errors, m[1])
				}
			}
		}
	}
	if found < 30 {
		t.Errorf("expected at least 30 examples, found %d", found)
	}
}

// keysOfAConsumer stands in for the files that an example names.
func keysOfAConsumer(name string) ([]byte, error) {
	return []byte("acme=0123456789abcdef-" + name + "\n"), nil
}
