package objectsync

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/test/support/must"
)

const (
	resolutionPolicy = "ResolutionPolicy"
	westThenEast     = "{service: checkout, regionOrder: [west, east]}"
)

var myPolicy = catalog.PolicyOrigin{Cluster: cluster, Namespace: "shop", Name: "mine"}

// store writes an object to the federation behind the Syncer's back, or deletes it if value is nil.
func (h *harness) store(key catalog.ObjectKey, value any) {
	h.mu.Lock()
	defer h.mu.Unlock()
	var spec []byte
	if value != nil {
		spec = must.Get(json.Marshal(value))
	}
	h.putObject("", key, spec)
}

// expectRegionOrder checks the order that is in effect for shop/checkout.
func (h *harness) expectRegionOrder(want ...string) {
	h.Helper()
	if got := h.catalog.Conditions().Policies.Get("shop/checkout").RegionOrder; !slices.Equal(got, want) {
		h.Fatalf("the order of regions is %q, want %q", got, want)
	}
}

// expectPolicyCounts checks the metric that counts ResolutionPolicies by reason.
func (h *harness) expectPolicyCounts(want map[string]float64) {
	h.Helper()
	got := map[string]float64{}
	for _, family := range must.Get(h.metrics.Gather()) {
		for _, m := range family.GetMetric() {
			if family.GetName() == "federator_kube_resolution_policies" {
				got[m.GetLabel()[0].GetValue()] = m.GetGauge().GetValue()
			}
		}
	}
	if !maps.Equal(got, want) {
		h.Errorf("got the counts %v, want %v", got, want)
	}
}

// An upgrade must not take a service's only region away.
func TestResolutionPolicyOfAnEarlierReleaseInheritsOnlyAfterAnEdit(t *testing.T) {
	scenario(t, conditions{}, func(h *harness) {
		allowed := func() []string { return h.catalog.Conditions().Policies.Get("shop/checkout").FailoverRegions }
		h.store(catalog.ObjectKey{Kind: catalog.KindPolicy, Name: catalog.DefaultPolicy}, catalog.Policy{FailoverRegions: []string{"east"}})
		h.apply(resolutionPolicy, "shop/mine", westThenEast)
		h.settle()
		if len(allowed()) != 1 {
			h.Fatalf("a new policy allows %q, want the default policy's region", allowed())
		}

		earlier := must.Get(catalog.ReadClusterPolicy(h.catalog.Object(myPolicy.Key()))).ClusterPolicy
		earlier.Policy.Inherit = nil
		h.store(myPolicy.Key(), earlier)
		h.settle()
		if len(allowed()) != 0 {
			h.Fatalf("the earlier release's policy allows only %q", allowed())
		}

		h.apply(resolutionPolicy, "shop/mine", "{service: checkout, regionOrder: [west, east], inherit: true}")
		h.settle()
		if len(allowed()) != 1 {
			h.Fatalf("the edited policy allows %q, want the default policy's region", allowed())
		}
	})
}

func TestResolutionPolicyFollowsItsObject(t *testing.T) {
	scenario(t, conditions{}, func(h *harness) {
		h.apply(resolutionPolicy, "shop/mine", westThenEast)
		h.settle()
		h.expectEvents("put policy shop/mine")
		h.expectRegionOrder("west", "east")
		h.expectStatus(resolutionPolicy, "shop/mine", "1 Ready=True InForce", "1 Conflict=False NoConflicts", "1 Refused=False Allowed")
		h.expectPolicyCounts(map[string]float64{"InForce": 1})

		h.apply(resolutionPolicy, "shop/mine", "{service: checkout, regionOrder: [east]}")
		h.settle()
		h.expectEvents("put policy shop/mine")
		h.expectRegionOrder("east")
		h.expectStatus(resolutionPolicy, "shop/mine", "2 Ready=True InForce")
		h.mu.Lock()
		if h.statusWrites != 2 {
			h.Errorf("got %d writes of the status, want one for each generation", h.statusWrites)
		}
		h.mu.Unlock()

		h.inject(conditions{outage: errors.New("the API server is down")})
		h.remove(resolutionPolicy, "shop/mine")
		h.settle()
		h.expectRegionOrder("east")
		h.inject(conditions{})
		h.settle()
		h.expectRegionOrder()
	})
}

