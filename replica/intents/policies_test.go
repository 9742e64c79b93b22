package intents

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"pgregory.net/rapid"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/kube/api/v1alpha1"
	"github.com/federator/federator/test/support/must"
)

var t0 = time.Date(2026, 11, 25, 12, 0, 0, 0, time.UTC)

// testPolicy returns a ResolutionPolicy in namespace shop that was created at a given time.
func testPolicy(name, service string, created time.Time, order ...v1alpha1.Label) *v1alpha1.ResolutionPolicy {
	return &v1alpha1.ResolutionPolicy{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: "shop", Name: name, UID: types.UID(name), Generation: 1,
			CreationTimestamp: metav1.NewTime(created),
		},
		Spec: v1alpha1.ResolutionPolicySpec{Service: v1alpha1.Label(service), RegionOrder: order},
	}
}

// policyFixture holds cluster w1 of region west, and the federation. It executes plans at once.
type policyFixture struct {
	*testing.T
	in           Policies
	objects      map[string]*catalog.Object
	rules        catalog.PolicyLaw
	version      uint64
	statusWrites int
}

func newPolicyFixture(t *testing.T, objects ...*v1alpha1.ResolutionPolicy) *policyFixture {
	f := &policyFixture{T: t, objects: map[string]*catalog.Object{}}
	f.in = Policies{
		Cluster: "w1",
		Region:  "west",
		Objects: objects,
		Whole:   true,
		Stuck:   map[catalog.PolicyOrigin]string{},
		Now:     metav1.NewTime(t0.Add(time.Hour)),
	}
	f.rules = catalog.PolicyLaw{
		Owns:     func(region, cluster string) bool { return region[0] == cluster[0] }, // west owns w1, and east owns e1
		Refuses:  func(string, string, catalog.ServiceName) []string { return nil },
		Operator: func(catalog.ServiceName) bool { return false },
	}
	return f
}

// refresh updates the planner's view of the federation.
func (f *policyFixture) refresh() {
	f.in.Written = nil
	var claims []catalog.PolicyClaim
	for _, o := range f.objects {
		f.in.Written = append(f.in.Written, o)
		if c, err := catalog.ReadClusterPolicy(o); err == nil && !o.Deleted {
			claims = append(claims, c)
		}
	}
	f.in.Standings = catalog.JudgePolicies(claims, f.rules)
}

// put stores a policy in the federation on behalf of a region.
func (f *policyFixture) put(region string, put PolicyPut) {
	f.store(region, put.Origin, must.Get(json.Marshal(put.Policy)))
}

func (f *policyFixture) delete(region string, put PolicyPut) { f.store(region, put.Origin, nil) }

func (f *policyFixture) store(region string, origin catalog.PolicyOrigin, spec []byte) {
	f.version++
	o := &catalog.Object{
		ObjectKey: origin.Key(),
		Version:   catalog.ObjectVersion{Generation: f.version, HLC: int64(f.version), Region: region},
		Deleted:   spec == nil,
		Spec:      spec,
	}
	f.objects[o.Name] = o
}

// settle carries plans out until there is nothing left to do.
func (f *policyFixture) settle() PolicyPlan {
	f.Helper()
	for range 5 {
		f.refresh()
		plan := f.in.Plan()
		if len(plan.Puts)+len(plan.Deletes)+len(plan.Statuses) == 0 {
			return plan
		}
		for _, p := range plan.Puts {
			if have := f.objects[p.Origin.String()]; versionOf(have) != p.Seen {
				f.Errorf("%s: expected the write to follow %v, found %v", p.Origin, versionOf(have), p.Seen)
			}
			f.put("west", p)
		}
		for _, p := range plan.Deletes {
			f.delete("west", p)
		}
		for _, s := range plan.Statuses {
			f.statusWrites++
			at := slices.IndexFunc(f.in.Objects, func(o *v1alpha1.ResolutionPolicy) bool { return o.UID == s.UID })
			f.in.Objects[at] = s
		}
	}
	f.Fatal("expected nothing left to do after five rounds")
	return PolicyPlan{}
}

