package dns

import (
	"math"
	"strings"
	"testing"

	"github.com/federator/federator/catalog"
)

// shareOfAnswers returns the share of a client's answers whose first address begins with prefix.
func shareOfAnswers(t *testing.T, s *Server, name, client, prefix string) (share float64) {
	const queries = 2000
	for range queries {
		s.nextDrawPeriod()
		if got := addresses(t, s, name, client); len(got) > 0 && strings.HasPrefix(got[0], prefix) {
			share += 1.0 / queries
		}
	}
	return share
}

// When the clients of asia-east (10.3.0.0/16) send more requests than its endpoints can take, only the share capacity/demand of
// their answers stays in the region.
func TestAnswersFollowMeasuredDemand(t *testing.T) {
	f := newFixture(t)
	s := f.server()
	apply := f.follow(s)
	f.upsert("us-west", object(catalog.KindPolicy, "shop/checkout", `{"capacity":{"requestsPerEndpoint":100}}`))
	// The one endpoint in asia-east can take 100 requests a second.
	for _, tt := range []struct {
		demand    uint32
		wantLocal float64
	}{
		{demand: 80, wantLocal: 1},
		{demand: 400, wantLocal: 0.25},
		{demand: 200, wantLocal: 0.5},
		{demand: 100, wantLocal: 1},
	} {
		f.cat.SetDemand(map[catalog.ServiceName][]catalog.Demand{
			checkoutService: {{Client: catalog.Locality{Region: "asia-east"}, RequestsPerSecond: tt.demand}},
		})
		apply(0) // passes the catalog's changes to the server, without advancing the time
		// The client 10.3.0.9 asks for shop/checkout (svc). Local addresses begin with "10.3.".
		if got := shareOfAnswers(t, s, svc, "10.3.0.9", "10.3."); math.Abs(got-tt.wantLocal) > 0.05 {
			t.Errorf("with a demand of %d, %.2f of the answers stay in the region, want %.2f", tt.demand, got, tt.wantLocal)
		}
	}
}

// Capacity also limits the answers of the public zone. The client 198.18.0.9 and the gateway 203.0.113.101 are in eu-central.
func TestPublicAnswersFollowACapacity(t *testing.T) {
	f, s := newPublicFixture(t)
	// The one gateway in eu-central can take half of that region's demand.
	f.upsert("us-west", object(catalog.KindPolicy, publicName("www").String(),
		`{"capacity":{"requestsPerEndpoint":100,"unreportedDemand":{"eu-central":200}}}`))
	s.apply(catalog.Changes{All: true}, epoch)
	if got := shareOfAnswers(t, s, "www.app.example.com.", "198.18.0.9", "203.0.113.101"); math.Abs(got-0.5) > 0.05 {
		t.Errorf("%.2f of the answers stay in the region, want half", got)
	}
}
