package token

import "testing"

// The text form is "join region=REGION cluster=CLUSTER # DESCRIPTION", in which only "join" is required. A description may look like
// that syntax.
func TestPurposeRoundTrip(t *testing.T) {
	for _, p := range []JoinPurpose{
		{},
		{Region: "eu"},
		{Cluster: "a.b"},
		{Region: "eu", Cluster: "eu-1", Description: "rack 7 # left"},
		{Description: "region=x"},
	} {
		if err := p.Validate(); err != nil {
			t.Errorf("%v: %v", p, err)
		}
		if back, ok := ParsePurpose(p.String()); !ok || back != p {
			t.Errorf("%q: expected %+v, found %+v (%v)", p, p, back, ok)
		}
	}
	// These have another first word, an unknown field, or a region that is not a DNS label.
	for _, other := range []string{"", "leave", "joining", "join x=y", "join region=EU"} {
		if p, ok := ParsePurpose(other); ok {
			t.Errorf("%q: expected no purpose, found %+v", other, p)
		}
	}
}

func FuzzParsePurpose(f *testing.F) {
	for _, seed := range []string{"join", "join region=eu cluster=a.b # x", "join # # ", "join  region=", "join\n"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, s string) {
		p, ok := ParsePurpose(s)
		if !ok {
			return
		}
		if back, ok := ParsePurpose(p.String()); !ok || back != p {
			t.Errorf("%q: read as %+v, and again as %+v (%v)", s, p, back, ok)
		}
	})
}