// conditionSummary holds the fields of a condition that tests compare.
type conditionSummary struct {
	Type     string
	Status   metav1.ConditionStatus
	Reason   string
	Outdated bool // the condition describes an earlier generation of the object
}

var readyInForce = conditionSummary{Type: "Ready", Status: "True", Reason: "InForce"}

func conditionsOf(o *v1alpha1.ResolutionPolicy) (out []conditionSummary) {
	for _, c := range o.Status.Conditions {
		out = append(out, conditionSummary{
			Type:     c.Type,
			Status:   c.Status,
			Reason:   c.Reason,
			Outdated: c.ObservedGeneration != o.Generation,
		})
	}
	return out
}

// The federation's copy of a policy, which in.Standings shows, follows the creation, an edit and the deletion of the object.
func TestPolicyIsWrittenToFederationAndReported(t *testing.T) {
	p := testPolicy("nearest", "checkout", t0.Add(time.Minute), "west", "east")
	f := newPolicyFixture(t, p)
	plan := f.settle()
	wantConditions := []conditionSummary{
		{Type: "Ready", Status: "True", Reason: "InForce"},
		{Type: "Conflict", Status: "False", Reason: "NoConflicts"},
		{Type: "Refused", Status: "False", Reason: "Allowed"},
	}
	if diff := cmp.Diff(wantConditions, conditionsOf(f.in.Objects[0])); diff != "" {
		t.Errorf("conditions (-want +got):\n%s", diff)
	}
	// plan.Standing counts the policies by the reason of their Ready condition.
	if f.statusWrites != 1 || plan.Standing["InForce"] != 1 {
		t.Errorf("expected one write of the status, found %d, and %v", f.statusWrites, plan.Standing)
	}
	if f.in.Standings[0].Policy.RegionOrder[1] != "east" {
		t.Errorf("expected east second in the stored order, found %+v", f.in.Standings[0])
	}

	// The user edits the policy.
	next := f.in.Objects[0].DeepCopy()
	next.Generation, next.Spec.RegionOrder = 2, v1alpha1.Labels{"east"}
	f.in.Objects[0] = next
	f.settle()
	if got := f.in.Standings[0].Policy.RegionOrder; len(got) != 1 || f.statusWrites != 2 {
		t.Errorf("expected the change to arrive with one write of the status, found %v and %d", got, f.statusWrites)
	}

	// The object disappears, at first from an incomplete list.
	f.in.Objects = nil
	f.in.Whole = false
	if plan := f.settle(); len(plan.Deletes) != 0 || len(f.in.Standings) != 1 {
		t.Error("expected the stored policy to stay while the list is incomplete")
	}
	f.in.Whole = true
	f.settle()
	if len(f.in.Standings) != 0 {
		t.Error("expected the stored policy to be deleted")
	}

	// The user creates the policy again.
	f.in.Objects = []*v1alpha1.ResolutionPolicy{testPolicy("nearest", "checkout", t0.Add(9*time.Minute))}
	f.settle()
	if len(f.in.Standings) != 1 || !f.in.Standings[0].CreatedAt.Equal(t0.Add(9*time.Minute)) {
		t.Errorf("expected one stored policy with the new creation time, found %v", f.in.Standings)
	}
}

