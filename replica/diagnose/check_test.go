package diagnose

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/raftprotocol"
	"github.com/federator/federator/failover/evacuation"
	"github.com/federator/federator/federation/gossip"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/persistent"
	"github.com/federator/federator/peering/replication"
	"github.com/federator/federator/signals/health"
	"github.com/federator/federator/test/support/testcatalog"
)

var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// healthyView returns the view of replica us-west-0 at noon, in which nothing is wrong. The regions asia-east, eu-central and
// us-west each have the replicas REGION-0 to REGION-2, each in a cluster of its own name. us-west-1 is the leader. The only
// service is shop/checkout, with two healthy endpoints in cluster us-west-0.
func healthyView() *View {
	v := &View{
		Now: noon, Self: replicaOf("us-west", "us-west-0", "us-west-0"), Started: noon.Add(-time.Hour), DNS: true,
		About: state.About{Region: "us-west", Epoch: 1, Protocol: 1}, CommonProtocol: 1,
		Stats:                  state.Stats{Leader: "us-west-1.diskus-west-1", Version: catalog.Version{Epoch: 1, Seq: 9}},
		Conditions:             &catalog.Conditions{Region: "us-west", Reach: map[string]catalog.Reach{}},
		PublishedTrustSequence: 3,
		Trust:                  identity.List{Sequence: 3, Intermediates: []identity.ListedIntermediate{{Region: "us-west", Epoch: 1}}},
		LockedSecrets:          map[string]error{},
		Features:               healthyFeatures(),
	}
	for _, region := range []string{"asia-east", "eu-central", "us-west"} {
		r := &RegionView{
			Name:        region,
			Own:         region == "us-west",
			Version:     catalog.Version{Epoch: 1, Seq: 9},
			replicas:    3,
			alive:       3,
			lastContact: noon,
		}
		if !r.Own {
			r.Link = &replication.LinkStatus{
				Region:    region,
				Version:   r.Version,
				Announced: r.Version,
				LastEvent: noon.Add(-time.Second),
				Synced:    true,
			}
		}
		v.Regions = append(v.Regions, r)
		v.Conditions.Reach[region] = catalog.Reachable
		for i := range 3 {
			name := fmt.Sprintf("%s-%d", region, i)
			m := MemberView{Replica: replicaOf(region, name, name), Liveness: "alive", Role: "unknown", Self: region == "us-west" && i == 0}
			m.Member = gossip.Member{Region: region, Name: name, State: gossip.MemberAlive, LastEvidence: noon}
			if r.Own {
				m.Role = []string{"voter", "leader", "voter"}[i]
				v.Stats.Servers = append(v.Stats.Servers, state.Server{ID: m.RaftID(), Voter: true})
			}
			v.Members = append(v.Members, m)
			v.Clusters = append(v.Clusters, ClusterView{Region: region, Cluster: catalog.Cluster{Name: name, HealthOwner: name}})
		}
	}
	v.Services = []*catalog.Service{serviceOf("checkout", catalog.Healthy, catalog.Healthy)}
	return v
}

// serviceOf returns the service shop/NAME in cluster us-west-0, with one endpoint for each health value.
func serviceOf(name string, health ...catalog.Health) *catalog.Service {
	s := shopSet("us-west-0", "file", name)
	for i := range health {
		s.Endpoints = append(s.Endpoints, catalog.Endpoint{ID: fmt.Sprint(i)})
	}
	return &catalog.Service{Name: s.Service, Backends: []catalog.Backend{{Region: "us-west", Set: &s, Health: health}}}
}

// twoRegionService is a service with one endpoint in each of two regions.
func twoRegionService(name string, west, central catalog.Health) *catalog.Service {
	s := serviceOf(name, west)
	other := *s.Backends[0].Set
	other.Cluster = "eu-central-0"
	other.Endpoints = slices.Clone(other.Endpoints)
	for i := range other.Endpoints {
		other.Endpoints[i].Address = other.Endpoints[i].Address.Next()
	}
	s.Backends = append(s.Backends, catalog.Backend{Region: "eu-central", Set: &other, Health: []catalog.Health{central}})
	return s
}

func (v *View) member(name string) *MemberView {
	for i := range v.Members {
		if v.Members[i].Replica.Name == name {
			return &v.Members[i]
		}
	}
	return nil
}

// object returns an object that the user ada wrote in us-west at noon.
func object(kind catalog.ObjectKind, name string, spec any) *catalog.Object {
	b, err := json.Marshal(spec)
	if err != nil {
		panic(err)
	}
	return &catalog.Object{
		ObjectKey: catalog.ObjectKey{Kind: kind, Name: name},
		Spec:      b,
		Actor:     "ada",
		Version:   catalog.ObjectVersion{Generation: 1, HLC: noon.UnixNano(), Region: "us-west"},
	}
}

func TestCheckHealthyView(t *testing.T) {
	if found := healthyView().check().GetProblems(); len(found) != 0 {
		t.Errorf("expected nothing, found %v", found)
	}
}

// problemCase describes one fault, and what check must report about it.
type problemCase struct {
	name string
	// setup introduces the fault into the healthy view of replica us-west-0.
	setup func(*View)
	// want lists all reported problems, in order.
	want []finding
	// wantText must occur in the problems' texts: their Expected, Found and Action, on one line each.
	wantText string
	// wantStatus must occur in the answer of status, for what only informs.
	wantStatus string
}

// finding identifies a reported problem.
type finding struct{ Severity, Code, Subject string }

