package locality

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/persistent"
)

var checkout = catalog.ServiceName{Namespace: "shop", Name: "checkout"}

// clusterOf makes one cluster's part of shop/checkout from "region/zone states",
// one letter for each endpoint: h healthy, d degraded, u unhealthy, x draining,
// ? unknown. More "/zone states" pairs may follow: "us-west/a hh /b u".
func clusterOf(spec string) catalog.Backend {
	f := strings.Fields(spec)
	region, _, _ := strings.Cut(f[0], "/")
	set := &catalog.EndpointSet{SetKey: catalog.SetKey{Cluster: region + "-1", Service: checkout}}
	b := catalog.Backend{Region: region, Set: set}
	for i := 0; i+1 < len(f); i += 2 {
		_, zone, _ := strings.Cut(f[i], "/")
		for _, letter := range f[i+1] {
			n := len(set.Endpoints)
			set.Endpoints = append(set.Endpoints, catalog.Endpoint{
				ID: fmt.Sprintf("pod-%d", n), Address: netip.AddrFrom4([4]byte{10, byte(len(region)), byte(n >> 8), byte(n)}),
				Zone: zone, Weight: 1,
			})
			b.Health = append(b.Health, healthLetter(letter))
		}
	}
	return b
}

func healthLetter(letter rune) catalog.Health {
	return map[rune]catalog.Health{
		'h': catalog.Healthy, 'd': catalog.Degraded, 'u': catalog.Unhealthy, 'x': catalog.Draining, '?': catalog.Unknown,
	}[letter]
}

// world returns an input for shop/checkout with one cluster for each argument, in the notation of [clusterOf]. The client is in
// us-west/a, and the replica in us-west. eu-central is 84 ms away, and asia-east 110 ms. The methods below adjust the input.
func world(clusters ...string) Input {
	s := &catalog.Service{Name: checkout}
	for _, spec := range clusters {
		s.Backends = append(s.Backends, clusterOf(spec))
	}
	return Input{
		Service: s,
		Client:  catalog.Locality{Region: "us-west", Zone: "a"},
		Conditions: &catalog.Conditions{
			Region: "us-west",
			Reach:  map[string]catalog.Reach{"us-west": catalog.Reachable, "eu-central": catalog.Reachable, "asia-east": catalog.Reachable},
			RTT:    map[string]time.Duration{"eu-central": 84 * time.Millisecond, "asia-east": 110 * time.Millisecond},
		},
	}
}

// distances publishes what a region measured, as "eu-central 90, us-west 110" in ms.
func (in Input) distances(from, to string) Input {
	if in.Conditions.Distances == nil {
		in.Conditions.Distances = map[string]map[string]time.Duration{}
	}
	in.Conditions.Distances[from] = map[string]time.Duration{}
	for way := range strings.SplitSeq(to, ", ") {
		region, ms, _ := strings.Cut(way, " ")
		n, _ := strconv.Atoi(ms)
		in.Conditions.Distances[from][region] = time.Duration(n) * time.Millisecond
	}
	return in
}

func (in Input) policy(p catalog.Policy) Input {
	in.Conditions.Policies = persistent.Of(map[string]catalog.Policy{"shop/checkout": p})
	return in
}

func (in Input) reach(region string, r catalog.Reach) Input {
	in.Conditions.Reach[region] = r
	return in
}

// fromTheStart is the start time of an evacuation that begins at epoch.
const fromTheStart time.Duration = 0

// evacuate adds an evacuation of a region that started at epoch + after. It puts the evacuations in order, as the catalog does.
func (in Input) evacuate(region string, after time.Duration, change ...func(*catalog.ActiveEvacuation)) Input {
	in.evacuateScope(region, 100, append(change, func(e *catalog.ActiveEvacuation) {
		e.Started = epoch.Add(after)
		e.Since = e.Started
		e.Shape.Hold = catalog.Duration(10 * time.Minute)
		e.Reason = "flood"
	})...)
	slices.SortStableFunc(in.Service.Evacuations, func(a, b *catalog.ActiveEvacuation) int {
		return cmp.Or(cmp.Compare(b.Object.Kind, a.Object.Kind), a.Since.Compare(b.Since), cmp.Compare(a.Object.Name, b.Object.Name))
	})
	return in
}

// drill adds a drill that removes a percentage of a scope's traffic. The scope is "us-west", "us-west/a" or "us-west cluster
// us-west-2", optionally followed by "service shop/db".
func (in Input) drill(id, scope string, percent int, change ...func(*catalog.DrillInForce)) Input {
	d := catalog.DrillInForce{ID: id, Scope: scopeOf(scope), Share: uint32(percent * Unit / 100), Begun: epoch}
	for _, c := range change {
		c(&d)
	}
	in.Conditions.Drills = append(in.Conditions.Drills, d)
	return in
}

func forced(d *catalog.DrillInForce) { d.Forced = true }

func scopeOf(spec string) catalog.Scope {
	f := strings.Fields(spec)
	at, _ := catalog.ParseLocality(f[0])
	s := catalog.Scope{Region: at.Region, Zone: at.Zone}
	for i := 1; i+1 < len(f); i += 2 {
		if f[i] == "cluster" {
			s.Cluster = f[i+1]
		} else {
			s.Service, _ = catalog.ParseServiceName(f[i+1])
		}
	}
	return s
}

// clusterNamed renames the last cluster of the world.
func (in Input) clusterNamed(name string) Input {
	in.Service.Backends[len(in.Service.Backends)-1].Set.Cluster = name
	return in
}

// scopeShare is the share of all traffic, in parts per million, that the endpoints
// in a scope get.
func scopeShare(res Resolution, s catalog.Scope) float64 {
	var out float64
	for _, p := range res.Priorities {
		for _, l := range p.Localities {
			in, all := 0.0, 0.0
			for _, e := range l.Endpoints {
				all += float64(e.Weight)
				if l.Region == s.Region && (s.Zone == "" || s.Zone == l.Zone) && (s.Cluster == "" || s.Cluster == e.Cluster) {
					in += float64(e.Weight)
				}
			}
			if in > 0 {
				out += float64(l.Weight) * in / all
			}
		}
	}
	return out
}

func (in Input) from(client string) Input {
	in.Client, _ = catalog.ParseLocality(client)
	return in
}

var epoch = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// healthLetters returns the health letters for total endpoints of which n are healthy and d degraded.
func healthLetters(n, d, total int) string {
	return strings.Repeat("h", n) + strings.Repeat("d", d) + strings.Repeat("u", total-n-d)
}

// weights makes the weights of a policy from pairs of a locality and a number.
func weights(kv ...any) map[string]uint32 {
	m := make(map[string]uint32)
	for i := 0; i < len(kv); i += 2 {
		m[kv[i].(string)] = uint32(kv[i+1].(int))
	}
	return m
}

func ptr[T any](v T) *T { return &v }