// Each case keeps a policy of cluster w1 from taking effect. The conditions, and the message of Ready, must say why.
func TestPolicyConditions(t *testing.T) {
	olderPolicy := PolicyPut{
		Origin: catalog.PolicyOrigin{Cluster: "e1", Namespace: "shop", Name: "theirs"},
		Policy: catalog.ClusterPolicy{Service: "checkout", CreatedAt: t0},
	}
	for name, c := range map[string]struct {
		change  func(*policyFixture)
		want    []conditionSummary
		message string
	}{
		"another cluster has an older policy": {
			change: func(f *policyFixture) { f.put("east", olderPolicy) },
			want: []conditionSummary{
				{Type: "Ready", Status: "False", Reason: "OlderPolicy"},
				{Type: "Conflict", Status: "True", Reason: "OlderPolicy"},
				{Type: "Refused", Status: "False", Reason: "Allowed"},
			},
			message: "ResolutionPolicy shop/theirs of cluster e1 is older and takes precedence for shop/checkout",
		},
		"an operator has a policy": {
			change: func(f *policyFixture) {
				f.rules.Operator = func(s catalog.ServiceName) bool { return s.String() == "shop/checkout" }
			},
			want: []conditionSummary{
				{Type: "Ready", Status: "False", Reason: "OperatorPolicy"},
				{Type: "Conflict", Status: "True", Reason: "OperatorPolicy"},
				{Type: "Refused", Status: "False", Reason: "Allowed"},
			},
			message: "federator get resolutionpolicy shop/checkout",
		},
		"export rules refuse the service": {
			change: func(f *policyFixture) {
				f.rules.Refuses = func(string, string, catalog.ServiceName) []string { return []string{"payments", "default-deny"} }
			},
			want: []conditionSummary{
				{Type: "Ready", Status: "False", Reason: "ExportRules"},
				{Type: "Refused", Status: "True", Reason: "ExportRules"},
			},
			message: "no export rule of the federation lets cluster w1 export shop/checkout, " +
				"so the cluster cannot set its policy; rules that match the service: payments, default-deny",
		},
		"a cluster that the region does not have yet": {
			change:  func(f *policyFixture) { f.rules.Owns = func(string, string) bool { return false } },
			want:    []conditionSummary{{Type: "Ready", Status: "False", Reason: "ClusterNotJoined"}},
			message: "cluster w1 is not registered in region west",
		},
		"a region that cannot accept writes": {
			change: func(f *policyFixture) {
				f.in.Stuck[catalog.PolicyOrigin{Cluster: "w1", Namespace: "shop", Name: "mine"}] = "a majority of its voters has to run"
			},
			want:    []conditionSummary{{Type: "Ready", Status: "False", Reason: "Pending"}},
			message: "a majority of its voters has to run",
		},
		"a policy that is too large": {
			change: func(f *policyFixture) {
				for i := range 32 {
					o := v1alpha1.RegionOrderFrom{From: v1alpha1.Label(fmt.Sprintf("r%d", i))}
					for j := range 32 {
						o.Order = append(o.Order, v1alpha1.Label(fmt.Sprintf("%s%d", strings.Repeat("r", 60), j)))
					}
					f.in.Objects[0].Spec.RegionOrderFrom = append(f.in.Objects[0].Spec.RegionOrderFrom, o)
				}
			},
			want:    []conditionSummary{{Type: "Ready", Status: "False", Reason: "Invalid"}},
			message: "expected at most 32768 bytes of JSON",
		},
		"cluster, namespace and name are too long together": {
			change: func(f *policyFixture) {
				f.in.Cluster = "f" + strings.Repeat("1", 62) + "." + strings.Repeat("1", 63)
				f.in.Objects[0].Name, f.in.Objects[0].Namespace = strings.Repeat("p", 63), strings.Repeat("n", 63)
			},
			want:    []conditionSummary{{Type: "Ready", Status: "False", Reason: "Invalid"}},
			message: "of at most 253 bytes together",
		},
		"an invalid region name": {
			change:  func(f *policyFixture) { f.in.Objects[0].Spec.RegionOrder = v1alpha1.Labels{"west", "West"} },
			want:    []conditionSummary{{Type: "Ready", Status: "False", Reason: "Invalid"}},
			message: `regionOrder[1]: region "West": expected a DNS label`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newPolicyFixture(t, testPolicy("mine", "checkout", t0.Add(5*time.Minute), "west"))
			c.change(f)
			if len(f.in.Stuck) > 0 { // writes to the federation fail
				f.refresh()
				f.in.Objects = f.in.Plan().Statuses
			} else {
				f.settle()
			}
			o := f.in.Objects[0]
			if diff := cmp.Diff(c.want, conditionsOf(o)); diff != "" {
				t.Fatalf("conditions (-want +got):\n%s", diff)
			}
			if got := o.Status.Conditions[0].Message; !strings.Contains(got, c.message) {
				t.Errorf("expected a message with %q, found %q", c.message, got)
			}
		})
	}
}

