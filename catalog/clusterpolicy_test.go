package catalog

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"
)

// newClaim returns a region's claim for a service, created the given minutes after t0. origin is CLUSTER/NAMESPACE/NAME.
func newClaim(region, origin, service string, minutes int) PolicyClaim {
	o, err := ParsePolicyOrigin(origin)
	if err != nil {
		panic(err)
	}
	return PolicyClaim{PolicyOrigin: o, Region: region, ClusterPolicy: ClusterPolicy{
		Service: service, CreatedAt: t0.Add(time.Duration(minutes) * time.Minute), Policy: Policy{RegionOrder: []string{region}},
	}}
}

const claimExists, claimDeleted = false, true

// claimObject is the object of a claim, or its tombstone.
func claimObject(c PolicyClaim, generation uint64, deleted bool) Record {
	o := &Object{
		ObjectKey: c.Key(),
		Version:   ObjectVersion{Generation: generation, HLC: int64(generation), Region: c.Region},
		Deleted:   deleted,
	}
	if !deleted {
		o.Spec, _ = json.Marshal(c.ClusterPolicy)
	}
	return Record{Object: o}
}

// permissiveLaw lets region R own the clusters whose names begin with R's first letter.
func permissiveLaw() PolicyLaw {
	return PolicyLaw{
		Owns:     func(region, cluster string) bool { return region[0] == cluster[0] },
		Refuses:  func(string, string, ServiceName) []string { return nil },
		Operator: func(ServiceName) bool { return false },
	}
}

// Of the policies that clusters write for a service, the oldest permitted one takes effect, unless an operator has set a policy.
// West owns the clusters w1 and w2, and east owns e1. The last argument of newClaim is the creation time in minutes.
func TestJudgePolicies(t *testing.T) {
	old, young := newClaim("west", "w1/shop/old", "checkout", 1), newClaim("east", "e1/shop/young", "checkout", 2)
	other := newClaim("east", "e1/shop/other", "cart", 3)
	type status struct {
		Origin   string
		Standing Standing
		Winner   string
		Rules    []string
	}
	for name, c := range map[string]struct {
		claims []PolicyClaim
		law    func(*PolicyLaw)
		want   []status
	}{
		"one is in force": {
			claims: []PolicyClaim{old},
			want: []status{
				{Origin: "w1/shop/old", Standing: StandsInForce},
			},
		},
		"the oldest is in force, across regions": {
			claims: []PolicyClaim{young, old},
			want: []status{
				{Origin: "e1/shop/young", Standing: StandsBehindOlder, Winner: "w1/shop/old"},
				{Origin: "w1/shop/old", Standing: StandsInForce},
			},
		},
		"each service has its own": {
			claims: []PolicyClaim{other, old},
			want: []status{
				{Origin: "e1/shop/other", Standing: StandsInForce},
				{Origin: "w1/shop/old", Standing: StandsInForce},
			},
		},
		"the name breaks a tie": {
			claims: []PolicyClaim{
				newClaim("west", "w2/shop/a", "checkout", 1),
				newClaim("west", "w1/shop/b", "checkout", 1),
				newClaim("west", "w1/shop/a", "checkout", 1),
			},
			want: []status{
				{Origin: "w1/shop/a", Standing: StandsInForce},
				{Origin: "w1/shop/b", Standing: StandsBehindOlder, Winner: "w1/shop/a"},
				{Origin: "w2/shop/a", Standing: StandsBehindOlder, Winner: "w1/shop/a"},
			},
		},
		"an operator comes first": {
			claims: []PolicyClaim{old, young, other},
			law:    func(l *PolicyLaw) { l.Operator = func(s ServiceName) bool { return s == checkout } },
			want: []status{
				{Origin: "e1/shop/other", Standing: StandsInForce},
				{Origin: "e1/shop/young", Standing: StandsBehindOperator},
				{Origin: "w1/shop/old", Standing: StandsBehindOperator},
			},
		},
		"a refused policy does not block the next": {
			claims: []PolicyClaim{old, young},
			law: func(l *PolicyLaw) {
				l.Refuses = func(region, cluster string, s ServiceName) []string {
					if cluster == "w1" && s == checkout {
						return []string{"shop"}
					}
					return nil
				}
			},
			want: []status{
				{Origin: "e1/shop/young", Standing: StandsInForce},
				{Origin: "w1/shop/old", Standing: StandsRefused, Rules: []string{"shop"}},
			},
		},
		"a policy for another region's cluster": {
			claims: []PolicyClaim{newClaim("east", "w1/shop/old", "checkout", 1), young},
			want: []status{
				{Origin: "e1/shop/young", Standing: StandsInForce},
				{Origin: "w1/shop/old", Standing: StandsForeign},
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			law := permissiveLaw()
			if c.law != nil {
				c.law(&law)
			}
			var got []status
			for _, s := range JudgePolicies(c.claims, law) {
				next := status{Origin: s.PolicyOrigin.String(), Standing: s.Standing, Rules: s.Rules}
				if s.Winner != (PolicyOrigin{}) {
					next.Winner = s.Winner.String()
				}
				got = append(got, next)
			}
			if diff := cmp.Diff(c.want, got); diff != "" {
				t.Errorf("statuses (-want +got):\n%s", diff)
			}
		})
	}
}

