package operator

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/gossip"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/evacuationpb"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/kinds"
	"github.com/federator/federator/peering/token"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/requests"
)

// checkoutDocument gives shop/checkout two endpoints in us-west. The fixture has two more in eu-central.
const checkoutDocument = `
services:
  - name: shop/checkout
    ports: [{port: 80, name: http}]
    endpoints:
      - {address: 10.1.0.1, zone: a}
      - {address: 10.1.0.2, zone: b}
`

// apply applies a services file.
func (f *fixture) apply(text string) {
	f.t.Helper()
	_, err := f.applyOne(requests.Services(text))
	must.OK(f.t, err)
}

// Each region has one replica (a in us-west, e0 in eu-central) and two endpoints of shop/checkout.
func TestStatusListsEveryRegion(t *testing.T) {
	f := newFixture(t)
	f.apply(checkoutDocument)
	s, err := f.server.Status(f.localContext(), nil)
	must.OK(f.t, err)
	if !s.GetReady() {
		t.Error("the replica is not ready")
	}
	if s.GetServices() != 1 || s.GetEndpoints() != 4 {
		t.Errorf("expected one service of four endpoints, found %v", s)
	}
	if s.GetRaft().GetState() != "leader" || s.GetRaft().GetLeader() != "a" {
		t.Errorf("expected this replica, a, to lead, found %v", s.GetRaft())
	}

	regions := map[string]*pb.RegionStatus{}
	for _, r := range s.GetRegions() {
		regions[r.GetName()] = r
	}
	eu, us := regions["eu-central"], regions["us-west"]
	if eu.GetFreshness() != "fresh" || eu.GetStreamFrom() != "e0" {
		t.Errorf("eu-central: expected fresh data from e0, found %v", eu)
	}
	if eu.GetReplicas() != 1 || eu.GetReplicasAlive() != 1 {
		t.Errorf("eu-central: expected one replica, which is alive, found %v", eu)
	}
	if got := eu.GetEndpoints(); got != 2 {
		t.Errorf("endpoints of eu-central: got %v, want 2", got)
	}
	if us.GetFreshness() != "own" || !us.GetAuthority() {
		t.Errorf("us-west: expected the local region, and the authority region, found %v", us)
	}
	if us.GetLeader() != "a" || us.GetReplicasAlive() != 1 {
		t.Errorf("us-west: expected the leader a as the only live replica, found %v", us)
	}
	if got := us.GetServices(); got != 1 {
		t.Errorf("services of us-west: got %v, want 1", got)
	}
	if s.GetCertificate().GetRootNotAfter() == nil || s.GetBuild().GetProtocol() != state.Protocol {
		t.Errorf("expected certificate times and a protocol, found %v and %v", s.GetCertificate(), s.GetBuild())
	}
}

func TestCheckOfHealthySingleReplica(t *testing.T) {
	f := newFixture(t)
	f.apply(checkoutDocument)
	f.commit(&state.GrantLease{Cluster: "west-1", Owner: "a"}) // makes replica a responsible for the cluster's health checks
	r, err := f.server.Check(f.localContext(), nil)
	must.OK(f.t, err)
	if len(r.GetProblems()) != 1 || r.GetProblems()[0].GetCode() != "few-replicas" ||
		r.GetProblems()[0].GetCheck() != string(problem.Replicas) {
		t.Errorf("expected only few-replicas, found %v", r.GetProblems())
	}
	if !slices.Contains(r.GetChecked(), string(problem.Replicas)) {
		t.Errorf("expected its topic to be listed, found %v", r.GetChecked())
	}
}