// Each case keeps a policy from taking effect. The conditions must say why.
func TestResolutionPolicyConditions(t *testing.T) {
	var orders []string
	for i := range 32 {
		var regions []string
		for j := range 32 {
			regions = append(regions, fmt.Sprintf("%s%d", strings.Repeat("r", 60), j))
		}
		orders = append(orders, fmt.Sprintf("{from: r%d, order: [%s]}", i, strings.Join(regions, ",")))
	}
	for name, c := range map[string]struct {
		before     func(*harness)
		name, spec string
		want       []string
	}{
		"an older policy": {
			before: func(h *harness) {
				h.apply(resolutionPolicy, "shop/theirs", "{service: checkout}")
				h.settle()
			},
			want: []string{
				"Ready=False OlderPolicy: ResolutionPolicy shop/theirs of cluster west-1 is older or was edited later, " +
					"and takes precedence for shop/checkout",
				"Conflict=True OlderPolicy", "Refused=False Allowed",
			},
		},
		"an operator's policy": {
			before: func(h *harness) {
				h.store(catalog.ObjectKey{Kind: catalog.KindPolicy, Name: "shop/checkout"}, catalog.Policy{})
			},
			want: []string{"Ready=False OperatorPolicy", "Conflict=True OperatorPolicy", "federator get resolutionpolicy shop/checkout"},
		},
		"export rules": {
			before: func(h *harness) { h.store(paymentsRule, refuseShop) },
			want: []string{
				"Ready=False ExportRules", "Refused=True ExportRules", "lets cluster west-1 export shop/checkout",
				"rules that match the service: payments",
			},
		},
		"a cluster that the region does not have yet": {
			before: func(h *harness) {
				h.mu.Lock()
				defer h.mu.Unlock()
				h.commit("", catalog.Delta{Upserts: []catalog.Record{{Region: &catalog.Region{Name: region, Epoch: 1}}}})
			},
			want: []string{"Ready=False ClusterNotJoined: cluster west-1 is not registered in region west"},
		},
		"a region that cannot accept writes": {
			before: func(h *harness) { h.inject(conditions{raftDown: errors.New("no majority")}) },
			want:   []string{"Ready=False Pending", "no majority"},
		},
		"too large": {
			spec: "{service: checkout, regionOrderFrom: [" + strings.Join(orders, ",") + "]}",
			want: []string{"Ready=False Invalid: expected at most 32768 bytes of JSON"},
		},
		"too long a name": {
			name: "shop/" + strings.Repeat("p", 250),
			want: []string{"Ready=False Invalid", "of at most 253 bytes together"},
		},
		"an invalid region": {
			spec: "{service: checkout, regionOrder: [west, West]}",
			want: []string{`Ready=False Invalid: regionOrder[1]: region "West": expected a DNS label`},
		},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, conditions{}, func(h *harness) {
				if c.before != nil {
					c.before(h)
				}
				name := cmp.Or(c.name, "shop/mine")
				h.apply(resolutionPolicy, name, cmp.Or(c.spec, westThenEast))
				h.settle()
				h.expectStatus(resolutionPolicy, name, c.want...)
				h.expectRegionOrder()
			})
		})
	}
}

var (
	paymentsRule = catalog.ObjectKey{Kind: catalog.KindExportRule, Name: "payments"}
	refuseShop   = catalog.ExportRule{Services: []string{"shop/*"}, Clusters: []string{"east-1"}}
)

// The stored version may keep traffic out of a region, so a mistake must not lift it.
func TestResolutionPolicySurvivesAnInvalidEdit(t *testing.T) {
	for spec, problem := range map[string]string{
		"{service: checkout, regionOrder: [south], residency: eu}": `"residency"`,
		"{service: checkout, regionOrder: [South]}":                "expected a DNS label",
	} {
		scenario(t, conditions{}, func(h *harness) {
			h.apply(resolutionPolicy, "shop/mine", westThenEast)
			h.settle()
			h.apply(resolutionPolicy, "shop/mine", spec)
			h.settle()
			h.expectStatus(resolutionPolicy, "shop/mine", "2 Ready=False Invalid: the previous version stays in effect", problem)
			h.expectRegionOrder("west", "east")
		})
	}
}

