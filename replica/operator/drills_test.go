package operator

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/drill"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/kinds"
	"github.com/federator/federator/peering/rpc"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/requests"
)

// newDrillFixture returns a fixture whose region supports drills. Both that region and eu-central serve shop/checkout.
func newDrillFixture(t *testing.T) *fixture {
	t.Helper()
	f := newFixture(t)
	self := replicaOf("us-west", "a", "west-1")
	self.MaxProtocol = state.Protocol
	f.commit(&state.UpdateReplica{Replica: self})
	f.commit(&state.RaiseProtocol{Protocol: state.Protocol})
	f.apply(checkoutDocument)
	return f
}

func evacuating(region string) catalog.Drill {
	return catalog.Drill{
		Kind: catalog.DrillEvacuate, Scope: catalog.Scope{Region: region}, Objective: catalog.Duration(5 * time.Second), Reason: "practice",
		Shape: catalog.Shape{
			Ramp:   catalog.Duration(time.Second),
			Hold:   catalog.Duration(time.Minute),
			Return: catalog.Duration(time.Second),
		},
	}
}

func (f *fixture) spec(d catalog.Drill) []byte {
	f.t.Helper()
	b, err := json.Marshal(d)
	must.OK(f.t, err)
	return b
}

func (f *fixture) startDrill(d catalog.Drill) (*pb.DrillInfo, error) {
	return f.server.StartDrill(f.localContext(), &pb.StartDrillRequest{Spec: f.spec(d)})
}

// asOperator is the context of a call with an operator's certificate.
func (f *fixture) asOperator(name string) context.Context {
	id := identity.OperatorID(domain, name)
	return peer.NewContext(f.t.Context(), &peer.Peer{AuthInfo: rpc.Peer{ID: id}})
}

func (f *fixture) auditTrail() string {
	f.t.Helper()
	r, err := f.server.ListAudit(f.localContext(), &pb.ListAuditRequest{})
	must.OK(f.t, err)
	var lines []string
	for _, e := range r.GetEntries() {
		lines = append(lines, e.GetActor()+" "+e.GetAction()+" "+e.GetSubject()+" "+e.GetDetail())
	}
	return strings.Join(lines, "\n")
}

func TestDrillLifecycle(t *testing.T) {
	f := newDrillFixture(t)

	// Plan the evacuation of us-west. shop/checkout also runs in eu-central, so that is safe.
	planned, err := f.server.PlanDrill(f.localContext(), &pb.PlanDrillRequest{Spec: f.spec(evacuating("us-west"))})
	must.OK(f.t, err)
	var plan drill.Plan
	must.OK(f.t, json.Unmarshal(planned.GetPlan(), &plan))
	// Concerned counts the services that the drill affects.
	if plan.Concerned != 1 || len(planned.GetUnsafe()) > 0 || plan.Load[0].After != 0 {
		t.Errorf("expected a safe plan that moves all load of one service, found %s", planned.GetPlan())
	}

	// Start the drill. It stays pending, because eu-central never votes in this fixture.
	d, err := f.startDrill(evacuating("us-west"))
	must.OK(f.t, err)
	// The default ID begins with the region and the year. The actor is user 0 on the socket of replica a.
	if !strings.HasPrefix(d.GetId(), "us-west-20") || d.GetActor() != "uid:0@a" {
		t.Errorf("expected the default ID and the local user, found %v", d)
	}
	if d.GetState() != "pending" || d.GetForced() || d.GetRegion() != "us-west" {
		t.Errorf("expected a pending, unforced drill of us-west, found %v", d)
	}
	votes := map[string]string{}
	for _, b := range d.GetBallots() {
		votes[b.GetRegion()] = b.GetVote()
	}
	if votes["us-west"] != "granted" || votes["eu-central"] != "silent" {
		t.Errorf("expected a vote from us-west and none from eu-central, found %v", votes)
	}

	// A drill of the only other region is now unsafe.
	_, err = f.startDrill(evacuating("eu-central"))
	expectRefusal(t, err, codes.FailedPrecondition, "UNSAFE")

	// The hold of one minute can be extended, but not beyond a day.
	longer, err := f.server.ExtendDrill(f.localContext(), &pb.ExtendDrillRequest{By: durationpb.New(time.Minute)})
	must.OK(f.t, err)
	if longer.GetHold().AsDuration() != 2*time.Minute {
		t.Errorf("expected the hold to be extended to 2m, found %v", longer.GetHold().AsDuration())
	}
	_, err = f.server.ExtendDrill(f.localContext(), &pb.ExtendDrillRequest{Id: d.GetId(), By: durationpb.New(25 * time.Hour)})
	expectRefusal(t, err, codes.InvalidArgument, "INVALID")

	// The drill can be stopped only once, and stays in the history.
	stopped, err := f.server.StopDrill(f.localContext(), &pb.StopDrillRequest{Reason: "enough"})
	must.OK(f.t, err)
	if stopped.GetOutcome() != "stopped" || stopped.GetDetail() != "enough" {
		t.Errorf("expected a stopped drill with the given reason, found %v", stopped)
	}
	_, err = f.server.StopDrill(f.localContext(), &pb.StopDrillRequest{Id: d.GetId()})
	expectRefusal(t, err, codes.FailedPrecondition, "ENDED")
	_, err = f.server.StopDrill(f.localContext(), &pb.StopDrillRequest{})
	expectRefusal(t, err, codes.FailedPrecondition, "NO_DRILL")
	list, err := f.server.ListDrills(f.localContext(), nil)
	must.OK(f.t, err)
	if len(list.GetDrills()) != 1 || list.GetDrills()[0].GetOutcome() != "stopped" {
		t.Errorf("expected only the stopped drill, found %v", list)
	}

	// The report has three formats. Its verdict is "unproven", because the drill ended before its objective could be measured.
	for format, part := range map[string]string{"text": "outcome", "json": `"verdict"`, "html": "<svg"} {
		r, err := f.server.ReportDrill(f.localContext(), &pb.ReportDrillRequest{Format: format})
		must.OK(f.t, err)
		if !strings.Contains(string(r.GetReport()), part) || r.GetVerdict() != "unproven" {
			t.Errorf("%s: expected the verdict open and %q, found %s and %s", format, part, r.GetVerdict(), r.GetReport())
		}
	}
	_, err = f.server.ReportDrill(f.localContext(), &pb.ReportDrillRequest{Format: "pdf"})
	expectRefusal(t, err, codes.InvalidArgument, "INVALID")

	// The audit trail has the start (a minute plus two ramps of a second), the extension and the stop.
	for _, part := range []string{"evacuate us-west for 1m2s: practice", "extended by 1m0s", "to end, stopped: enough"} {
		if trail := f.auditTrail(); !strings.Contains(trail, part) {
			t.Errorf("expected the audit trail to hold %q, found\n%s", part, trail)
		}
	}
}

