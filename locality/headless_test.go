package locality

import (
	"fmt"
	"strings"
	"testing"

	"github.com/federator/federator/federation/catalog"
)

// TestHeadlessPanicModeOmitsUnreadyEndpoints looks at which endpoints serve, one
// letter for each as in [clusterOf]; "!" behind them is a check, whose word their
// health is.
func TestHeadlessPanicModeOmitsUnreadyEndpoints(t *testing.T) {
	for spec, want := range map[string]string{
		"uu":    "",
		"ux":    "",
		"hu":    "h",
		"huuux": "h",
		"h?uu":  "h?",
		"uu !":  "uu",
		"xu !":  "xu",
	} {
		letters, checked := strings.CutSuffix(spec, " !")
		for _, headless := range []bool{true, false} {
			in := world("us-west/a " + letters)
			in.Service.Headless = headless
			if checked {
				in.Service.Backends[0].Set.Check = &catalog.Check{Kind: catalog.CheckTCP}
			}
			res, got := Resolve(in), ""
			for _, e := range res.Priorities[0].Localities[0].Endpoints {
				if e.Weight > 0 {
					at := 0
					_, _ = fmt.Sscanf(e.ID, "pod-%d", &at)
					got += letters[at : at+1]
				}
			}
			if !headless && spec != "hu" {
				want = letters
			}
			if got != want || res.Empty() != (want == "") {
				t.Errorf("%s, headless %v: %q serve and empty is %v, expected %q", spec, headless, got, res.Empty(), want)
			}
		}
	}
}