// Only region west may store the policies of its cluster w1. A copy from east has no effect even if it is identical,
// so west must write the policy again.
func TestPolicyWrittenByAnotherRegionIsReplaced(t *testing.T) {
	p := testPolicy("mine", "checkout", t0.Add(5*time.Minute), "west")
	f := newPolicyFixture(t, p)
	f.settle()
	policy, err := translate(p)
	if err != nil {
		t.Fatal(err)
	}
	f.put("east", PolicyPut{Origin: f.in.origin(p), Policy: policy})
	f.settle()
	if got := conditionsOf(f.in.Objects[0]); len(got) == 0 || got[0] != readyInForce {
		t.Errorf("expected the policy to stay in force, found %+v", got)
	}
	if o := f.objects[f.in.origin(p).String()]; o.Version.Region != "west" {
		t.Errorf("expected the cluster's own region to have written last, found %s", o.Version.Region)
	}
}

func TestPolicyLimitKeepsTheOldest(t *testing.T) {
	var objects []*v1alpha1.ResolutionPolicy
	// Each policy is a minute older than the one before, so the first two exceed the limit.
	for i := range MaxPoliciesPerNamespace + 2 {
		objects = append(objects, testPolicy(fmt.Sprintf("p%03d", i), fmt.Sprintf("s%d", i), t0.Add(-time.Duration(i)*time.Minute)))
	}
	f := newPolicyFixture(t, objects...)
	plan := f.settle()
	tooMany := []conditionSummary{{Type: "Ready", Status: "False", Reason: "TooMany"}}
	// plan.Standing counts the policies by the reason of their Ready condition.
	if got := plan.Standing["TooMany"]; got != 2 {
		t.Errorf("policies beyond the limit: got %v, want 2", got)
	}
	newest, newestWithinLimit := f.in.Objects[0], f.in.Objects[2]
	if !slices.Equal(conditionsOf(newest), tooMany) {
		t.Errorf("expected TooMany for the newest policy, found %+v", conditionsOf(newest))
	}
	if slices.Equal(conditionsOf(newestWithinLimit), tooMany) {
		t.Error("a policy within the limit has the reason TooMany")
	}
}

func TestPolicyStatusKeepsForeignConditions(t *testing.T) {
	p := testPolicy("mine", "checkout", t0.Add(time.Minute))
	p.Status.Conditions = []metav1.Condition{{Type: "Reviewed", Status: "True", Reason: "ByHand"}}
	f := newPolicyFixture(t, p)
	f.settle()
	got := conditionsOf(f.in.Objects[0])
	for _, kind := range []string{"Reviewed", "Ready"} {
		if !slices.ContainsFunc(got, func(c conditionSummary) bool { return c.Type == kind && c.Status == "True" }) {
			t.Errorf("expected the condition %s to be true, found %+v", kind, got)
		}
	}
}

func TestTranslateCoversEveryField(t *testing.T) {
	p := testPolicy("all", "checkout", t0, "west", "east")
	p.Spec.RegionOrderFrom = []v1alpha1.RegionOrderFrom{{From: "asia", Order: v1alpha1.Labels{"east"}}}
	p.Spec.Weights = []v1alpha1.Weight{{Place: "west/a", Weight: 90}, {Place: "east", Weight: 0}}
	p.Spec.OverprovisioningPercent = 200
	p.Spec.PanicThresholdPercent = new(int32(0))
	p.Spec.FixedOrder = true
	p.Spec.FailoverRegions = v1alpha1.Labels{"west", "east"}
	p.Spec.Ramp = new(v1alpha1.Duration("30s"))
	p.Spec.Safety = &v1alpha1.Safety{MinRegions: 2, MinEndpointsPercent: 50, Gates: v1alpha1.Labels{"till"}}
	got, err := translate(p)
	if err != nil {
		t.Fatal(err)
	}
	want := catalog.ClusterPolicy{Service: "checkout", CreatedAt: t0, Policy: catalog.Policy{
		RegionOrder: []string{"west", "east"}, RegionOrderFrom: map[string][]string{"asia": {"east"}},
		Weights: map[string]uint32{"west/a": 90, "east": 0}, OverprovisioningPercent: 200, PanicThresholdPercent: new(uint32(0)),
		FixedOrder: true, FailoverRegions: []string{"west", "east"}, Ramp: new(catalog.Duration(30 * time.Second)),
		Safety: &catalog.Safety{MinRegions: 2, MinEndpointsPercent: 50, Gates: []string{"till"}},
	}}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}

