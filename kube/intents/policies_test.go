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

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/kube/api/v1alpha1"
)

var t0 = time.Date(2026, 11, 25, 12, 0, 0, 0, time.UTC)

// testPolicy returns a ResolutionPolicy in namespace shop that was created some minutes after t0.
func testPolicy(name, service string, minutes int, order ...v1alpha1.Label) *v1alpha1.ResolutionPolicy {
	return &v1alpha1.ResolutionPolicy{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: "shop", Name: name, UID: types.UID(name), Generation: 1,
			CreationTimestamp: metav1.NewTime(t0.Add(time.Duration(minutes) * time.Minute)),
		},
		Spec: v1alpha1.ResolutionPolicySpec{Service: v1alpha1.Label(service), RegionOrder: order},
	}
}

// world holds cluster w1 of region west, and the federation. It executes plans at once.
type world struct {
	*testing.T
	in       Policies
	objects  map[string]*catalog.Object
	rules    catalog.PolicyLaw
	version  uint64
	statuses int
}

func newWorld(t *testing.T, objects ...*v1alpha1.ResolutionPolicy) *world {
	w := &world{T: t, objects: map[string]*catalog.Object{}}
	w.in = Policies{
		Cluster: "w1",
		Region:  "west",
		Objects: objects,
		Whole:   true,
		Stuck:   map[catalog.PolicyOrigin]string{},
		Now:     metav1.NewTime(t0.Add(time.Hour)),
	}
	w.rules = catalog.PolicyLaw{
		Owns:     func(region, cluster string) bool { return region[0] == cluster[0] }, // west owns w1, and east owns e1
		Refuses:  func(string, string, catalog.ServiceName) []string { return nil },
		Operator: func(catalog.ServiceName) bool { return false },
	}
	return w
}

// refresh refreshes the planner's view of the federation.
func (w *world) refresh() {
	w.in.Written = nil
	var claims []catalog.PolicyClaim
	for _, o := range w.objects {
		w.in.Written = append(w.in.Written, o)
		if c, err := catalog.ReadClusterPolicy(o); err == nil && !o.Deleted {
			claims = append(claims, c)
		}
	}
	w.in.Standings = catalog.JudgePolicies(claims, w.rules)
}

// write writes an object of the federation.
func (w *world) write(region string, put PolicyPut, deleted bool) {
	w.version++
	o := &catalog.Object{
		ObjectKey: put.Origin.Key(),
		Version:   catalog.ObjectVersion{Generation: w.version, HLC: int64(w.version), Region: region},
		Deleted:   deleted,
	}
	if !deleted {
		o.Spec, _ = json.Marshal(put.Policy)
	}
	w.objects[o.Name] = o
}

// settle carries plans out until there is nothing left to do.
func (w *world) settle() PolicyPlan {
	w.Helper()
	for range 5 {
		w.refresh()
		plan := w.in.Plan()
		if len(plan.Puts)+len(plan.Deletes)+len(plan.Statuses) == 0 {
			return plan
		}
		for _, p := range plan.Puts {
			if have := w.objects[p.Origin.String()]; versionOf(have) != p.Seen {
				w.Errorf("%s: expected the write to follow %v, found %v", p.Origin, versionOf(have), p.Seen)
			}
			w.write("west", p, false)
		}
		for _, p := range plan.Deletes {
			w.write("west", p, true)
		}
		for _, s := range plan.Statuses {
			w.statuses++
			at := slices.IndexFunc(w.in.Objects, func(o *v1alpha1.ResolutionPolicy) bool { return o.UID == s.UID })
			w.in.Objects[at] = s
		}
	}
	w.Fatal("expected nothing left to do after five rounds")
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
		out = append(out, conditionSummary{Type: c.Type, Status: c.Status, Reason: c.Reason, Outdated: c.ObservedGeneration != o.Generation})
	}
	return out
}