func findingsOf(r *pb.CheckResponse) (findings []finding) {
	for _, p := range r.GetProblems() {
		findings = append(findings, finding{Severity: p.GetSeverity(), Code: p.GetCode(), Subject: p.GetSubject()})
	}
	return findings
}

var _ = registerCases(slices.Concat(raftCases(), regionCases(), clockCases(), identityCases(), serviceCases(), importCases(),
	writeCases())...)

// Each case that a test file has passed to registerCases adds one fault to a healthy view. Check must report exactly the case's
// problems.
func TestCheckReportsEveryProblem(t *testing.T) {
	for _, c := range problemCases {
		t.Run(c.name, c.run)
	}
}

func (c problemCase) run(t *testing.T) {
	v := healthyView()
	c.setup(v)
	result := v.check()
	var texts []string
	for _, p := range result.GetProblems() {
		texts = append(texts, p.GetExpected(), p.GetFound(), p.GetAction())
		if p.GetExpected() == "" || p.GetFound() == "" || p.GetAction() == "" {
			t.Errorf("%s has an empty text: %v", p.GetCode(), p)
		}
	}
	if diff := cmp.Diff(c.want, findingsOf(result)); diff != "" {
		t.Errorf("problems (-want +got):\n%s", diff)
	}
	if all := strings.Join(texts, "\n"); !strings.Contains(all, c.wantText) {
		t.Errorf("expected the words %q in:\n%s", c.wantText, all)
	}
	if c.wantStatus != "" && !strings.Contains(v.Status().String(), c.wantStatus) {
		t.Errorf("expected the words %q in:\n%s", c.wantStatus, v.Status())
	}
}