// The fixture has the local leader a, and e0 in eu-central, whose Raft role is not known here. The test adds b, which has no vote and
// answers no heartbeats.
func TestMembers(t *testing.T) {
	f := newFixture(t)
	f.commit(&state.AdmitReplica{Replica: replicaOf("us-west", "b", "west-1")})
	f.gossip.dead["b"] = true
	f.gossip.members = append(f.gossip.members, gossip.Member{Region: "us-west", Name: "b", State: gossip.MemberSilent})
	r, err := f.server.Members(f.localContext(), &pb.MembersRequest{})
	must.OK(f.t, err)
	type member struct {
		Region, Name, Role, State string
		Self                      bool
	}
	var got []member
	for _, m := range r.GetMembers() {
		got = append(got, member{m.GetReplica().GetRegion(), m.GetReplica().GetName(), m.GetRole(), m.GetState(), m.GetSelf()})
	}
	want := []member{
		{Region: "eu-central", Name: "e0", Role: "unknown", State: "alive"},
		{Region: "us-west", Name: "a", Role: "leader", State: "alive", Self: true},
		{Region: "us-west", Name: "b", Role: "standby", State: "dead"},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("members (-want +got):\n%s", diff)
	}

	// eu-central becomes unreachable, while gossip still lists its replica as alive.
	f.server.Catalog.SetReachability(catalog.Reachability{Regions: map[string]catalog.Reach{"eu-central": catalog.Silent}}, time.Now())
	if r, err = f.server.Members(f.localContext(), &pb.MembersRequest{Region: "eu-central"}); err != nil || len(r.GetMembers()) != 1 ||
		r.GetMembers()[0].GetState() != "suspect" {
		t.Errorf("expected the replica of an unreachable region to be suspect, found %v and %v", r, err)
	}

	// A misspelled region gets a suggestion.
	_, err = f.server.Members(f.localContext(), &pb.MembersRequest{Region: "eu-centrl"})
	expectRefusal(t, err, codes.NotFound, "NOT_FOUND")
	if !strings.Contains(err.Error(), "did you mean eu-central?") {
		t.Errorf("expected a suggestion, found %v", err)
	}
}

// Root on replica a of us-west ("uid:0@a") creates a token with which a replica may join eu-central. The token names its issuer, and
// pins the only root. It can be revoked once.
func TestTokenLifecycle(t *testing.T) {
	f := newFixture(t)
	made, err := f.server.CreateToken(f.localContext(), &pb.CreateTokenRequest{
		Region:      "eu-central",
		Cluster:     "eu-1",
		Description: "rack 7",
	})
	must.OK(f.t, err)
	parsed, err := token.Parse(made.GetToken())
	must.OK(f.t, err)
	if parsed.Region != "us-west" || !slices.Equal(parsed.Addresses, []string{"a.us-west:7443"}) || len(parsed.Pins) != 1 {
		t.Errorf("expected the issuing region, its replica's address and one pin, found %v %v", parsed, parsed.Addresses)
	}
	list, err := f.server.ListTokens(f.localContext(), nil)
	must.OK(f.t, err)
	if len(list.GetTokens()) != 1 {
		t.Fatalf("expected one token, found %v", list)
	}
	got := list.GetTokens()[0]
	if got.GetRegion() != "eu-central" || got.GetCluster() != "eu-1" || got.GetDescription() != "rack 7" {
		t.Errorf("expected the fields of the request, found %v", got)
	}
	if got.GetState() != "unused" || got.GetCreatedBy() != "uid:0@a" {
		t.Errorf("expected an unused token that root created, found %v", got)
	}

	if _, err = f.server.RevokeToken(f.localContext(), &pb.RevokeTokenRequest{Id: got.GetId()}); err != nil {
		t.Fatal(err)
	}
	_, err = f.server.RevokeToken(f.localContext(), &pb.RevokeTokenRequest{Id: got.GetId()})
	expectRefusal(t, err, codes.NotFound, "NOT_FOUND")
}

// A token lasts from a minute to 24 hours. Its description is one line, and shares 128 bytes with the region and the cluster. The
// cluster eu-1 belongs to eu-central.
func TestCreateTokenValidation(t *testing.T) {
	f := newFixture(t)
	for name, r := range map[string]*pb.CreateTokenRequest{
		"too short":                   {Ttl: durationpb.New(time.Second)},
		"too long":                    {Ttl: durationpb.New(25 * time.Hour)},
		"an invalid region":           {Region: "EU"},
		"a cluster of another region": {Region: "us-west", Cluster: "eu-1"},
		"overlong text":               {Description: strings.Repeat("x", 200)},
		"two lines":                   {Description: "a\nb"},
	} {
		_, err := f.server.CreateToken(f.localContext(), r)
		if err == nil {
			t.Errorf("%s: expected a refusal", name)
			continue
		}
		expectRefusal(t, err, codes.InvalidArgument, "INVALID")
	}
}