// shop/checkout runs in two regions and the policy requires two, so a drill that evacuates one of them must be forced.
func TestStartDrillRequiresForceIfUnsafe(t *testing.T) {
	f := newDrillFixture(t)
	_, err := f.applyPolicy("default", `{"safety":{"minRegions":2}}`)
	must.OK(f.t, err)
	_, err = f.startDrill(evacuating("us-west"))
	expectRefusal(t, err, codes.FailedPrecondition, "UNSAFE")
	if !strings.Contains(err.Error(), "it would leave 1 region serving, the policy asks for 2") || !strings.Contains(err.Error(), "--force") {
		t.Errorf("expected what is unsafe and what to do, found %v", err)
	}
	forced := evacuating("us-west")
	forced.Forced = true
	d, err := f.startDrill(forced)
	must.OK(f.t, err)
	if !d.GetForced() || !strings.Contains(f.auditTrail(), ", forced") {
		t.Errorf("expected the force to be recorded, found %v and\n%s", d, f.auditTrail())
	}
}

func TestStartDrillIgnoresForceIfSafe(t *testing.T) {
	f := newDrillFixture(t)
	d := evacuating("us-west")
	d.Forced = true
	got, err := f.startDrill(d)
	must.OK(f.t, err)
	if got.GetForced() {
		t.Error("a safe drill was recorded as forced")
	}
}

