package dns

import (
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	mdns "github.com/miekg/dns"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/locality"
)

// If the client's locality has no address of the queried family, another zone of the region provides it. Only A queries fall back
// to another region.
func TestLocalityWithoutAnAddressFamilyPassesItsShareOn(t *testing.T) {
	const (
		inZoneA     = westClient     // us-west/a
		inZoneB     = "fd01::9"      // us-west/b
		withoutZone = "10.4.0.9"     // us-west
		resolver    = sharedResolver // eu-central
	)
	unhealthy := ep("10.1.0.2", "b")
	unhealthy.Health = catalog.Unhealthy
	for name, test := range map[string]struct {
		west, europe []catalog.Endpoint
		clients      []string
		a, aaaa      string // all addresses that the clients get; "none" is an empty answer
	}{
		"one zone for each family": {
			west:    []catalog.Endpoint{ep("10.1.0.1", "a"), ep("fd01::1", "b")},
			europe:  []catalog.Endpoint{ep("10.2.0.1", "a"), ep("fd02::1", "a")},
			clients: []string{inZoneA, inZoneB, withoutZone},
			a:       "10.1.0.1", aaaa: "fd01::1",
		},
		"the only IPv4 endpoint of a zone has failed": {
			west:    []catalog.Endpoint{ep("10.1.0.1", "a"), unhealthy, ep("fd01::1", "b"), ep("fd01::2", "b"), ep("fd01::3", "b")},
			clients: []string{inZoneB, withoutZone},
			a:       "10.1.0.1", aaaa: "fd01::1 fd01::2 fd01::3",
		},
		"a shared resolver, and a small IPv4 zone": {
			europe: []catalog.Endpoint{
				ep("10.2.0.1", "a"),
				{ID: "big", Address: netip.MustParseAddr("fd02::1"), Zone: "b", Weight: 99, Health: catalog.Healthy},
			},
			clients: []string{resolver},
			a:       "10.2.0.1", aaaa: "fd02::1",
		},
		"IPv4 comes from another region": {
			west:    []catalog.Endpoint{ep("fd01::1", "a")},
			europe:  []catalog.Endpoint{ep("10.2.0.1", "a"), ep("fd02::1", "a")},
			clients: []string{inZoneA, withoutZone},
			a:       "10.2.0.1", aaaa: "fd01::1",
		},
		"IPv6 does not draw dual-stack clients to another region": {
			west:    []catalog.Endpoint{ep("10.1.0.1", "a")},
			europe:  []catalog.Endpoint{ep("10.2.0.1", "a"), ep("fd02::1", "a")},
			clients: []string{inZoneA, withoutZone},
			a:       "10.1.0.1", aaaa: "none",
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			mixed := catalog.ServiceName{Namespace: "shop", Name: "mixed"}
			f.upsert("us-west", f.cluster("us-west-3", "10.4.0.0/16", ""), set("us-west-1", mixed, test.west...))
			f.upsert("eu-central", set("eu-central-1", mixed, test.europe...))
			s := f.server(noRateLimit)
			// everyAnswer collects the addresses of many queries, and compares each answer with this reference implementation.
			ref := &reference{cat: f.cat, cond: f.cat.Conditions()}
			for _, client := range test.clients {
				for qtype, want := range map[uint16]string{mdns.TypeA: test.a, mdns.TypeAAAA: test.aaaa} {
					for _, qname := range []string{"mixed.shop.svc.clusterset.local.", "mixed.shop.svc.active.clusterset.local."} {
						if got := everyAnswer(t, s, ref, qname, qtype, client); got != want {
							t.Errorf("%s %s from %s: expected %s, found %s", mdns.TypeToString[qtype], qname, client, want, got)
						}
					}
					// The pinned name is only compared with the reference implementation.
					everyAnswer(t, s, ref, "mixed.shop.svc.us-west.region.clusterset.local.", qtype, client)
				}
			}
		})
	}
}

// everyAnswer repeats a query with different draws, compares each answer with the reference, and
// returns the addresses of all of them.
func everyAnswer(t *testing.T, s *Server, ref *reference, qname string, qtype uint16, client string) string {
	t.Helper()
	seen := map[string]bool{}
	for draw := range uint64(40) {
		s.salt.Store(mix64(draw, 1))
		r := ask(t, s, new(mdns.Msg).SetQuestion(qname, qtype), client)
		ref.answer(qname, qtype, netip.MustParseAddr(client)).check(t, r)
		if len(r.Answer) == 0 {
			seen["none"] = true
		}
		for _, rr := range r.Answer {
			seen[mdns.Field(rr, 1)] = true
		}
	}
	return strings.Join(slices.Sorted(maps.Keys(seen)), " ")
}

// A locality without an address of the queried family passes its share to those of the same version. Only for A queries may the
// share go to another version, because dual-stack clients prefer IPv6 and would all move to an IPv6 canary.
func TestAddressFamilyKeepsTheSharesOfVersions(t *testing.T) {
	stable, canary := &traffic.Target{Cluster: "stable"}, &traffic.Target{Cluster: "canary"}
	at := func(version *traffic.Target, address string, percent uint32) locality.Locality {
		return locality.Locality{
			Locality:  catalog.Locality{Region: "us-west"},
			Version:   version,
			Weight:    percent * locality.Unit / 100,
			Endpoints: []locality.Endpoint{{Endpoint: new(ep(address, "")), Weight: 1}},
		}
	}
	for _, test := range []struct {
		localities []locality.Locality
		qtype      uint16
		want       []uint32 // the percentage of each locality
	}{
		{
			localities: []locality.Locality{at(stable, "10.0.0.1", 99), at(canary, "fd00::1", 1)},
			qtype:      typeAAAA,
			want:       []uint32{99, 1},
		},
		{
			localities: []locality.Locality{at(stable, "10.0.0.1", 99), at(canary, "fd00::1", 1)},
			qtype:      typeA,
			want:       []uint32{100, 0},
		},
		{
			localities: []locality.Locality{
				at(stable, "fd00::1", 60),
				at(stable, "10.0.0.1", 20),
				at(stable, "10.0.0.2", 10),
				at(canary, "10.0.0.3", 10),
			},
			qtype: typeA,
			want:  []uint32{0, 60, 30, 10}, // the first 60% are divided 2:1 within the stable version
		},
	} {
		res := locality.Resolution{Priorities: []locality.Priority{{Localities: test.localities}}}
		moved, _ := forFamily(res, test.qtype)
		var percents []uint32
		for _, l := range moved.Priorities[0].Localities {
			percents = append(percents, l.Weight*100/locality.Unit)
		}
		if diff := cmp.Diff(test.want, percents); diff != "" {
			t.Errorf("shares (-want +got):\n%s", diff)
		}
	}
}

// Answers lists the addresses that a client can get, of both families. The client's region us-west has only an IPv6 endpoint. A
// queries then fall back to the next region, so the list also has the IPv4 endpoint of eu-central, but not its IPv6 one.
func TestAnswersListsSubstituteLocalities(t *testing.T) {
	s := &catalog.Service{Name: checkoutService, Backends: []catalog.Backend{
		exportOf("eu-central", "checkout", "10.2.0.1", "fd02::1"), exportOf("us-west", "checkout", "fd01::1"),
	}}
	res := locality.Resolve(locality.Input{Service: s, Conditions: &catalog.Conditions{Region: "us-west"}, Client: ownLocality})
	const headless, knownClient = false, true
	want := []string{"fd01::1", "10.2.0.1"} // the client's own locality comes first, and then its substitute
	if got := Answers(res, headless, knownClient); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