// A second evacuation of eu-central replaces the first. While it lasts, even clients there do not get its endpoint 10.2.0.1.
func TestEvacuationLifecycle(t *testing.T) {
	f := newFixture(t)
	f.apply(checkoutDocument)
	for _, length := range []time.Duration{time.Minute, time.Hour} {
		request := wholeRegion("eu-central", length)
		request.Reason = "power"
		e, err := f.evacuations().Start(f.localContext(), request)
		must.OK(f.t, err)
		if left := e.GetRemaining().AsDuration(); left > length || left < length-time.Second {
			t.Errorf("expected about %v to remain, found %v", length, left)
		}
		if e.GetIgnored() != "" {
			t.Errorf("expected every service to follow the evacuation, found it ignored %s", e.GetIgnored())
		}
		// The caller is root, on the socket of replica a.
		if got := e.GetMeta().GetActor(); got != "uid:0@a" {
			t.Errorf("actor: got %q, want uid:0@a", got)
		}
	}
	list, err := f.evacuations().List(f.localContext(), nil)
	must.OK(f.t, err)
	if len(list.GetEvacuations()) != 1 || list.GetEvacuations()[0].GetReason() != "power" ||
		list.GetEvacuations()[0].GetMeta().GetGeneration() != 2 {
		t.Errorf("expected one evacuation that was written twice, found %v", list)
	}
	res, err := f.server.Resolve(f.localContext(), &pb.ResolveRequest{Service: "shop/checkout", From: "eu-central"})
	must.OK(f.t, err)
	if slices.Contains(res.GetDnsAnswers(), "10.2.0.1") || len(res.GetDnsAnswers()) == 0 || len(res.GetOmissions()) == 0 {
		t.Errorf("expected answers without eu-central, found %v", res)
	}

	// The evacuation can be stopped, but only once.
	_, err = f.evacuations().Stop(f.localContext(), &evacuationpb.StopRequest{Scope: &evacuationpb.Scope{Region: "eu-central"}})
	must.OK(f.t, err)
	list, err = f.evacuations().List(f.localContext(), nil)
	must.OK(f.t, err)
	if len(list.GetEvacuations()) != 0 {
		t.Errorf("expected none, found %v", list)
	}
	_, err = f.evacuations().Stop(f.localContext(), &evacuationpb.StopRequest{Scope: &evacuationpb.Scope{Region: "eu-central"}})
	expectRefusal(t, err, codes.NotFound, "NOT_FOUND")
}

func TestEvacuateWarnsOfServiceWithoutEndpoints(t *testing.T) {
	f := newFixture(t) // only eu-central has shop/checkout
	e, err := f.evacuations().Start(f.localContext(), wholeRegion("eu-central", time.Minute))
	must.OK(f.t, err)
	if !strings.Contains(e.GetIgnored(), "shop/checkout") {
		t.Errorf("expected the evacuation to be ignored for shop/checkout, found %q", e.GetIgnored())
	}
	r, err := f.server.Check(f.localContext(), nil)
	must.OK(f.t, err)
	if !slices.ContainsFunc(r.GetProblems(), func(p *pb.Problem) bool { return p.GetCode() == "evacuation-ignored" }) {
		t.Errorf("expected check to report it, found %v", r.GetProblems())
	}
}

// An evacuation lasts from a second to 24 hours, and its region must exist.
func TestEvacuateValidation(t *testing.T) {
	f := newFixture(t)
	for _, d := range []time.Duration{0, time.Millisecond, 25 * time.Hour} {
		_, err := f.evacuations().Start(f.localContext(), wholeRegion("eu-central", d))
		expectRefusal(t, err, codes.InvalidArgument, "INVALID")
	}
	_, err := f.evacuations().Start(f.localContext(), wholeRegion("mars", time.Minute))
	expectRefusal(t, err, codes.NotFound, "NOT_FOUND")
	if !strings.Contains(err.Error(), "eu-central, us-west") {
		t.Errorf("expected the known regions, found %v", err)
	}
}

