package kindindex

import (
	"testing"

	"github.com/federator/federator/catalog/raftprotocol"
)

func TestEdgeValuesKeepsStrictZerosFromOlderReplicas(t *testing.T) {
	for spec, want := range map[string]int{
		`{"jwt":{"optional":false}}`: raftprotocol.Handover,
		`{"upgrades":[]}`:            raftprotocol.Handover,
		`{"jwt":{"optional":false,"providers":[{"issuer":"a"}]}}`: 0,
		`{"jwt":{"scopes":["a"]},"upgrades":["derp"]}`:            0,
	} {
		if got := EdgeValues("", []byte(spec)); got != want {
			t.Errorf("%s: expected protocol %d, found %d", spec, want, got)
		}
	}
}