// Only the cluster's own region may store its policies. A copy from another region has no effect even if it is identical.
func TestResolutionPolicyWrittenByAnotherRegionIsReplaced(t *testing.T) {
	scenario(t, conditions{}, func(h *harness) {
		h.apply(resolutionPolicy, "shop/mine", westThenEast)
		h.settle()
		copied := *h.catalog.Object(myPolicy.Key())
		copied.Version.Region = "east"
		copied.Version.HLC++
		h.mu.Lock()
		h.commit("", catalog.Delta{Upserts: []catalog.Record{{Object: &copied}}})
		h.mu.Unlock()
		h.settle()
		if got := h.catalog.Object(myPolicy.Key()).Version.Region; got != region {
			h.Errorf("the last writer is %s, want %s", got, region)
		}
		h.expectRegionOrder("west", "east")
	})
}

func TestResolutionPolicyLimitKeepsTheOldest(t *testing.T) {
	scenario(t, conditions{}, func(h *harness) {
		for i := range maxPerNamespace + 1 {
			h.apply(resolutionPolicy, fmt.Sprintf("shop/p%03d", i), fmt.Sprintf("{service: s%d}", i))
			h.pass(time.Millisecond) // the fake's watch has a small buffer
		}
		h.pass(2 * time.Minute)
		h.expectPolicyCounts(map[string]float64{"InForce": maxPerNamespace, "TooMany": 1})
		h.expectStatus(resolutionPolicy, fmt.Sprintf("shop/p%03d", maxPerNamespace), "Ready=False TooMany")
	})
}

func TestResolutionPolicyStatusKeepsForeignConditions(t *testing.T) {
	scenario(t, conditions{notLeading: true}, func(h *harness) {
		h.apply(resolutionPolicy, "shop/mine", westThenEast)
		object := h.get(resolutionPolicy, "shop/mine")
		object.Object["status"] = map[string]any{"conditions": []any{map[string]any{"type": "Reviewed", "status": "True"}}}
		must.OK(h, h.Tracker().Update(resourceOf(resolutionPolicy), h.stamp(object), "shop"))
		h.inject(conditions{})
		h.settle()
		h.expectStatus(resolutionPolicy, "shop/mine", "Reviewed=True", "Ready=True")
	})
}

func TestOnlyTheWriterStoresAndCountsResolutionPolicies(t *testing.T) {
	scenario(t, conditions{notLeading: true}, func(h *harness) {
		h.apply(resolutionPolicy, "shop/mine", westThenEast)
		h.settle()
		h.expectEvents()
		h.expectStatus(resolutionPolicy, "shop/mine")
		h.expectPolicyCounts(nil)
	})
}

// Each change of the condition Ready causes one Event, once the status is written. The steps build on each other.
func TestResolutionPolicyEvents(t *testing.T) {
	const inForce = "Normal InForce: the policy is in effect for shop/checkout in every region"
	operators := catalog.ObjectKey{Kind: catalog.KindPolicy, Name: "shop/checkout"}
	scenario(t, conditions{statusesForbidden: true}, func(h *harness) {
		for _, step := range []struct {
			what   string
			change func()
			want   string // the beginning of the only Event
		}{
			{"the status cannot be written", func() { h.apply(resolutionPolicy, "shop/mine", westThenEast) }, ""},
			{"the status is written", func() { h.inject(conditions{}) }, inForce},
			{"nothing changes", func() {}, ""},
			{"an operator overrides it", func() { h.store(operators, catalog.Policy{}) }, "Warning Conflict: an operator's policy"},
			{"an export rule refuses it", func() { h.store(paymentsRule, refuseShop) }, "Warning ExportRules: no export rule"},
			{"the operator's policy goes", func() { h.store(operators, nil) }, ""},
			{"the rule goes", func() { h.store(paymentsRule, nil) }, inForce},
			{"it becomes invalid", func() { h.apply(resolutionPolicy, "shop/mine", "{service: checkout, regionOrder: [A]}") }, "Warning Invalid"},
		} {
			step.change()
			h.pass(time.Minute)
			got := h.takeKubernetesEvents(resolutionPolicy, "shop/mine")
			if len(got) != min(len(step.want), 1) || !strings.HasPrefix(strings.Join(got, ""), step.want) {
				h.Errorf("%s: got the Events %q, want %q", step.what, got, step.want)
			}
		}
	})
}