func TestPolicyIsWrittenToFederationAndReported(t *testing.T) {
	p := testPolicy("nearest", "checkout", 1, "west", "east")
	w := newWorld(t, p)
	plan := w.settle()
	wantConditions := []conditionSummary{
		{Type: "Ready", Status: "True", Reason: "InForce"},
		{Type: "Conflict", Status: "False", Reason: "NoConflicts"},
		{Type: "Refused", Status: "False", Reason: "Allowed"},
	}
	if diff := cmp.Diff(wantConditions, conditionsOf(w.in.Objects[0])); diff != "" {
		t.Errorf("conditions (-want +got):\n%s", diff)
	}
	if w.statuses != 1 || plan.Standing["InForce"] != 1 {
		t.Errorf("expected one write of the status, found %d, and %v", w.statuses, plan.Standing)
	}
	if w.in.Standings[0].Policy.RegionOrder[1] != "east" {
		t.Errorf("expected east second in the stored order, found %+v", w.in.Standings[0])
	}
	next := w.in.Objects[0].DeepCopy()
	next.Generation, next.Spec.RegionOrder = 2, v1alpha1.Labels{"east"}
	w.in.Objects[0] = next
	w.settle()
	if got := w.in.Standings[0].Policy.RegionOrder; len(got) != 1 || w.statuses != 2 {
		t.Errorf("expected the change to arrive with one write of the status, found %v and %d", got, w.statuses)
	}
	w.in.Objects = nil
	w.in.Whole = false
	if plan := w.settle(); len(plan.Deletes) != 0 || len(w.in.Standings) != 1 {
		t.Error("expected it to stay while the API server is not read in full")
	}
	w.in.Whole = true
	w.settle()
	if len(w.in.Standings) != 0 {
		t.Error("expected it to go with the object")
	}
	w.in.Objects = []*v1alpha1.ResolutionPolicy{testPolicy("nearest", "checkout", 9)}
	w.settle()
	if len(w.in.Standings) != 1 || !w.in.Standings[0].CreatedAt.Equal(t0.Add(9*time.Minute)) {
		t.Errorf("expected it to come back younger, found %v", w.in.Standings)
	}
}