// Shuffling random cluster policies must not change their statuses, and at most one policy of each service is in force.
func TestJudgePoliciesIsOrderIndependent(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var claims []PolicyClaim
		origins := map[PolicyOrigin]bool{}
		for range rapid.IntRange(0, 12).Draw(t, "claims") {
			region := rapid.SampledFrom([]string{"west", "east"}).Draw(t, "region")
			cluster := fmt.Sprint(rapid.SampledFrom([]string{"w", "e"}).Draw(t, "owner"), rapid.IntRange(1, 2).Draw(t, "n"))
			namespace := rapid.SampledFrom([]string{"shop", "bank"}).Draw(t, "namespace")
			name := rapid.SampledFrom([]string{"a", "b", "c"}).Draw(t, "name")
			service := rapid.SampledFrom([]string{"checkout", "cart"}).Draw(t, "service")
			createdAtMinute := rapid.IntRange(0, 2).Draw(t, "age")
			c := newClaim(region, cluster+"/"+namespace+"/"+name, service, createdAtMinute)
			if !origins[c.PolicyOrigin] {
				origins[c.PolicyOrigin] = true
				claims = append(claims, c)
			}
		}
		// A region owns the clusters that begin with its initial. An export rule named bank refuses w2 in that namespace.
		law := permissiveLaw()
		law.Refuses = func(_, cluster string, s ServiceName) []string {
			if cluster == "w2" && s.Namespace == "bank" {
				return []string{"bank"}
			}
			return nil
		}
		want := JudgePolicies(claims, law)
		seed := rapid.Uint64().Draw(t, "seed")
		shuffled := slices.Clone(claims)
		r := rand.New(rand.NewPCG(seed, 0))
		r.Shuffle(len(shuffled), func(i, j int) { shuffled[i], shuffled[j] = shuffled[j], shuffled[i] })
		if got := JudgePolicies(shuffled, law); !reflect.DeepEqual(got, want) {
			t.Fatalf("shuffled: %v\nwant: %v", got, want)
		}
		inForce := map[ServiceName]int{}
		for _, s := range want {
			if s.Standing == StandsInForce {
				inForce[s.About()]++
			}
		}
		for name, n := range inForce {
			if n != 1 {
				t.Fatalf("%s: expected one policy in force, found %d", name, n)
			}
		}
	})
}

// effectivePolicy describes the policy that applies to shop/checkout.
type effectivePolicy struct {
	Name        string
	RegionOrder []string
	Origin      PolicyOrigin
}

func wantInForce(t *testing.T, c *Catalog, want effectivePolicy) {
	t.Helper()
	p, name := c.Conditions().Policy(checkout)
	got := effectivePolicy{Name: name, RegionOrder: p.RegionOrder, Origin: c.Conditions().PolicyOrigins.Get(name)}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Fatalf("policy of shop/checkout (-want +got):\n%s", diff)
	}
}