func raftCases() []problemCase {
	dead := func(names ...string) func(*View) {
		return func(v *View) {
			for _, name := range names {
				v.member(name).Liveness = "dead"
			}
		}
	}
	return []problemCase{{
		name:     "a replica waits for something",
		setup:    func(v *View) { v.WaitingFor = []string{"the first catalog"} },
		want:     []finding{{Severity: "warning", Code: "not-ready", Subject: "replica us-west-0"}},
		wantText: "the first catalog",
	}, {
		name:     "the state machine halted",
		setup:    func(v *View) { v.RaftErrors = []error{state.ErrHalted} },
		want:     []finding{{Severity: "error", Code: "raft-halted", Subject: "replica us-west-0"}},
		wantText: "run a newer release",
	}, {
		name:     "a disk is full",
		setup:    func(v *View) { v.RaftErrors = []error{&state.Error{Code: "disk", Message: "no space left"}} },
		want:     []finding{{Severity: "error", Code: "disk", Subject: "replica us-west-0"}},
		wantText: "no space left",
	}, {
		name:     "a disk is nearly full",
		setup:    func(v *View) { v.RaftErrors = []error{&state.Error{Code: "disk-low", Message: "9 MiB are free"}} },
		want:     []finding{{Severity: "warning", Code: "disk-low", Subject: "replica us-west-0"}},
		wantText: "9 MiB are free",
	}, {
		name: "a disk hangs",
		setup: func(v *View) {
			v.RaftErrors = []error{&state.Error{Code: "disk-hung", Message: "the disk of /data hangs"}, &state.NotLeaderError{}}
			v.Stats.Leader = ""
			v.WaitingFor = []string{"its disk"}
		},
		want:     []finding{{Severity: "error", Code: "disk-hung", Subject: "replica us-west-0"}},
		wantText: "the disk of /data hangs",
	}, {
		name:     "the standbys are not promoted",
		setup:    func(v *View) { v.Stats.Servers[1].Voter, v.Stats.Servers[2].Voter = false, false },
		want:     []finding{{Severity: "warning", Code: "few-voters", Subject: "region us-west"}},
		wantText: "only 1 of 3 replicas vote",
	}, {
		name:     "a standby has just joined",
		setup:    func(v *View) { v.Stats.Servers[2].Voter, v.member("us-west-2").JoinedAt = false, v.Now },
		want:     []finding{{Severity: "info", Code: "few-voters", Subject: "region us-west"}},
		wantText: "only 2 of 3 replicas vote",
	}, {
		name:     "a disk is slow",
		setup:    func(v *View) { v.RaftErrors = []error{&state.Error{Code: "disk-slow", Message: "writes take 2s"}} },
		want:     []finding{{Severity: "warning", Code: "disk-slow", Subject: "replica us-west-0"}},
		wantText: "writes take 2s",
	}, {
		name:     "something unforeseen is wrong with Raft",
		setup:    func(v *View) { v.RaftErrors = []error{errors.New("odd")} },
		want:     []finding{{Severity: "error", Code: "raft", Subject: "replica us-west-0"}},
		wantText: "odd",
	}, {
		name:     "an election is under way",
		setup:    func(v *View) { v.Stats.Leader = "" },
		want:     []finding{{Severity: "error", Code: "no-leader", Subject: "region us-west"}},
		wantText: "3 of 3 voters answer",
	}, {
		name: "the quorum is lost",
		setup: func(v *View) {
			v.Stats.Leader = ""
			dead("us-west-1", "us-west-2")(v)
		},
		want: []finding{
			{Severity: "error", Code: "quorum-lost", Subject: "region us-west"},
			{Severity: "warning", Code: "replica-dead", Subject: "replica us-west-1"},
			{Severity: "warning", Code: "replica-dead", Subject: "replica us-west-2"},
		},
		wantText: "federator region recover",
	}, {
		name:     "this replica lags",
		setup:    func(v *View) { v.Stats.CommitIndex = 5000 },
		want:     []finding{{Severity: "warning", Code: "raft-lag", Subject: "replica us-west-0"}},
		wantText: "5000 changes behind",
	}, {
		name:     "a voter is dead",
		setup:    dead("us-west-2"),
		want:     []finding{{Severity: "warning", Code: "replica-dead", Subject: "replica us-west-2"}},
		wantText: "it is dead, and it is a voter",
	}, {
		name:     "there are two replicas",
		setup:    func(v *View) { v.region("us-west").replicas = 2 },
		want:     []finding{{Severity: "warning", Code: "few-replicas", Subject: "region us-west"}},
		wantText: "one voter and a standby",
	}, {
		name:     "there is one replica",
		setup:    func(v *View) { v.region("us-west").replicas = 1 },
		want:     []finding{{Severity: "warning", Code: "few-replicas", Subject: "region us-west"}},
		wantText: "add two more",
	}, {
		name: "there are two pods",
		setup: func(v *View) {
			v.region("us-west").replicas = 2
			v.Pods = Pods{"federator-system", "federator"}
		},
		want:     []finding{{Severity: "warning", Code: "few-replicas", Subject: "region us-west"}},
		wantText: "kubectl -n federator-system scale statefulset federator --replicas=3",
	}, {
		name: "a pod is dead",
		setup: func(v *View) {
			dead("us-west-2")(v)
			v.Pods = Pods{"fed", "us-west"}
			v.Self.Cluster = "us-west-2"
		},
		want:     []finding{{Severity: "warning", Code: "replica-dead", Subject: "replica us-west-2"}},
		wantText: "kubectl -n fed describe pod us-west-2",
	}, {
		name: "a replica outside this Kubernetes cluster is dead",
		setup: func(v *View) {
			dead("us-west-2")(v)
			v.Pods = Pods{"fed", "us-west"}
		},
		want:     []finding{{Severity: "warning", Code: "replica-dead", Subject: "replica us-west-2"}},
		wantText: "federator leave us-west-2",
	}, {
		name:     "a cluster holds the quorum",
		setup:    func(v *View) { v.member("us-west-1").Cluster = "us-west-0" },
		want:     []finding{{Severity: "warning", Code: "cluster-holds-quorum", Subject: "cluster us-west-0"}},
		wantText: "at most 1 of 3 voters",
	}, {
		name:     "the import cache cannot be written",
		setup:    func(v *View) { v.CacheError = errors.New("read-only") },
		want:     []finding{{Severity: "warning", Code: "import-cache", Subject: "replica us-west-0"}},
		wantText: "read-only",
	}, {
		name:     "the epoch is missing",
		setup:    func(v *View) { v.About.NeedsEpoch = true },
		want:     []finding{{Severity: "error", Code: "needs-epoch", Subject: "region us-west"}},
		wantText: "recovered or restored",
	}, {
		name:     "the objects may be old",
		setup:    func(v *View) { v.About.ObjectsSuspect = true },
		want:     []finding{{Severity: "warning", Code: "objects-suspect", Subject: "region us-west"}},
		wantText: "votes on no drill",
	}, {
		name:     "another region reports this region as removed",
		setup:    func(v *View) { v.region("eu-central").Link.RemovedEpoch = 1 },
		want:     []finding{{Severity: "error", Code: "region-removed", Subject: "region us-west"}},
		wantText: "rejoin",
	}, {
		name:     "another region reports this Kubernetes region as removed",
		setup:    func(v *View) { v.region("eu-central").Link.RemovedEpoch, v.Pods = 1, Pods{"fed", "federator"} },
		want:     []finding{{Severity: "error", Code: "region-removed", Subject: "region us-west"}},
		wantText: "federator unlink --context CLUSTER --from OTHER --uninstall, then federator join --context CLUSTER --to OTHER --install",
	}, {
		name: "the registry reports this Kubernetes region as removed",
		setup: func(v *View) {
			v.region("us-west").Record = &catalog.Region{Epoch: 1, Removed: true}
			v.Pods = Pods{"fed", "federator"}
		},
		want:     []finding{{Severity: "error", Code: "region-removed", Subject: "region us-west"}},
		wantText: "federator unlink --context CLUSTER --from OTHER --uninstall, then federator join --context CLUSTER --to OTHER --install",
	}, {
		name:     "the registry reports this region as removed",
		setup:    func(v *View) { v.region("us-west").Record = &catalog.Region{Epoch: 1, Removed: true} },
		want:     []finding{{Severity: "error", Code: "region-removed", Subject: "region us-west"}},
		wantText: "rejoin",
	}}
}