func TestPolicyConditions(t *testing.T) {
	elsewhere := PolicyPut{
		Origin: catalog.PolicyOrigin{Cluster: "e1", Namespace: "shop", Name: "theirs"},
		Policy: catalog.ClusterPolicy{Service: "checkout", CreatedAt: t0},
	}
	for name, c := range map[string]struct {
		change  func(*world)
		want    []conditionSummary
		message string
	}{
		"an older one of another cluster": {
			change: func(w *world) { w.write("east", elsewhere, false) },
			want: []conditionSummary{
				{Type: "Ready", Status: "False", Reason: "OlderPolicy"},
				{Type: "Conflict", Status: "True", Reason: "OlderPolicy"},
				{Type: "Refused", Status: "False", Reason: "Allowed"},
			},
			message: "ResolutionPolicy shop/theirs of cluster e1 is older and takes precedence for shop/checkout",
		},
		"an operator's": {
			change: func(w *world) {
				w.rules.Operator = func(s catalog.ServiceName) bool { return s.String() == "shop/checkout" }
			},
			want: []conditionSummary{
				{Type: "Ready", Status: "False", Reason: "OperatorPolicy"},
				{Type: "Conflict", Status: "True", Reason: "OperatorPolicy"},
				{Type: "Refused", Status: "False", Reason: "Allowed"},
			},
			message: "federator get resolutionpolicy shop/checkout",
		},
		"an export rule": {
			change: func(w *world) {
				w.rules.Refuses = func(string, string, catalog.ServiceName) []string { return []string{"payments", "default-deny"} }
			},
			want: []conditionSummary{
				{Type: "Ready", Status: "False", Reason: "ExportRules"},
				{Type: "Refused", Status: "True", Reason: "ExportRules"},
			},
			message: "no export rule of the federation lets cluster w1 export shop/checkout, so the cluster cannot set its policy; rules that match the service: payments, default-deny",
		},
		"a cluster that the region does not have yet": {
			change:  func(w *world) { w.rules.Owns = func(string, string) bool { return false } },
			want:    []conditionSummary{{Type: "Ready", Status: "False", Reason: "ClusterNotJoined"}},
			message: "cluster w1 is not registered in region west",
		},
		"a region that cannot accept writes": {
			change: func(w *world) {
				w.in.Stuck[catalog.PolicyOrigin{Cluster: "w1", Namespace: "shop", Name: "mine"}] = "a majority of its voters has to run"
			},
			want:    []conditionSummary{{Type: "Ready", Status: "False", Reason: "Pending"}},
			message: "a majority of its voters has to run",
		},
		"a policy that is too large": {
			change: func(w *world) {
				for i := range 32 {
					o := v1alpha1.RegionOrderFrom{From: v1alpha1.Label(fmt.Sprintf("r%d", i))}
					for j := range 32 {
						o.Order = append(o.Order, v1alpha1.Label(fmt.Sprintf("%s%d", strings.Repeat("r", 60), j)))
					}
					w.in.Objects[0].Spec.RegionOrderFrom = append(w.in.Objects[0].Spec.RegionOrderFrom, o)
				}
			},
			want:    []conditionSummary{{Type: "Ready", Status: "False", Reason: "Invalid"}},
			message: "expected at most 32768 bytes of JSON",
		},
		"a name that is too long together": {
			change: func(w *world) {
				w.in.Cluster = "w" + strings.Repeat("1", 62) + "." + strings.Repeat("1", 63)
				w.in.Objects[0].Name, w.in.Objects[0].Namespace = strings.Repeat("p", 63), strings.Repeat("n", 63)
			},
			want:    []conditionSummary{{Type: "Ready", Status: "False", Reason: "Invalid"}},
			message: "of at most 253 bytes together",
		},
		"an invalid region name": {
			change:  func(w *world) { w.in.Objects[0].Spec.RegionOrder = v1alpha1.Labels{"west", "West"} },
			want:    []conditionSummary{{Type: "Ready", Status: "False", Reason: "Invalid"}},
			message: `regionOrder[1]: region "West": expected a DNS label`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, testPolicy("mine", "checkout", 5, "west"))
			c.change(w)
			if len(w.in.Stuck) > 0 { // writes to the federation fail
				w.refresh()
				w.in.Objects = w.in.Plan().Statuses
			} else {
				w.settle()
			}
			o := w.in.Objects[0]
			if diff := cmp.Diff(c.want, conditionsOf(o)); diff != "" {
				t.Fatalf("conditions (-want +got):\n%s", diff)
			}
			if got := o.Status.Conditions[0].Message; !strings.Contains(got, c.message) {
				t.Errorf("expected a message with %q, found %q", c.message, got)
			}
		})
	}
}

func TestPolicyWrittenByAnotherRegionIsReplaced(t *testing.T) {
	p := testPolicy("mine", "checkout", 5, "west")
	w := newWorld(t, p)
	w.settle()
	policy, err := translate(p)
	if err != nil {
		t.Fatal(err)
	}
	w.write("east", PolicyPut{Origin: w.in.origin(p), Policy: policy}, false)
	w.settle()
	if got := conditionsOf(w.in.Objects[0]); len(got) == 0 || got[0] != readyInForce {
		t.Errorf("expected the policy to stay in force, found %+v", got)
	}
	if o := w.objects[w.in.origin(p).String()]; o.Version.Region != "west" {
		t.Errorf("expected the cluster's own region to have written last, found %s", o.Version.Region)
	}
}

