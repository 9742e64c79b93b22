package xdsserver

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
)

// policyOfOne writes a version of a policy that governs only service n.
func (r *replica) policyOfOne(kind catalog.ObjectKind, n, version int) {
	name := toService(n, 0).Service
	spec := map[catalog.ObjectKind]string{
		catalog.KindPolicy: fmt.Sprintf(`{"overprovisioningPercent":%d,"spreadWithin":"%[1]dms","inherit":true}`, 100+version),
		catalog.KindMTLS:   fmt.Sprintf(`{"ports":[%d]}`, 80+version%2),
		catalog.KindAccessPolicy: fmt.Sprintf(`{"targetRefs":[{"kind":"Service","name":%q}],"allow":[{"callers":[%q]}]}`,
			name.Name, []string{"*", "a/b"}[version%2]),
	}[kind]
	r.putObject(kind, name.String(), spec)
}

var kindsOfPolicies = []catalog.ObjectKind{catalog.KindPolicy, catalog.KindMTLS, catalog.KindAccessPolicy}

func TestPolicyOfOneServiceRebuildsNoOther(t *testing.T) {
	r := newReplica(t, 3, 2)
	c := r.connect("any", false)
	r.expect(c, "EDS 0 1 2", ask(translate.EDS, 0, 1, 2))
	for _, kind := range kindsOfPolicies {
		before := r.view.Matching([]string{ir.Wildcard})
		r.policyOfOne(kind, 1, 0)
		for n, s := range r.view.Matching([]string{ir.Wildcard}) {
			if rebuilt := s != before[n]; rebuilt != (n == 1) {
				t.Errorf("after a change of the %s of service 1, service %d is rebuilt: %t", kind, n, rebuilt)
			}
		}
	}
}

// The view rebuilds only the services that a change affects. After each random change, it must equal a view that is built from scratch.
func TestViewAfterPolicyChangesEqualsANewOne(t *testing.T) {
	describe := func(v *ir.View, r *replica) (all []any) {
		for n, s := range v.Matching([]string{ir.Wildcard}) {
			config := s.Config
			policy, _ := s.Input.Conditions.Policy(s.Name)
			at := netip.AddrPortFrom(r.set(n).Endpoints[0].Address, 80)
			server := v.PolicyOf(r.set(n).SPIFFEIDs(trustDomain)[0], at, true)
			all = append(all, config.MTLS, config.LimitsCallers, config.Servers, config.Clusters, policy, server)
		}
		return all
	}
	for seed := range uint64(10) {
		synctest.Test(t, func(t *testing.T) {
			random, r := rand.New(rand.NewPCG(seed, 0)), securedVersions(t)
			for step := range 40 {
				kind, n := kindsOfPolicies[random.IntN(len(kindsOfPolicies))], random.IntN(3)
				switch random.IntN(10) {
				case 0:
					r.writeRoute(ruleTo("", toService(n, 1)))
				case 1:
					r.putObject(catalog.KindPolicy, catalog.DefaultPolicy, fmt.Sprintf(`{"ramp":"%ds"}`, step))
				case 2:
					r.putObject(catalog.KindAccessPolicy, "n/all", fmt.Sprintf(`{"defaultDeny":true,"dryRun":%t}`, n > 0))
				case 3, 4:
					key := catalog.ObjectKey{Kind: kind, Name: r.set(n).Service.String()}
					stored := catalog.Record{Object: &catalog.Object{ObjectKey: key}}
					r.apply(catalog.Delta{Deletes: []catalog.RecordKey{stored.Key()}})
				default:
					r.policyOfOne(kind, n, random.IntN(4))
				}
				for range 3 { // a change of the servers or of a split takes several steps
					r.pass(time.Hour)
				}
				fresh := ir.NewView(r.Catalog, trustDomain)
				fresh.Take(catalog.Changes{All: true}, time.Now())
				if got, want := describe(r.view, r), describe(fresh, r); !reflect.DeepEqual(got, want) {
					t.Fatalf("seed %d, step %d:\ngot  %s\nwant %s", seed, step, ir.AsJSON(got), ir.AsJSON(want))
				}
			}
		})
	}
}