func regionCases() []problemCase {
	reach := func(to catalog.Reach) func(*View) {
		return func(v *View) { v.region("eu-central").Reach = to }
	}
	return []problemCase{{
		name:     "a region is silent",
		setup:    reach(catalog.Silent),
		want:     []finding{{Severity: "warning", Code: "region-silent", Subject: "region eu-central"}},
		wantText: "probing its endpoints",
	}, {
		name:     "a region lost its control plane",
		setup:    reach(catalog.ControlPlaneLost),
		want:     []finding{{Severity: "error", Code: "region-control-plane-lost", Subject: "region eu-central"}},
		wantText: "serving the last known state",
	}, {
		name:     "a region is out",
		setup:    reach(catalog.Out),
		want:     []finding{{Severity: "error", Code: "region-out", Subject: "region eu-central"}},
		wantText: "federator region delete eu-central",
	}, {
		name: "a removed region is not reported",
		setup: func(v *View) {
			reach(catalog.Out)(v)
			v.region("eu-central").Record = &catalog.Region{Epoch: 1, Removed: true}
		},
	}, {
		name: "we are isolated",
		setup: func(v *View) {
			v.Conditions.Isolated = true
			v.region("eu-central").Reach = catalog.Silent
		},
		want:     []finding{{Severity: "error", Code: "isolated", Subject: "region us-west"}},
		wantText: "the fault is probably here",
	}, {
		name: "the only other region has never started",
		setup: func(v *View) {
			v.Conditions.Isolated = true
			joined := v.region("eu-central")
			joined.Reach = catalog.Silent
			joined.Version = catalog.Version{}
			v.Regions = []*RegionView{v.region("us-west"), joined}
		},
		want:     []finding{{Severity: "error", Code: "isolated", Subject: "region us-west"}},
		wantText: "the only other region, eu-central, is unreachable",
	}, {
		name: "a stream is stale",
		setup: func(v *View) {
			l := v.region("eu-central").Link
			l.LastEvent = noon.Add(-time.Minute)
			l.Error = "connection refused"
		},
		want:     []finding{{Severity: "warning", Code: "stream-stale", Subject: "region eu-central"}},
		wantText: "connection refused",
	}, {
		name:     "a stream lags",
		setup:    func(v *View) { v.region("eu-central").Link.Announced.Seq += 1000 },
		want:     []finding{{Severity: "warning", Code: "stream-lag", Subject: "region eu-central"}},
		wantText: "1000 changes",
	}, {
		name: "nothing of a region is known",
		setup: func(v *View) {
			r := v.region("eu-central")
			r.Version = catalog.Version{}
			r.Link.Error = "no replica has answered yet"
		},
		want:     []finding{{Severity: "warning", Code: "region-unknown", Subject: "region eu-central"}},
		wantText: "no replica has answered yet",
	}, {
		name:     "a replica elsewhere is dead",
		setup:    func(v *View) { v.member("eu-central-1").Liveness = "dead" },
		want:     []finding{{Severity: "warning", Code: "replica-dead", Subject: "replica eu-central/eu-central-1"}},
		wantText: "other replicas of its region answer",
	}}
}

func clockCases() []problemCase {
	skew := func(by time.Duration, names ...string) func(*View) {
		return func(v *View) {
			for _, name := range names {
				v.member(name).Skew = by
			}
		}
	}
	return []problemCase{{
		name:     "a clock is a little off",
		setup:    skew(-3*time.Second, "eu-central-0"),
		want:     []finding{{Severity: "warning", Code: "clock-skew", Subject: "replica eu-central/eu-central-0"}},
		wantText: "3s behind",
	}, {
		name:     "a clock is an hour off",
		setup:    skew(time.Hour, "eu-central-0"),
		want:     []finding{{Severity: "error", Code: "clock-skew", Subject: "replica eu-central/eu-central-0"}},
		wantText: "1h0m0s ahead",
	}, {
		name:  "a skew below a second is not reported",
		setup: skew(900*time.Millisecond, "eu-central-0"),
	}, {
		name:  "our own clock is off",
		setup: skew(2*time.Second, "asia-east-0", "asia-east-1", "asia-east-2", "eu-central-0", "eu-central-1"),
		want: []finding{
			{Severity: "warning", Code: "clock-skew", Subject: "replica asia-east/asia-east-0"},
			{Severity: "warning", Code: "clock-skew", Subject: "replica asia-east/asia-east-1"},
			{Severity: "warning", Code: "clock-skew", Subject: "replica asia-east/asia-east-2"},
			{Severity: "warning", Code: "clock-skew", Subject: "replica eu-central/eu-central-0"},
			{Severity: "warning", Code: "clock-skew", Subject: "replica eu-central/eu-central-1"},
		},
		wantText: "set the clock of this replica (us-west-0)",
	}, {
		name:       "builds differ",
		setup:      func(v *View) { v.member("eu-central-0").Build = "v2" },
		wantStatus: "v2 on eu-central/eu-central-0",
	}, {
		name:  "the replicas do not support the region's protocol",
		setup: func(v *View) { v.About.Protocol = state.Protocol + 1 },
		want: []finding{
			{Severity: "error", Code: "protocol-range", Subject: "replica us-west-0"},
			{Severity: "error", Code: "protocol-range", Subject: "replica us-west-1"},
			{Severity: "error", Code: "protocol-range", Subject: "replica us-west-2"},
		},
		wantText: fmt.Sprint("supports protocol ", state.Protocol+1),
	}, {
		name:     "a replica is too old",
		setup:    func(v *View) { v.member("eu-central-0").MaxProtocol = raftprotocol.OldestPeer - 1 },
		want:     []finding{{Severity: "error", Code: "replica-too-old", Subject: "replica eu-central/eu-central-0"}},
		wantText: "upgrade it to " + raftprotocol.OldestPeerRelease + " first",
	}, {
		name: "a replica holds the protocol back",
		setup: func(v *View) {
			m := v.member("us-west-1")
			m.MinProtocol = 0
			m.MaxProtocol = 0
			v.About.Protocol = 0
			for _, name := range []string{"us-west-0", "us-west-2"} {
				v.member(name).MinProtocol = 0
			}
		},
		wantStatus: "cannot use newer features",
	}, {
		name:       "DNS is off",
		setup:      func(v *View) { v.DNS = false },
		wantStatus: "--dns HOST:PORT",
	}}
}

