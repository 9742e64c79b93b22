package catalog

import (
	"strings"
	"testing"

	"github.com/federator/federator/catalog/kindindex"
)

// An edge policy requires protocol 13. More than 256 addresses, or a spec above MaxSpec, are possible only since protocol 16.
func TestProtocolForLargeEdgePolicy(t *testing.T) {
	list := func(entries int) string {
		return `{"clientAddresses":{"deny":["::1"` + strings.Repeat(`,"::1"`, entries-1) + `]}}`
	}
	oversized := `{"a":"` + strings.Repeat("a", MaxSpec) + `"}`
	for spec, want := range map[string]int{list(256): 13, list(257): 16, oversized: 16} {
		if found := ObjectKind("edgepolicy").ProtocolFor([]byte(spec)); found != want {
			t.Errorf("a spec of %d bytes: expected protocol %d, found %d", len(spec), want, found)
		}
	}
	if found := kindindex.MaxSpec("httproute"); found != MaxSpec {
		t.Errorf("expected other kinds to have the limit %d, found %d", MaxSpec, found)
	}
}