func TestServicesAreAppliedAndDeleted(t *testing.T) {
	f := newFixture(t)
	for _, step := range []struct {
		text   string
		dryRun bool
		want   string
		stored int
	}{
		{text: checkoutDocument, dryRun: true, want: "created", stored: 0},
		{text: checkoutDocument, want: "created", stored: 1},
		{text: checkoutDocument, want: "unchanged", stored: 1},
		{text: strings.ReplaceAll(checkoutDocument, "10.1.0.2", "10.1.0.3"), want: "changed", stored: 1},
		{text: strings.ReplaceAll(checkoutDocument, "checkout", "catalog"), want: "created", stored: 2},
	} {
		request := requests.Services(step.text)
		request.DryRun = step.dryRun
		change, err := f.applyOne(request)
		must.OK(f.t, err)
		if stored := len(f.sets("west-1")); change.GetAction() != step.want || stored != step.stored {
			t.Errorf("expected %s and %d sets, found %v and %d", step.want, step.stored, change, stored)
		}
	}

	// A service can be deleted, but only once.
	if err := f.deleteObject(kinds.KindStaticService, "shop/catalog"); err != nil || len(f.sets("west-1")) != 1 {
		t.Errorf("expected one service to remain, found %v and %v", f.sets("west-1"), err)
	}
	expectRefusal(t, f.deleteObject(kinds.KindStaticService, "shop/catalog"), codes.NotFound, "NOT_FOUND")
}

func TestApplyServicesValidation(t *testing.T) {
	f := newFixture(t)

	// A service that comes from a services file cannot be changed or deleted through the API.
	f.commit(&state.PutSets{
		Cluster: "west-1",
		Source:  "file",
		Upserts: []catalog.EndpointSet{endpointSet("west-1", "file", "checkout", "10.1.0.9")},
	})
	request := requests.Services(checkoutDocument)
	_, err := f.applyOne(request)
	expectRefusal(t, err, codes.FailedPrecondition, "SOURCE_TAKEN")
	expectRefusal(t, f.deleteObject(kinds.KindStaticService, "shop/checkout"), codes.NotFound, "NOT_FOUND")

	// The cluster must be a known cluster of this region.
	request.Objects[0].Cluster = "eu-1"
	_, err = f.applyOne(request)
	expectRefusal(t, err, codes.FailedPrecondition, "OTHER_REGION")
	request.Objects[0].Cluster = "west-2"
	_, err = f.applyOne(request)
	expectRefusal(t, err, codes.NotFound, "NOT_FOUND")

	// The agent never reads a file of its own for a caller.
	_, err = f.applyOne(requests.Object(kinds.KindStaticService, "shop/cart", `{"ports":[{"port":443}],"check":{"https":{"caFile":"ca.pem"}}}`))
	expectRefusal(t, err, codes.InvalidArgument, "INVALID")
}

// The dry run and the step that changes only white space write nothing, so the policy ends at generation 2. The one warning is for the
// unknown region mars.
func TestApplyPolicyIsIdempotentAndWarnsOfUnknownNames(t *testing.T) {
	f := newFixture(t)
	apply := func(spec string, dry bool) *kindspb.Change {
		t.Helper()
		request := requests.Policy("shop/checkout", spec)
		request.DryRun = dry
		r, err := f.applyOne(request)
		must.OK(f.t, err)
		return r
	}
	for _, step := range []struct {
		spec     string
		dry      bool
		want     string
		warnings int
	}{
		{spec: `{"regionOrder":["us-west"]}`, dry: true, want: "created", warnings: 0},
		{spec: `{"regionOrder":["us-west"]}`, want: "created", warnings: 0},
		{spec: ` {"regionOrder": ["us-west"]}`, want: "unchanged", warnings: 0},
		{spec: `{"weights":{"mars/a":1,"us-west":2}}`, want: "changed", warnings: 1},
	} {
		if r := apply(step.spec, step.dry); r.GetAction() != step.want || len(r.GetWarnings()) != step.warnings {
			t.Errorf("%s: expected %s and %d warnings, found %v", step.spec, step.want, step.warnings, r)
		}
	}
	stored, err := f.getObject(kinds.KindResolutionPolicy, "shop/checkout")
	must.OK(f.t, err)
	if stored.GetRevision().GetGeneration() != 2 {
		t.Errorf("expected a policy that was written twice, found %v", stored)
	}
	err = f.deleteObject(kinds.KindResolutionPolicy, "shop/checkout")
	must.OK(f.t, err)
	_, err = f.getObject(kinds.KindResolutionPolicy, "shop/checkout")
	expectRefusal(t, err, codes.NotFound, "NOT_FOUND")
}