func TestPolicyLimitKeepsTheOldest(t *testing.T) {
	var objects []*v1alpha1.ResolutionPolicy
	// Each policy is a minute older than the one before, so the first two exceed the limit.
	for i := range MaxPoliciesPerNamespace + 2 {
		objects = append(objects, testPolicy(fmt.Sprintf("p%03d", i), fmt.Sprintf("s%d", i), -i))
	}
	w := newWorld(t, objects...)
	plan := w.settle()
	tooMany := []conditionSummary{{Type: "Ready", Status: "False", Reason: "TooMany"}}
	if plan.Standing["TooMany"] != 2 || !slices.Equal(conditionsOf(w.in.Objects[0]), tooMany) ||
		slices.Equal(conditionsOf(w.in.Objects[2]), tooMany) {
		t.Errorf("expected TooMany for the two newest only, found %v; the newest has the conditions %+v", plan.Standing, conditionsOf(w.in.Objects[0]))
	}
}

func TestPolicyStatusKeepsForeignConditions(t *testing.T) {
	p := testPolicy("mine", "checkout", 1)
	p.Status.Conditions = []metav1.Condition{{Type: "Reviewed", Status: "True", Reason: "ByHand"}}
	w := newWorld(t, p)
	w.settle()
	got := conditionsOf(w.in.Objects[0])
	for _, kind := range []string{"Reviewed", "Ready"} {
		if !slices.ContainsFunc(got, func(c conditionSummary) bool { return c.Type == kind && c.Status == "True" }) {
			t.Errorf("expected the condition %s to be true, found %+v", kind, got)
		}
	}
}

func TestTranslateCoversEveryField(t *testing.T) {
	p := testPolicy("all", "checkout", 0, "west", "east")
	p.Spec.RegionOrderFrom = []v1alpha1.RegionOrderFrom{{From: "asia", Order: v1alpha1.Labels{"east"}}}
	p.Spec.Weights = []v1alpha1.Weight{{Place: "west/a", Weight: 90}, {Place: "east", Weight: 0}}
	p.Spec.OverprovisioningPercent, p.Spec.PanicThresholdPercent = 200, new(int32(0))
	p.Spec.FixedOrder = true
	p.Spec.FailoverRegions, p.Spec.Ramp = v1alpha1.Labels{"west", "east"}, new(v1alpha1.Duration("30s"))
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
	p := testPolicy("all", "checkout", 0)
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

func TestPolicyPlanIsIndependentOfListOrder(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		var objects []*v1alpha1.ResolutionPolicy
		for i := range rapid.IntRange(1, 8).Draw(rt, "objects") {
			objects = append(objects, testPolicy(fmt.Sprintf("p%d", i), rapid.SampledFrom([]string{"a", "b"}).Draw(rt, "service"), rapid.IntRange(0, 2).Draw(rt, "age")))
		}
		outcome := func(seed uint64) string {
			w := newWorld(t)
			for _, o := range objects {
				w.in.Objects = append(w.in.Objects, o.DeepCopy())
			}
			r := rand.New(rand.NewPCG(seed, 0))
			r.Shuffle(len(w.in.Objects), func(i, j int) { w.in.Objects[i], w.in.Objects[j] = w.in.Objects[j], w.in.Objects[i] })
			w.settle()
			var lines []string
			for _, o := range w.in.Objects {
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

func TestResolutionPolicyWithAnUnknownFieldKeepsItsStoredVersion(t *testing.T) {
	w := newWorld(t, testPolicy("nearest", "checkout", 1, "west", "east"))
	w.settle()
	if err := json.Unmarshal([]byte(`{"regionOrder": ["south"], "residency": "eu"}`), &w.in.Objects[0].Spec); err != nil {
		t.Fatal(err)
	}
	w.settle()
	ready := w.in.Objects[0].Status.Conditions[0]
	if ready.Status != metav1.ConditionFalse || !strings.Contains(ready.Message, `"residency"`) {
		t.Errorf("the condition is %+v, want one that is false and names the field", ready)
	}
	if len(w.in.Standings) != 1 || !slices.Equal(w.in.Standings[0].Policy.RegionOrder, []string{"west", "east"}) {
		t.Errorf("the federation has %+v, want the earlier version", w.in.Standings)
	}
}
