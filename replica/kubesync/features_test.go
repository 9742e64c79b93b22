package kubesync

import (
	"os"
	"slices"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/federator/federator/test/support/must"
)

func TestSupportedFeaturesAreThoseOfTheConformanceReport(t *testing.T) {
	var report struct {
		Profiles []struct {
			Extended struct{ SupportedFeatures []string }
		}
	}
	must.OK(t, yaml.Unmarshal(must.Get(os.ReadFile("../../test/conformance/gateway/report.yaml")), &report))
	// A report does not name the core features of its profiles, nor GRPCRouteNamedRouteRule, whose test is in no profile.
	want := []string{"Gateway", "ReferenceGrant", "HTTPRoute", "GRPCRoute", "TLSRoute", "TCPRoute", "GRPCRouteNamedRouteRule"}
	for _, profile := range report.Profiles {
		want = append(want, profile.Extended.SupportedFeatures...)
	}
	slices.Sort(want)
	want = slices.Compact(want)

	var got []string
	for _, feature := range supportedFeatures() {
		got = append(got, string(feature.Name))
	}
	if !slices.Equal(got, want) {
		t.Errorf("a GatewayClass claims %q, and the report has %q", got, want)
	}
}