func TestGroupsCapacityAndFailbackAreTranslated(t *testing.T) {
	p := testPolicy("all", "checkout", t0)
	p.Spec.RegionGroups = []v1alpha1.Labels{{"west", "east"}}
	p.Spec.SpreadWithin = new(v1alpha1.Duration("30ms"))
	p.Spec.Capacity = &v1alpha1.Capacity{
		RequestsPerEndpoint: 200,
		UnreportedDemand:    []v1alpha1.UnreportedDemand{{From: "west/a", RequestsPerSecond: 50}},
	}
	p.Spec.Failback = &v1alpha1.Failback{After: new(v1alpha1.Duration("10m"))}
	got, err := translate(p)
	if err != nil {
		t.Fatal(err)
	}
	want := catalog.Policy{
		RegionGroups: [][]string{{"west", "east"}},
		SpreadWithin: new(catalog.Duration(30 * time.Millisecond)),
		Capacity:     &catalog.Capacity{RequestsPerEndpoint: 200, UnreportedDemand: map[string]uint32{"west/a": 50}},
		Failback:     &catalog.Failback{After: new(catalog.Duration(10 * time.Minute))},
	}
	if diff := cmp.Diff(want, got.Policy); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}

// Policies compete for two services, often with equal creation times. Their statuses must not depend on the order of the list.
func TestPolicyPlanIsIndependentOfListOrder(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		var objects []*v1alpha1.ResolutionPolicy
		for i := range rapid.IntRange(1, 8).Draw(rt, "objects") {
			service := rapid.SampledFrom([]string{"a", "b"}).Draw(rt, "service")
			created := t0.Add(time.Duration(rapid.IntRange(0, 2).Draw(rt, "minutes")) * time.Minute)
			objects = append(objects, testPolicy(fmt.Sprintf("p%d", i), service, created))
		}
		outcome := func(seed uint64) string {
			f := newPolicyFixture(t)
			for _, o := range objects {
				f.in.Objects = append(f.in.Objects, o.DeepCopy())
			}
			r := rand.New(rand.NewPCG(seed, 0))
			r.Shuffle(len(f.in.Objects), func(i, j int) { f.in.Objects[i], f.in.Objects[j] = f.in.Objects[j], f.in.Objects[i] })
			f.settle()
			var lines []string
			for _, o := range f.in.Objects {
				lines = append(lines, fmt.Sprintf("%s %+v %s", o.Name, conditionsOf(o), o.Status.Conditions[0].Message))
			}
			slices.Sort(lines)
			return strings.Join(lines, "\n")
		}
		a, b := outcome(rapid.Uint64().Draw(rt, "a")), outcome(rapid.Uint64().Draw(rt, "b"))
		if a != b {
			rt.Fatalf("one order:\n%s\nanother:\n%s", a, b)
		}
	})
}

// A user adds a field of a newer CRD, "residency". The edit is rejected, and the earlier version stays in effect.
func TestResolutionPolicyWithAnUnknownFieldKeepsItsStoredVersion(t *testing.T) {
	f := newPolicyFixture(t, testPolicy("nearest", "checkout", t0.Add(time.Minute), "west", "east"))
	f.settle() // reconciles until nothing changes
	if err := json.Unmarshal([]byte(`{"regionOrder": ["south"], "residency": "eu"}`), &f.in.Objects[0].Spec); err != nil {
		t.Fatal(err)
	}
	f.settle()
	ready := f.in.Objects[0].Status.Conditions[0]
	if ready.Status != metav1.ConditionFalse || !strings.Contains(ready.Message, `"residency"`) {
		t.Errorf("the condition is %+v, want one that is false and names the field", ready)
	}
	// Standings has the federation's stored policies.
	if len(f.in.Standings) != 1 || !slices.Equal(f.in.Standings[0].Policy.RegionOrder, []string{"west", "east"}) {
		t.Errorf("the federation has %+v, want the earlier version", f.in.Standings)
	}
}