// Generation 7 from eu-central is in the catalog, but not yet in this region's Raft state. A local write must still follow it.
func TestWriteSupersedesUnadoptedVersion(t *testing.T) {
	f := newFixture(t)
	key := catalog.ObjectKey{Kind: catalog.KindPolicy, Name: catalog.DefaultPolicy}
	remote := catalog.Object{
		ObjectKey: key,
		Spec:      json.RawMessage(`{}`),
		Actor:     "other",
		Version:   catalog.ObjectVersion{Generation: 7, HLC: 1, Region: "eu-central"},
	}
	must.OK(f.t, f.server.Catalog.Apply(catalog.Delta{
		Region:  "eu-central",
		Version: catalog.Version{Epoch: 1, Seq: 2},
		Upserts: []catalog.Record{{Object: &remote}},
	}, time.Now()))
	r, err := f.applyPolicy("default", `{"regionOrder":["us-west"]}`)
	must.OK(f.t, err)
	if r.GetAction() != "changed" || f.storedObject(key).Version.Generation != 8 {
		t.Errorf("expected generation 8, found %v", r)
	}
}

func TestCreateOperator(t *testing.T) {
	f := newFixture(t)
	key, err := identity.NewKey()
	must.OK(f.t, err)
	csr, err := identity.NewRequest(key, identity.OperatorID(domain, "ada"), nil, nil)
	must.OK(f.t, err)
	r, err := f.server.CreateOperator(f.localContext(), &pb.CreateOperatorRequest{Name: "ada", Role: "admin", Csr: csr})
	must.OK(f.t, err)
	verifier := f.server.Trust
	if id, err := verifier.VerifyChain(r.GetChain(), time.Now()); err != nil || id != identity.OperatorID(domain, "ada") {
		t.Errorf("expected a chain that proves ada, found %v and %v", id, err)
	}
	list, err := f.server.ListOperators(f.localContext(), nil)
	must.OK(f.t, err)
	if len(list.GetOperators()) != 1 || list.GetOperators()[0].GetRole() != "admin" || len(r.GetTrustList()) == 0 ||
		len(r.GetAddresses()) != 1 {
		t.Errorf("expected one admin, found %v; expected a trust list and one address, found %v", list, r)
	}

	// Invalid requests are refused.
	for _, bad := range []*pb.CreateOperatorRequest{
		{Name: "ada", Role: "emperor", Csr: csr},
		{Name: "eve", Role: "viewer", Csr: csr}, // the CSR is for ada
		{Name: "ada", Role: "viewer", Csr: []byte("x")},
		{Name: "ada", Role: "viewer", Csr: csr, Ttl: durationpb.New(time.Second)}, // too short
		{Name: "a/b", Role: "viewer", Csr: csr},
	} {
		_, err := f.server.CreateOperator(f.localContext(), bad)
		expectRefusal(t, err, codes.InvalidArgument, "INVALID")
	}
	_, err = f.server.DeleteOperator(f.localContext(), &pb.DeleteOperatorRequest{Name: "ada"})
	must.OK(f.t, err)

	// A replica that cannot unseal the region's CA cannot sign.
	f.server.Signer = func() (*identity.Intermediate, bool) { return nil, false }
	f.rewire()
	_, err = f.server.CreateOperator(f.localContext(), &pb.CreateOperatorRequest{Name: "ada", Role: "admin", Csr: csr})
	expectRefusal(t, err, codes.FailedPrecondition, "NOT_VOTER")
}