// The policy in force is, in turn: east's, which is the only one; west's, which is older; east's again, once an export rule refuses
// west; an operator's; and none, after the operator's and east's are deleted.
func TestClusterPolicyAppliesToWholeFederation(t *testing.T) {
	c, publishInEast := twoRegionCatalog(t)
	// The policies were created at the minutes 1 and 2. Each has its own region as RegionOrder, which shows the one in force.
	// The numbers in claimObject and ruleObject are generations.
	ofWest, ofEast := newClaim("west", "w1/shop/old", "checkout", 1), newClaim("east", "e1/shop/young", "checkout", 2)
	w := c.Watch()
	defer w.Close()
	w.Take()
	publishInEast(claimObject(ofEast, 1, claimExists))
	if !w.Take().Conditions {
		t.Error("the watch does not report that the conditions changed")
	}
	wantInForce(t, c, effectivePolicy{Name: "shop/checkout", RegionOrder: []string{"east"}, Origin: PolicyOrigin{"e1", "shop", "young"}})
	publishInEast(claimObject(ofWest, 1, claimExists)) // east forwards its adopted copy
	wantInForce(t, c, effectivePolicy{Name: "shop/checkout", RegionOrder: []string{"west"}, Origin: PolicyOrigin{"w1", "shop", "old"}})
	publishInEast(ruleObject("shop", 1, "east", []string{"shop/*"}, []string{"region:east"})) // only east may export shop/*
	wantInForce(t, c, effectivePolicy{Name: "shop/checkout", RegionOrder: []string{"east"}, Origin: PolicyOrigin{"e1", "shop", "young"}})
	want := []PolicyStanding{
		{PolicyClaim: ofEast, Standing: StandsInForce},
		{PolicyClaim: ofWest, Standing: StandsRefused, Rules: []string{"shop"}},
	}
	if diff := cmp.Diff(want, c.ClusterPolicies()); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
	operators, _ := json.Marshal(Policy{RegionOrder: []string{"operators"}})
	publishInEast(Record{
		Object: &Object{ObjectKey: ObjectKey{KindPolicy, "shop/checkout"}, Version: ObjectVersion{1, 1, "east"}, Spec: operators},
	})
	wantInForce(t, c, effectivePolicy{Name: "shop/checkout", RegionOrder: []string{"operators"}})
	deletion := &Object{ObjectKey: ObjectKey{KindPolicy, "shop/checkout"}, Version: ObjectVersion{2, 2, "east"}, Deleted: true}
	publishInEast(Record{Object: deletion}, claimObject(ofEast, 2, claimDeleted))
	wantInForce(t, c, effectivePolicy{})
}

// A cluster's policy stops applying when the region that wrote it no longer owns the cluster.
func TestClusterPolicyEndsWithClusterOwnership(t *testing.T) {
	c, publishInEast := twoRegionCatalog(t)
	// East writes generation 1 of a policy of its cluster e1, created at minute 2. newClaim sets RegionOrder to the writing region.
	publishInEast(claimObject(newClaim("east", "e1/shop/young", "checkout", 2), 1, claimExists))
	wantInForce(t, c, effectivePolicy{Name: "shop/checkout", RegionOrder: []string{"east"}, Origin: PolicyOrigin{"e1", "shop", "young"}})
	// The new registry no longer gives the cluster e1 to east.
	registry := []Record{{Region: &Region{Name: "west", Epoch: 1, Clusters: []string{"w1"}}}, {Region: &Region{Name: "east", Epoch: 1}}}
	if err := resetWest(c, 2, registry...); err != nil {
		t.Fatal(err)
	}
	wantInForce(t, c, effectivePolicy{})
	if s := c.ClusterPolicies(); len(s) != 1 || s[0].Standing != StandsForeign {
		t.Errorf("got statuses %v, want one policy with the status %q", s, StandsForeign)
	}
}

// An origin is CLUSTER/NAMESPACE/NAME. A valid one must be printed as it was written.
func TestParsePolicyOrigin(t *testing.T) {
	for text, wantValid := range map[string]bool{
		"us-1/shop/checkout":         true,
		"us-1.acme/shop/checkout.v2": true,
		"us-1/shop":                  false,
		"us-1/shop/a/b":              false,
		"":                           false,
		"us-1/Shop/a":                false,
		"us-1/shop/.a":               false,
		"-/shop/a":                   false,

		"us-1/shop/" + strings.Repeat("a", MaxOriginName+1): false,
	} {
		o, err := ParsePolicyOrigin(text)
		if (err == nil) != wantValid {
			t.Errorf("%q: got the error %v, want valid=%v", text, err, wantValid)
		}
		if wantValid && o.String() != text {
			t.Errorf("%q is printed as %q", text, o.String())
		}
	}
}

func FuzzReadClusterPolicy(f *testing.F) {
	f.Add("us-1/shop/checkout", []byte(`{"service":"checkout","createdAt":"2026-01-01T00:00:00Z","policy":{"regionOrder":["us-west"]}}`))
	f.Fuzz(func(t *testing.T, name string, spec []byte) {
		c, err := ReadClusterPolicy(&Object{ObjectKey: ObjectKey{KindClusterPolicy, name}, Spec: spec})
		if err == nil && (c.PolicyOrigin.String() != name || c.About().Validate() != nil) {
			t.Errorf("read %+v", c)
		}
	})
}