func identityCases() []problemCase {
	return []problemCase{{
		name:     "there is no certificate",
		setup:    func(v *View) { v.certificates().Renewal = identity.RenewerState{} },
		want:     []finding{{Severity: "error", Code: "certificate-expiring", Subject: "certificate of us-west-0"}},
		wantText: "none",
	}, {
		name:     "the certificate expired",
		setup:    func(v *View) { v.certificates().Renewal.NotAfter = noon.Add(-time.Hour) },
		want:     []finding{{Severity: "error", Code: "certificate-expiring", Subject: "certificate of us-west-0"}},
		wantText: "1h0m0s ago",
	}, {
		name: "the certificate is about to expire",
		setup: func(v *View) {
			renewal := &v.certificates().Renewal
			renewal.NotBefore = noon.Add(-20 * time.Hour)
			renewal.NotAfter = noon.Add(4 * time.Hour)
			renewal.Life = 24 * time.Hour
		},
		want:     []finding{{Severity: "warning", Code: "certificate-expiring", Subject: "certificate of us-west-0"}},
		wantText: "4h0m0s left",
	}, {
		name: "renewal fails",
		setup: func(v *View) {
			v.certificates().Renewal.Failures = 2
			v.certificates().Renewal.LastError = errors.New("refused")
		},
		want:     []finding{{Severity: "warning", Code: "certificate-expiring", Subject: "certificate of us-west-0"}},
		wantText: "refused",
	}, {
		name:  "the intermediate expires soon",
		setup: func(v *View) { v.certificates().Chain[1].NotAfter = noon.Add(time.Hour) },
		want: []finding{{
			Severity: "warning",
			Code:     "intermediate-expiring",
			Subject:  "the intermediate certificate of region us-west",
		}},
		wantText: "1h0m0s left\nrun federator ca status",
	}, {
		name:     "the intermediate has expired",
		setup:    func(v *View) { v.certificates().Chain[1].NotAfter = noon.Add(-time.Hour) },
		want:     []finding{{Severity: "error", Code: "intermediate-expiring", Subject: "the intermediate certificate of region us-west"}},
		wantText: "expired 1h0m0s ago",
	}, {
		name:     "the root has expired",
		setup:    func(v *View) { v.certificates().Chain[2].NotAfter = noon.Add(-time.Hour) },
		want:     []finding{{Severity: "error", Code: "root-expiring", Subject: "the root certificate of region us-west"}},
		wantText: "expired 1h0m0s ago",
	}, {
		name:     "there is no trust list",
		setup:    func(v *View) { v.Trust = identity.List{} },
		want:     []finding{{Severity: "error", Code: "trust-list", Subject: "trust list of us-west-0"}},
		wantText: "cannot verify any peer",
	}, {
		name:     "the trust list is old",
		setup:    func(v *View) { v.PublishedTrustSequence = 4 },
		want:     []finding{{Severity: "warning", Code: "trust-list", Subject: "trust list of us-west-0"}},
		wantText: "list 4",
	}, {
		name:     "the trust list lacks this region",
		setup:    func(v *View) { v.Trust.Intermediates = nil },
		want:     []finding{{Severity: "error", Code: "trust-list", Subject: "trust list of us-west-0"}},
		wantText: "not listed",
	}, {
		name:     "the trust list has another CA for this region",
		setup:    func(v *View) { v.OwnCA = identity.KeyID{0xff} },
		want:     []finding{{Severity: "error", Code: "trust-list", Subject: "trust list of us-west-0"}},
		wantText: "another CA",
	}, {
		name: "the trust list revokes this region",
		setup: func(v *View) {
			v.Trust.Intermediates = nil
			v.Trust.Revoked = []identity.Revocation{{Region: "us-west"}}
		},
		want:     []finding{{Severity: "error", Code: "region-removed", Subject: "region us-west"}},
		wantText: "empty the data directories and run federator join TOKEN --region us-west --cluster us-west-0. Until then the region serves only its own clients",
	}, {
		name: "the trust list revokes this Kubernetes region",
		setup: func(v *View) {
			v.Trust.Intermediates = nil
			v.Trust.Revoked = []identity.Revocation{{Region: "us-west"}}
			v.Pods = Pods{"fed", "federator"}
		},
		want:     []finding{{Severity: "error", Code: "region-removed", Subject: "region us-west"}},
		wantText: "federator unlink --context CLUSTER --from OTHER --uninstall, then federator join --context CLUSTER --to OTHER --install",
	}, {
		name: "a secret is damaged",
		setup: func(v *View) {
			v.Secrets = []state.Secret{{Name: "gossip/keyring"}}
			v.LockedSecrets["gossip/keyring"] = errors.New("damaged")
		},
		want:     []finding{{Severity: "error", Code: "secret-locked", Subject: "secret gossip/keyring"}},
		wantText: "damaged",
	}, {
		name: "a voter cannot unseal",
		setup: func(v *View) {
			v.Secrets = []state.Secret{{Name: "ca/intermediate"}}
			v.LockedSecrets["ca/intermediate"] = identity.ErrNotRecipient
		},
		want:     []finding{{Severity: "warning", Code: "secret-locked", Subject: "secret ca/intermediate"}},
		wantText: "the leader seals the secret",
	}, {
		name: "a standby need not unseal",
		setup: func(v *View) {
			v.Secrets = []state.Secret{{Name: "ca/intermediate"}}
			v.LockedSecrets["ca/intermediate"] = identity.ErrNotRecipient
			v.member("us-west-0").Role = "standby"
		},
	}}
}

