package diagnose

import (
	"strings"
	"testing"
)

// Advice that loses data must come after the harmless checks. A replica behind a firewall or with an unmounted directory looks
// like a lost one.
func TestAdviceListsHarmlessCausesFirst(t *testing.T) {
	examined := 0
	for _, c := range problemCases {
		v := healthyView()
		c.setup(v)
		for _, p := range v.check().GetProblems() {
			for _, destructive := range []string{
				"federator region recover",
				"federator leave",
				"federator region delete",
				"federator restore",
				"join again",
			} {
				before, _, advised := strings.Cut(p.GetAction(), destructive)
				if !advised {
					continue
				}
				examined++
				if !strings.Contains(before, "check whether") || !strings.Contains(strings.ToLower(before), "only if") {
					t.Errorf("%s advises %q before anything harmless: %s", p.GetCode(), destructive, p.GetAction())
				}
			}
		}
	}

	// The test would prove nothing if the wording of the advice changed, so that none of it matched.
	if examined < 6 {
		t.Errorf("expected at least 6 destructive remedies among the cases, found %d", examined)
	}
}