// Each case breaks a valid evacuation. That has ramps of a second, which an isolation must not have. A drill may last at most a day,
// and an alarm needs more than a name. Force does not excuse an unknown region.
func TestStartDrillValidation(t *testing.T) {
	f := newDrillFixture(t)
	for name, tt := range map[string]struct {
		change func(*catalog.Drill)
		code   codes.Code
		reason string
	}{
		"an unknown region": {func(d *catalog.Drill) { d.Scope.Region, d.Forced = "us-wst", true }, codes.NotFound, "NOT_FOUND"},
		"no duration":       {func(d *catalog.Drill) { d.Shape = catalog.Shape{} }, codes.InvalidArgument, "INVALID"},
		"too long": {
			func(d *catalog.Drill) { d.Shape.Hold = catalog.Duration(25 * time.Hour) },
			codes.InvalidArgument,
			"INVALID",
		},
		"a ramped isolation": {func(d *catalog.Drill) { d.Kind = catalog.DrillIsolate }, codes.InvalidArgument, "INVALID"},
		"a bad id":           {func(d *catalog.Drill) { d.ID = "a/b" }, codes.InvalidArgument, "INVALID"},
		"a bad alarm":        {func(d *catalog.Drill) { d.Alarms = []catalog.Alarm{{Name: "x"}} }, codes.InvalidArgument, "INVALID"},
	} {
		d := evacuating("us-west")
		tt.change(&d)
		_, err := f.startDrill(d)
		if err == nil {
			t.Errorf("%s: expected a refusal", name)
			continue
		}
		expectRefusal(t, err, tt.code, tt.reason)
	}
	for name, spec := range map[string]string{
		"nothing":          "",
		"no JSON":          "{",
		"two values":       "{}{}",
		"an unknown field": `{"kinds":1}`,
		"too much":         strings.Repeat(" ", catalog.MaxSpec+1),
	} {
		if _, err := f.server.StartDrill(f.localContext(), &pb.StartDrillRequest{Spec: []byte(spec)}); err == nil {
			t.Errorf("%s: expected a refusal", name)
		} else {
			expectRefusal(t, err, codes.InvalidArgument, "INVALID")
		}
	}
}

// A gate is an approval that drills can require. Only the operators that it lists may open it, with their certificates.
func TestOpenGateRequiresListedOperator(t *testing.T) {
	f := newDrillFixture(t)

	// A gate needs at least one operator.
	_, err := f.applyOne(requests.Object(kinds.KindDrillGate, "payments", `{}`))
	expectRefusal(t, err, codes.InvalidArgument, "INVALID")
	_, err = f.applyOne(requests.Object(kinds.KindDrillGate, "payments", `{"operators":["bo","ada"]}`))
	must.OK(f.t, err)
	made := must.Get(f.server.ListGates(f.localContext(), nil)).GetGates()[0]
	if made.GetOpen() || !slices.Equal(made.GetOperators(), []string{"ada", "bo"}) {
		t.Errorf("expected a closed gate with sorted operators, found %v", made)
	}

	// The local socket, an unlisted operator, another trust domain and another spelling are all refused.
	open := &pb.OpenGateRequest{Name: "payments", Duration: durationpb.New(time.Hour)}
	_, err = f.server.OpenGate(f.localContext(), open)
	expectRefusal(t, err, codes.PermissionDenied, "NOT_NAMED")
	if !strings.Contains(err.Error(), "federator operator create") {
		t.Errorf("expected to be told what to do over the socket, found %v", err)
	}
	foreign := peer.NewContext(t.Context(), &peer.Peer{AuthInfo: rpc.Peer{ID: identity.OperatorID("evil.example", "ada")}})
	for _, ctx := range []context.Context{f.asOperator("cy"), foreign, f.asOperator("ADA")} {
		_, err = f.server.OpenGate(ctx, open)
		expectRefusal(t, err, codes.PermissionDenied, "NOT_NAMED")
	}

	// A listed operator can open the gate, but not for more than a day.
	_, err = f.server.OpenGate(f.asOperator("ada"), &pb.OpenGateRequest{Name: "payments", Duration: durationpb.New(25 * time.Hour)})
	expectRefusal(t, err, codes.InvalidArgument, "INVALID")
	opened, err := f.server.OpenGate(f.asOperator("ada"), open)
	must.OK(f.t, err)
	if !opened.GetOpen() || opened.GetOpenedBy() != identity.OperatorID(domain, "ada").String() {
		t.Errorf("expected a gate that ada has opened, found %v", opened)
	}

	// The caller need not be listed to close it.
	closed, err := f.server.CloseGate(f.localContext(), &pb.CloseGateRequest{Name: "payments"})
	must.OK(f.t, err)
	if closed.GetOpen() || closed.GetOpenUntil() != nil {
		t.Errorf("expected a closed gate without a deadline, found %v", closed)
	}
}