func serviceCases() []problemCase {
	put := func(s *catalog.Service) func(*View) {
		return func(v *View) { v.Services = []*catalog.Service{s} }
	}
	conflict := serviceOf("checkout", catalog.Healthy)
	conflict.Conflicts = []catalog.Conflict{{Reason: catalog.PortConflict, Cluster: "us-west-0", Message: "ports differ"}}
	return []problemCase{{
		name:     "a source cannot be read",
		setup:    func(v *View) { v.Clusters[0].SourceError = "line 3: bad" },
		want:     []finding{{Severity: "error", Code: "source", Subject: "cluster asia-east-0 of asia-east"}},
		wantText: "line 3: bad",
	}, {
		name:     "pods cannot be attested",
		setup:    func(v *View) { v.certificates().AttestError = errors.New("may not create tokenreviews") },
		want:     []finding{{Severity: "warning", Code: "pods-unattested", Subject: "pods of cluster us-west-0"}},
		wantText: "may not create",
	}, {
		name:     "pod certificates cannot be signed",
		setup:    func(v *View) { v.certificates().PodSigningError = errors.New("not permitted to sign") },
		want:     []finding{{Severity: "warning", Code: "pods-unsigned", Subject: "pods of cluster us-west-0"}},
		wantText: "not permitted",
	}, {
		name:     "a cluster has no health owner",
		setup:    func(v *View) { v.Clusters[0].HealthOwner, v.Clusters[0].endpoints = "", 4 },
		want:     []finding{{Severity: "warning", Code: "unowned-health", Subject: "cluster asia-east-0 of asia-east"}},
		wantText: "join one",
	}, {
		name:     "clusters disagree",
		setup:    put(conflict),
		want:     []finding{{Severity: "warning", Code: "service-conflict", Subject: "service shop/checkout"}},
		wantText: "ports differ",
	}, {
		name:  "the last endpoint of a service stops",
		setup: put(serviceOf("checkout", catalog.Draining)),
	}, {
		name:     "a service is exported without endpoints",
		setup:    put(serviceOf("checkout")),
		want:     []finding{{Severity: "info", Code: "no-endpoints", Subject: "service shop/checkout in cluster us-west-0"}},
		wantText: "without any",
	}, {
		name:     "nothing of a service is healthy",
		setup:    put(serviceOf("checkout", catalog.Unhealthy, catalog.Draining)),
		want:     []finding{{Severity: "error", Code: "no-healthy-endpoint", Subject: "service shop/checkout"}},
		wantText: "none of 2",
	}, {
		name: "no pod of a service is ready",
		setup: func(v *View) {
			pods := serviceOf("checkout", catalog.Unhealthy)
			pods.Backends[0].Set.Source = kubeOrigin
			put(pods)(v)
		},
		want:     []finding{{Severity: "error", Code: "no-healthy-endpoint", Subject: "service shop/checkout"}},
		wantText: "clients get no endpoint; their pods are not ready",
	}, {
		name: "health is not decided yet",
		setup: both(put(serviceOf("checkout", catalog.Unknown)), func(v *View) {
			v.Services[0].Backends[0].Set.Check = &catalog.Check{}
		}),
		want:     []finding{{Severity: "warning", Code: "health-unknown", Subject: "service shop/checkout"}},
		wantText: "none of 1",
	}, {
		name:  "nothing of a region is healthy",
		setup: put(twoRegionService("checkout", catalog.Unhealthy, catalog.Healthy)),
		want: []finding{{
			Severity: "warning",
			Code:     "no-healthy-endpoint-in-region",
			Subject:  "service shop/checkout in region us-west",
		}},
		wantText: "none of 1",
	}, {
		name: "the port of xDS is taken",
		setup: func(v *View) {
			v.xds().XDS = &pb.XDSServer{Error: "waits for xDS: the port is taken; stop that server"}
		},
		want:     []finding{{Severity: "warning", Code: "xds-port", Subject: healthyView().replicaSubject()}},
		wantText: "taken\nstop that",
	}, {
		name: "an xDS client misspells its target",
		setup: func(v *View) {
			v.xds().XDS = &pb.XDSServer{
				Clients: []*pb.XDSClient{{
					Id:            "a/1",
					Identity:      "ID",
					Address:       "AT",
					Subscriptions: []*pb.XDSSubscription{{Unknown: []string{"chekout.shop"}}},
				}},
			}
		},
		want:     []finding{{Severity: "info", Code: "xds-unknown", Subject: "xDS client a/1 (ID at AT)"}},
		wantText: "chekout.shop",
	}, {
		name:     "a degraded endpoint still serves",
		setup:    put(serviceOf("checkout", catalog.Degraded)),
		want:     []finding{{Severity: "info", Code: "endpoint-unhealthy", Subject: "service shop/checkout"}},
		wantText: "is degraded",
	}}
}

