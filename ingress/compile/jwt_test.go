package compile

import "testing"

func TestReportsNameLenientJWTProviders(t *testing.T) {
	for fields, want := range map[string]int{
		"audiences: [shop], requireExpiration: true":  0,
		"anyAudience: true, requireExpiration: true":  1,
		"audiences: [shop], requireExpiration: false": 1,
		"anyAudience: true, requireExpiration: false": 2,
	} {
		jwt := "jwt: {providers: [{issuer: a, jwks: {url: 'https://a.example'}, " + fields + "}]}"
		w := newWorld(threeListeners, routeOn("r", "main", "", "name: x"), policyOn("r", jwt))
		got := 0
		for _, report := range w.Reports("") {
			for _, finding := range report.Findings {
				if finding.Effect == LenientJWT {
					got++
				}
			}
		}
		if got != want {
			t.Errorf("%s: got %d findings, want %d", fields, got, want)
		}
	}
}
