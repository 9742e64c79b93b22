package edgefilters

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"

	"github.com/federator/federator/ingress"
)

// A listener of release 0.4.0 ignores the configuration of a filter that it lacks, and a new one costs every Gateway.
// The exception is edge_login, without which edge_body refuses the requests of a route that needs it.
func TestAPlainGatewayHasOnlyTheFiltersOfEarlierReleases(t *testing.T) {
	earlier := strings.Fields(`edge_request_id edge_addresses edge_list_names edge_address_lists edge_jwt edge_identity edge_claims
		edge_flood edge_body edge_brotli edge_gzip edge_cache edge_login`)
	m := &hcmv3.HttpConnectionManager{HttpFilters: Filters()}
	Manager(&ingress.Gateway{}, false, m)
	var found []string
	for _, filter := range m.GetHttpFilters() {
		if strings.HasPrefix(filter.GetName(), "edge_") {
			found = append(found, filter.GetName())
		}
	}
	if !slices.Equal(slices.Sorted(slices.Values(found)), slices.Sorted(slices.Values(earlier))) {
		t.Errorf("expected %s, found %s", earlier, found)
	}
}

func TestAliasesAreTheSpellingsWithAnUnderscore(t *testing.T) {
	const long = "a-b-c-d-e-f-g-h-i-j-k-l"
	for _, c := range []struct{ name, aliases, others string }{
		{"x-api-key", "x_api_key x_api-key x-api_key", "x-api-key x_api x_api_keys api_key"},
		{"x-verified-*", "x_verified-a x-verified_a", "x-verified-a x_verified"},
		{"a.b-c", "a.b_c", "axb_c"},
		{long, strings.ReplaceAll(long, "-", "_") + " a-b-c-d-e-f-g-h-i-j-k_l", long},
	} {
		pattern := regexp.MustCompile("^(?:" + aliasPattern(c.name) + ")$")
		for want, names := range map[bool]string{true: c.aliases, false: c.others} {
			for name := range strings.FieldsSeq(names) {
				if pattern.MatchString(name) != want {
					t.Errorf("%s as an alias of %s: expected %t", name, c.name, want)
				}
			}
		}
	}
}