func writeCases() []problemCase {
	key := catalog.ObjectKey{Kind: catalog.KindPolicy, Name: "default"}
	lost := func(ago time.Duration) func(*View) {
		return func(v *View) {
			v.Conflicts = map[catalog.ObjectKey][]state.Overwritten{
				key: {{
					At:       noon.Add(-ago),
					Conflict: true,
					Object:   catalog.Object{Actor: "eve", Version: catalog.ObjectVersion{Region: "eu-central"}},
				}},
			}
		}
	}
	evacuateSince := func(v *View, region string, started time.Time) {
		e := testcatalog.Evacuations(region)[0]
		e.Started = started
		e.Shape.Hold = catalog.Duration(time.Hour)
		e.Object = object(catalog.KindScopedEvacuation, region, e.ScopedEvacuation)
		snapshot := snapshotOf[*evacuation.Snapshot](v)
		snapshot.Scoped = append(snapshot.Scoped, e)
		for _, s := range v.Services {
			s.Evacuations = snapshot.Scoped
		}
	}
	evacuate := func(v *View, region string) { evacuateSince(v, region, noon) }
	return []problemCase{{
		name: "a policy names an unknown region",
		setup: func(v *View) {
			v.Objects = []*catalog.Object{object(catalog.KindPolicy, "default", catalog.Policy{RegionOrder: []string{"mars", "us-west"}})}
		},
		want:     []finding{{Severity: "warning", Code: "policy-region", Subject: "policy default"}},
		wantText: "mars",
	}, {
		name: "a policy lets only another region serve",
		setup: func(v *View) {
			v.Conditions.Policies = persistent.Of(map[string]catalog.Policy{"default": {FailoverRegions: []string{"mars"}}})
		},
		want:     []finding{{Severity: "error", Code: "policy-excludes-all", Subject: "service shop/checkout"}},
		wantText: "lets only mars serve",
	}, {
		name: "a policy of release 0.7 ignores the default policy",
		setup: func(v *View) {
			v.Conditions.Policies = persistent.Of(map[string]catalog.Policy{
				"default": {OverprovisioningPercent: 200}, "shop/checkout": {},
				"shop/same": {OverprovisioningPercent: 100}, "shop/explicit": {Inherit: new(false)},
			})
		},
		want:     []finding{{Severity: "warning", Code: "policy-not-inheriting", Subject: "policy shop/checkout"}},
		wantText: "inherit: false",
	}, {
		name: "a policy names an unknown service",
		setup: func(v *View) {
			v.Objects = []*catalog.Object{object(catalog.KindPolicy, "shop/gone", catalog.Policy{})}
		},
		want:     []finding{{Severity: "info", Code: "policy-unused", Subject: "policy shop/gone"}},
		wantText: "no cluster exports such",
	}, {
		name: "a policy cannot be read",
		setup: func(v *View) {
			v.Objects = []*catalog.Object{object(catalog.KindPolicy, "default", "?")}
		},
		want:     []finding{{Severity: "error", Code: "policy-unreadable", Subject: "policy default"}},
		wantText: "upgrade",
	}, {
		name: "a policy of a cluster is refused",
		setup: func(v *View) {
			v.policies().Policies = []catalog.PolicyStanding{
				clusterPolicy(catalog.StandsRefused, "mars"),
			}
		},
		want:     []finding{{Severity: "warning", Code: "policy-refused", Subject: "ResolutionPolicy shop/nearest of cluster west-1"}},
		wantText: "refused by export rule payments",
	}, {
		name: "an older policy overrides that of a cluster",
		setup: func(v *View) {
			older := clusterPolicy(catalog.StandsInForce, "us-west")
			older.Cluster = "east-1"
			differing, equal := clusterPolicy(catalog.StandsBehindOlder, "eu-central"), clusterPolicy(catalog.StandsBehindOlder, "us-west")
			differing.Winner = older.PolicyOrigin
			equal.Winner = older.PolicyOrigin
			equal.Cluster = "west-2"
			v.policies().Policies = []catalog.PolicyStanding{older, differing, equal}
		},
		want:     []finding{{Severity: "warning", Code: "policy-overridden", Subject: "ResolutionPolicy shop/nearest of cluster west-1"}},
		wantText: "ResolutionPolicy shop/nearest of cluster east-1 takes precedence",
	}, {
		name: "an operator's policy overrides that of a cluster",
		setup: func(v *View) {
			v.policies().Policies = []catalog.PolicyStanding{clusterPolicy(catalog.StandsBehindOperator, "eu-central")}
		},
		want:     []finding{{Severity: "info", Code: "policy-overridden", Subject: "ResolutionPolicy shop/nearest of cluster west-1"}},
		wantText: "federator get resolutionpolicy shop/checkout",
	}, {
		name: "a policy of a cluster names an unknown region",
		setup: func(v *View) {
			v.policies().Policies = []catalog.PolicyStanding{
				clusterPolicy(catalog.StandsInForce, "mars"),
				clusterPolicy(catalog.StandsInForce, "us-west"),
			}
		},
		want:     []finding{{Severity: "warning", Code: "policy-region", Subject: "ResolutionPolicy shop/nearest of cluster west-1"}},
		wantText: "mars",
	}, {
		name:       "a region is evacuated",
		setup:      func(v *View) { evacuate(v, "eu-central") },
		wantStatus: `actor:"ada"`,
	}, {
		name: "an evacuation ends soon",
		setup: func(v *View) {
			evacuateSince(v, "eu-central", noon.Add(-55*time.Minute))
		},
		want: []finding{
			{Severity: "warning", Code: "evacuation-ending", Subject: "region eu-central"},
		},
		wantText: "begins to return in 5m0s",
	}, {
		name:  "an evacuation names no region",
		setup: func(v *View) { evacuate(v, "mars") },
		want: []finding{
			{Severity: "warning", Code: "evacuation-ignored", Subject: "region mars"},
		},
		wantText: "there is no region mars",
	}, {
		name:  "an evacuation is ignored",
		setup: func(v *View) { evacuate(v, "us-west") },
		want: []finding{
			{Severity: "warning", Code: "evacuation-ignored", Subject: "region us-west"},
		},
		wantText: "shop/checkout",
	}, {
		name:     "a write was lost today",
		setup:    lost(time.Hour),
		want:     []finding{{Severity: "warning", Code: "write-lost", Subject: "policy/default"}},
		wantText: "by eve",
	}, {
		name:     "a write was lost last week",
		setup:    lost(7 * 24 * time.Hour),
		want:     []finding{{Severity: "info", Code: "write-lost", Subject: "policy/default"}},
		wantText: "by eve",
	}, {
		name: "a write is refused for its clock",
		setup: func(v *View) {
			v.Refused = []state.RefusedObject{{ObjectKey: key, Region: "eu-central", Reason: "1h ahead", Skew: catalog.Duration(time.Hour)}}
		},
		want:     []finding{{Severity: "error", Code: "write-refused", Subject: "policy/default"}},
		wantText: "with NTP",
	}, {
		name: "a write is refused for its form",
		setup: func(v *View) {
			v.Refused = []state.RefusedObject{{ObjectKey: key, Region: "eu-central", Reason: "too large"}}
		},
		want:     []finding{{Severity: "error", Code: "write-refused", Subject: "policy/default"}},
		wantText: "too large",
	}, {
		name: "an operator has written before its deletion, and after it",
		setup: func(v *View) {
			write := func(kind catalog.ObjectKind, name string, ago time.Duration) *catalog.Object {
				o := &catalog.Object{ObjectKey: catalog.ObjectKey{Kind: kind, Name: name}, Actor: "spiffe://acme.example/operator/cy",
					Version: catalog.ObjectVersion{Generation: 1, HLC: v.Now.Add(-ago).UnixNano(), Region: "eu-central"}}
				v.Objects = append(v.Objects, o)
				return o
			}
			v.About.Protocol = state.Protocol
			write(catalog.KindDeparture, "before", 3*time.Hour)
			write(catalog.KindOperator, "cy", 2*time.Hour).Deleted = true
			write(catalog.KindDeparture, "after", time.Hour)
			write(catalog.KindOperator, "eve", time.Hour) // which is suspended instead
		},
		want:     []finding{{Severity: "warning", Code: "write-after-deletion", Subject: "departure/after"}},
		wantText: "operator cy wrote it in region eu-central",
	}, {
		name: "an evacuation that has ended is dated in the future",
		setup: func(v *View) {
			v.Objects = append(v.Objects, &catalog.Object{ObjectKey: catalog.ObjectKey{Kind: catalog.KindEvacuation, Name: "us-west"},
				Version: catalog.ObjectVersion{Generation: 1, HLC: v.Now.Add(3 * time.Hour).UnixNano(), Region: "eu-central"}})
		},
		want:     []finding{{Severity: "warning", Code: "write-ahead", Subject: "evacuation/us-west"}},
		wantText: "region eu-central has dated it 3h",
	}}
}