// The policy of shop/checkout requires the gate "payments". The gate is reported while it does not exist, and a drill is unsafe
// until an operator has opened it.
func TestGateBlocksDrillUntilOpen(t *testing.T) {
	f := newDrillFixture(t)
	_, err := f.applyPolicy("shop/checkout", `{"safety":{"gates":["payments"]}}`)
	must.OK(f.t, err)
	list, err := f.server.ListGates(f.localContext(), nil)
	must.OK(f.t, err)
	if g := list.GetGates(); len(g) != 1 || !g[0].GetMissing() || !slices.Equal(g[0].GetPolicies(), []string{"shop/checkout"}) {
		t.Errorf("expected the missing gate to be listed, found %v", list)
	}
	if found := f.problemCodes(); !slices.Contains(found, "gate-missing") {
		t.Errorf("expected check to find the missing gate, found %v", found)
	}

	// A new gate is closed, until its operator opens it.
	_, err = f.applyOne(requests.Object(kinds.KindDrillGate, "payments", `{"operators":["ada"]}`))
	must.OK(f.t, err)
	_, err = f.startDrill(evacuating("us-west"))
	expectRefusal(t, err, codes.FailedPrecondition, "UNSAFE")
	_, err = f.server.OpenGate(f.asOperator("ada"), &pb.OpenGateRequest{Name: "payments", Duration: durationpb.New(time.Hour)})
	must.OK(f.t, err)
	_, err = f.startDrill(evacuating("us-west"))
	must.OK(f.t, err)

	// The gate can be deleted, but only once.
	err = f.deleteObject(kinds.KindDrillGate, "payments")
	must.OK(f.t, err)
	err = f.deleteObject(kinds.KindDrillGate, "payments")
	expectRefusal(t, err, codes.NotFound, "NOT_FOUND")
}

func (f *fixture) problemCodes() []string {
	f.t.Helper()
	r, err := f.server.Check(f.localContext(), nil)
	must.OK(f.t, err)
	var out []string
	for _, p := range r.GetProblems() {
		out = append(out, p.GetCode())
	}
	return out
}

func TestScheduleLifecycle(t *testing.T) {
	f := newDrillFixture(t)
	schedule := catalog.Schedule{
		At:    []string{"03:00"},
		Kind:  catalog.DrillEvacuate,
		Scope: catalog.Scope{Region: "us-west"},
		Shape: catalog.Shape{Hold: catalog.Duration(time.Minute)},
	}
	apply := func() *kindspb.Change {
		t.Helper()
		spec, err := json.Marshal(schedule)
		must.OK(f.t, err)
		r, err := f.applyOne(requests.Object(kinds.KindDrillSchedule, "nightly", string(spec)))
		must.OK(f.t, err)
		return r
	}

	// Applying creates the schedule, and applying it again changes nothing.
	created := apply()
	if created.GetAction() != "created" || len(created.GetWarnings()) > 0 {
		t.Errorf("expected a creation without warnings, found %v", created)
	}
	listed := must.Get(f.server.ListSchedules(f.localContext(), nil)).GetSchedules()[0]
	if listed.GetRegion() != "us-west" || listed.GetNext() == nil {
		t.Errorf("expected a schedule of us-west with a next run, found %v", listed)
	}
	schedule.Region = "us-west" // what the agent filled in
	if r := apply(); r.GetAction() != "unchanged" {
		t.Errorf("expected an unchanged schedule, found %v", r)
	}

	// A schedule for an unknown service is stored with a warning, and cannot run.
	schedule.Scope.Service = catalog.ServiceName{Namespace: "shop", Name: "gone"}
	if r := apply(); r.GetAction() != "changed" || len(r.GetWarnings()) != 1 {
		t.Errorf("expected a warning, found %v", r)
	}
	if found := f.problemCodes(); !slices.Contains(found, "schedule-cannot-run") {
		t.Errorf("expected check to find that the schedule cannot run, found %v", found)
	}
	_, err := f.server.RunSchedule(f.localContext(), &pb.RunScheduleRequest{Name: "nightly"})
	expectRefusal(t, err, codes.FailedPrecondition, "UNSAFE")

	// Once corrected, it can be run by hand. The drill then counts as the operator's, not as a scheduled one.
	schedule.Scope.Service = catalog.ServiceName{}
	apply()
	d, err := f.server.RunSchedule(f.localContext(), &pb.RunScheduleRequest{Name: "nightly"})
	must.OK(f.t, err)
	if d.GetSchedule() != "" || !strings.HasPrefix(d.GetId(), "nightly-") || !strings.Contains(d.GetReason(), "nightly") {
		t.Errorf("expected an operator's drill, found %v", d)
	}
	s, err := f.server.Status(f.localContext(), nil)
	must.OK(f.t, err)
	if len(s.GetDrills()) != 1 || s.GetDrills()[0].GetId() != d.GetId() {
		t.Errorf("expected status to report the drill, found %v", s.GetDrills())
	}

	// Delete the schedule.
	err = f.deleteObject(kinds.KindDrillSchedule, "nightly")
	must.OK(f.t, err)
	list, err := f.server.ListSchedules(f.localContext(), nil)
	must.OK(f.t, err)
	if len(list.GetSchedules()) != 0 {
		t.Errorf("expected no schedule, found %v", list)
	}
}