// The replica is in us-west/a, which is also the default for unknown clients. 10.2.0.0/16 belongs to eu-central/b. Each client
// gets the nearest endpoint, and a bad request gets a hint.
func TestResolveExplainsAndSuggests(t *testing.T) {
	f := newFixture(t)
	f.apply(checkoutDocument)
	for _, c := range []struct {
		request *pb.ResolveRequest
		from    string // the locality in which the client is placed
		first   string // the first DNS answer
	}{
		{&pb.ResolveRequest{}, "us-west/a", "10.1.0.1"},
		{&pb.ResolveRequest{From: "us-west/b"}, "us-west/b", "10.1.0.2"},
		{&pb.ResolveRequest{From: "eu-central/a"}, "eu-central/a", "10.2.0.1"},
		{&pb.ResolveRequest{ClientAddress: "10.2.9.9"}, "eu-central/b", "10.2.0.1"},
		{&pb.ResolveRequest{ClientAddress: "192.0.2.1"}, "us-west/a", "10.1.0.1"},
	} {
		c.request.Service = "shop/checkout"
		r, err := f.server.Resolve(f.localContext(), c.request)
		must.OK(f.t, err)
		if r.GetFrom() != c.from || len(r.GetDnsAnswers()) == 0 || r.GetDnsAnswers()[0] != c.first || len(r.GetExplanation()) == 0 {
			t.Errorf("%v: expected %s from %s, found %v", c.request, c.first, c.from, r)
		}
	}
	for _, c := range []struct {
		request *pb.ResolveRequest
		code    codes.Code
		hint    string
	}{
		{&pb.ResolveRequest{Service: "shop/chekout"}, codes.NotFound, "did you mean shop/checkout?"},
		{&pb.ResolveRequest{Service: "checkout"}, codes.InvalidArgument, "NAMESPACE/NAME"},
		{&pb.ResolveRequest{Service: "shop/checkout", From: "us-wst"}, codes.NotFound, "did you mean us-west?"},
		{&pb.ResolveRequest{Service: "shop/checkout", ClientAddress: "here"}, codes.InvalidArgument, "IP address"},
		{&pb.ResolveRequest{Service: "shop/checkout", From: "us-west", ClientAddress: "10.0.0.1"}, codes.InvalidArgument, "both"},
	} {
		_, err := f.server.Resolve(f.localContext(), c.request)
		if status.Code(err) != c.code || !strings.Contains(err.Error(), c.hint) {
			t.Errorf("%v: expected %s and %q, found %v", c.request, c.code, c.hint, err)
		}
	}
}

// shop/checkout has two endpoints in eu-central, from the fixture, and two in us-west, from checkoutDocument. The filter by region
// selects services, and their counts still cover all regions.
func TestServicesAndEndpointsAreListed(t *testing.T) {
	f := newFixture(t)
	f.apply(checkoutDocument)
	list, err := f.server.Services(f.localContext(), &pb.ServicesRequest{Namespace: "shop", Region: "eu-central"})
	must.OK(f.t, err)
	if len(list.GetServices()) != 1 || list.GetServices()[0].GetHealthy() != 4 || len(list.GetServices()[0].GetBackends()) != 2 {
		t.Errorf("expected one service with four healthy endpoints in two clusters, found %v", list)
	}
	if none, err := f.server.Services(f.localContext(), &pb.ServicesRequest{Namespace: "none"}); err != nil || len(none.GetServices()) != 0 {
		t.Errorf("expected none, found %v and %v", none, err)
	}

	// Gossip reports one endpoint as unhealthy. The list names gossip as the origin of that health.
	change := catalog.HealthChange{
		Service:  catalog.ServiceName{Namespace: "shop", Name: "checkout"},
		Endpoint: "10.2.0.2",
		Health:   catalog.Unhealthy,
		Version:  catalog.HealthVersion{Epoch: 1, Tenure: 1, Seq: 1},
	}
	f.server.Catalog.ApplyHealth(catalog.HealthDelta{Cluster: "eu-1", Changes: []catalog.HealthChange{change}}, time.Now())
	r, err := f.server.Endpoints(f.localContext(), &pb.EndpointsRequest{Service: "shop/checkout"})
	must.OK(f.t, err)
	type endpoint struct {
		Region, Address, Health, HealthFrom string
		Port                                int
	}
	var got []endpoint
	for _, e := range r.GetEndpoints() {
		got = append(got, endpoint{e.GetRegion(), e.GetAddress(), e.GetHealth(), e.GetHealthFrom(), int(e.GetPorts()["http"])})
	}
	want := []endpoint{
		{Region: "eu-central", Address: "10.2.0.1", Health: "healthy", HealthFrom: "source", Port: 80},
		{Region: "eu-central", Address: "10.2.0.2", Health: "unhealthy", HealthFrom: "gossip", Port: 80},
		{Region: "us-west", Address: "10.1.0.1", Health: "healthy", HealthFrom: "source", Port: 80},
		{Region: "us-west", Address: "10.1.0.2", Health: "healthy", HealthFrom: "source", Port: 80},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("endpoints (-want +got):\n%s", diff)
	}
}

// sets returns the endpoint sets of a cluster in the region's state.
func (f *fixture) sets(cluster string) (all []*catalog.EndpointSet) {
	f.node.Read(func(st *state.State) { all = st.Sets() })
	return slices.DeleteFunc(slices.Clone(all), func(set *catalog.EndpointSet) bool { return set.Cluster != cluster })
}