// clusterPolicy returns a policy of cluster west-1 for shop/checkout that names a region.
func clusterPolicy(standing catalog.Standing, region string) catalog.PolicyStanding {
	p := catalog.PolicyStanding{Standing: standing, PolicyClaim: catalog.PolicyClaim{
		PolicyOrigin:  catalog.PolicyOrigin{Cluster: "west-1", Namespace: "shop", Name: "nearest"},
		ClusterPolicy: catalog.ClusterPolicy{Service: "checkout", CreatedAt: noon, Policy: catalog.Policy{RegionOrder: []string{region}}},
	}}
	if standing == catalog.StandsRefused {
		p.Rules = []string{"payments"}
	}
	return p
}

func TestOnlyAMemberAdvisesLocatingARestoredRegion(t *testing.T) {
	for name, remove := range map[string]func(*View){
		"a member":                   nil,
		"removed, says a region":     func(v *View) { v.region("eu-central").Link.RemovedEpoch = 1 },
		"removed, says the registry": func(v *View) { v.region("us-west").Record = &catalog.Region{Epoch: 1, Removed: true} },
		"removed, says the trust list": func(v *View) {
			v.Trust.Intermediates = nil
			v.Trust.Revoked = []identity.Revocation{{Region: "us-west"}}
		},
	} {
		v := healthyView()
		v.Conditions.Isolated = true
		v.region("eu-central").Reach = catalog.Silent
		if remove != nil {
			remove(v)
		}
		if found := v.check().String(); strings.Contains(found, "region locate") != (remove == nil) {
			t.Errorf("%s: %s", name, found)
		}
	}
}

// Of 100 equal problems, 20 (health.MaxPerCode) are listed. Two lines follow: one for the other 80, and an unrelated one.
func TestCheckLimitsProblemsPerCode(t *testing.T) {
	v := healthyView()
	for i := range 100 {
		v.Services = append(v.Services, serviceOf(fmt.Sprintf("s%d", i), catalog.Unhealthy))
	}
	v.Services[0].Conflicts = []catalog.Conflict{{Message: "ports differ"}}
	found := v.check().GetProblems()
	if len(found) != health.MaxPerCode+2 {
		t.Fatalf("expected %d problems, found %d: %v", health.MaxPerCode+2, len(found), found)
	}
	if summary := found[health.MaxPerCode]; summary.GetSubject() != "80 more" {
		t.Errorf("expected a summary of 80 more problems, found %v", summary)
	}
	if last := found[health.MaxPerCode+1]; last.GetCode() != "service-conflict" {
		t.Errorf("expected service-conflict as the last problem, found %v", last)
	}
}

// The warning about expiry is relative to the certificate's lifetime, here two minutes. It appears only in the last quarter.
func TestCheckAcceptsShortLivedCertificate(t *testing.T) {
	v := healthyView()
	v.certificates().Renewal = identity.RenewerState{
		NotBefore: noon.Add(-time.Minute - identity.Backdate), NotAfter: noon.Add(time.Minute), Life: 2 * time.Minute, RenewAt: noon,
	}
	if found := v.check().GetProblems(); len(found) > 0 {
		t.Errorf("expected no problem at half of two minutes, found %v", found)
	}
	v.certificates().Renewal.NotAfter = noon.Add(29 * time.Second)
	if found := v.check().GetProblems(); len(found) != 1 || found[0].GetCode() != "certificate-expiring" {
		t.Errorf("expected certificate-expiring in the last quarter, found %v", found)
	}
}
