package diagnose

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/federation/gossip"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/peering/pb"
	"github.com/federator/federator/peering/replication"
)

var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// healthyView is a view in which nothing is wrong: three regions of three replicas in
// three clusters each.
func healthyView() *View {
	v := &View{
		Now: noon, Self: replicaOf("us-west", "us-west-0", "us-west-0"), Started: noon.Add(-time.Hour), DNS: true,
		About: state.About{Region: "us-west", Epoch: 1, Protocol: 1}, CommonProtocol: 1,
		Stats: state.Stats{Leader: "us-west-1.diskus-west-1", Version: catalog.Version{Epoch: 1, Seq: 9}},
		Conditions: &catalog.Conditions{Region: "us-west", Reach: map[string]catalog.Reach{}, Policies: map[string]catalog.Policy{},
			Evacuations: map[string]catalog.Evacuation{}},
		PublishedTrustSequence: 3,
		Trust:                  identity.List{Sequence: 3, Intermediates: []identity.ListedIntermediate{{Region: "us-west", Epoch: 1}}},
		LockedSecrets:          map[string]error{},
		Features:               healthyFeatures(),
	}
	for _, region := range []string{"asia-east", "eu-central", "us-west"} {
		r := &RegionView{Name: region, Own: region == "us-west", Version: catalog.Version{Epoch: 1, Seq: 9}, replicas: 3, alive: 3, heard: noon}
		if !r.Own {
			r.Link = &replication.LinkStatus{Region: region, Version: r.Version, Announced: r.Version, LastEvent: noon.Add(-time.Second), Synced: true}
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

func serviceOf(name string, health ...catalog.Health) *catalog.Service {
	s := set("us-west-0", "file", name)
	for i := range health {
		s.Endpoints = append(s.Endpoints, catalog.Endpoint{ID: fmt.Sprint(i)})
	}
	return &catalog.Service{Name: s.Service, Backends: []catalog.Backend{{Region: "us-west", Set: &s, Health: health}}}
}

// spreadOf is a service with one endpoint in each of two regions.
func spreadOf(name string, west, central catalog.Health) *catalog.Service {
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

func object(kind catalog.ObjectKind, name string, spec any) *catalog.Object {
	b, err := json.Marshal(spec)
	if err != nil {
		panic(err)
	}
	return &catalog.Object{ObjectKey: catalog.ObjectKey{Kind: kind, Name: name}, Spec: b, Actor: "ada", Version: catalog.ObjectVersion{Generation: 1, HLC: noon.UnixNano(), Region: "us-west"}}
}

func TestCheckHealthyView(t *testing.T) {
	if found := healthyView().check().GetProblems(); len(found) != 0 {
		t.Errorf("expected nothing, found %v", found)
	}
}

// problemCase is one thing gone wrong, and what check must say of it: the severity,
// the code and the subject of each problem, in order, and words of the first.
type problemCase struct {
	name  string
	setup func(*View)
	want  string
	words string
}

var _ = provoke(slices.Concat(raftTroubles(), regionTroubles(), clockTroubles(), identityTroubles(), serviceTroubles(), importTroubles(), writeTroubles())...)

func TestCheckReportsEveryProblem(t *testing.T) {
	for _, c := range problemCases {
		t.Run(c.name, c.run)
	}
}

func (c problemCase) run(t *testing.T) {
	v := healthyView()
	c.setup(v)
	var lines, words []string
	for _, p := range v.check().GetProblems() {
		lines = append(lines, p.GetSeverity()+" "+p.GetCode()+" "+p.GetSubject())
		words = append(words, p.GetExpected()+"|"+p.GetFound()+"|"+p.GetAction())
		if p.GetExpected() == "" || p.GetFound() == "" || p.GetAction() == "" {
			t.Errorf("%s says too little: %v", p.GetCode(), p)
		}
	}
	if got := strings.Join(lines, "; "); got != c.want {
		t.Errorf("expected %q, found %q", c.want, got)
	}
	if all := strings.Join(words, "\n"); !strings.Contains(all, c.words) {
		t.Errorf("expected the words %q in:\n%s", c.words, all)
	}
}

func raftTroubles() []problemCase {
	dead := func(names ...string) func(*View) {
		return func(v *View) {
			for _, name := range names {
				v.member(name).Liveness = "dead"
			}
		}
	}
	return []problemCase{
		{"a replica waits for something", func(v *View) { v.WaitingFor = []string{"the first catalog"} }, "warning not-ready replica us-west-0", "the first catalog"},
		{"the state machine halted", func(v *View) { v.RaftErrors = []error{state.ErrHalted} }, "error raft-halted replica us-west-0", "run a newer release"},
		{"a disk is full", func(v *View) { v.RaftErrors = []error{&state.Error{Code: "disk", Message: "no space left"}} }, "error disk replica us-west-0", "no space left"},
		{"a disk is nearly full", func(v *View) { v.RaftErrors = []error{&state.Error{Code: "disk-low", Message: "9 MiB are free"}} }, "warning disk-low replica us-west-0", "9 MiB are free"},
		{"a disk hangs", func(v *View) {
			v.RaftErrors = []error{&state.Error{Code: "disk-hung", Message: "the disk of /data hangs"}, &state.NotLeaderError{}}
			v.Stats.Leader, v.WaitingFor = "", []string{"its disk"}
		}, "error disk-hung replica us-west-0", "the disk of /data hangs"},
		{"the standbys are not promoted", func(v *View) { v.Stats.Servers[1].Voter, v.Stats.Servers[2].Voter = false, false },
			"warning few-voters region us-west", "only 1 of 3 replicas vote"},
		{"a standby has just joined", func(v *View) { v.Stats.Servers[2].Voter, v.member("us-west-2").JoinedAt = false, v.Now },
			"info few-voters region us-west", "only 2 of 3 replicas vote"},
		{"a disk is slow", func(v *View) { v.RaftErrors = []error{&state.Error{Code: "disk-slow", Message: "writes take 2s"}} }, "warning disk-slow replica us-west-0", "writes take 2s"},
		{"something unforeseen is wrong with Raft", func(v *View) { v.RaftErrors = []error{errors.New("odd")} }, "error raft replica us-west-0", "odd"},
		{"an election is under way", func(v *View) { v.Stats.Leader = "" }, "error no-leader region us-west", "3 of 3 voters answer"},
		{"the quorum is lost", func(v *View) { v.Stats.Leader = ""; dead("us-west-1", "us-west-2")(v) },
			"error quorum-lost region us-west; warning replica-dead replica us-west-1; warning replica-dead replica us-west-2", "federator region recover"},
		{"this replica lags", func(v *View) { v.Stats.CommitIndex = 5000 }, "warning raft-lag replica us-west-0", "5000 changes behind"},
		{"a voter is dead", dead("us-west-2"), "warning replica-dead replica us-west-2", "it is dead, and it is a voter"},
		{"there are two replicas", func(v *View) { v.region("us-west").replicas = 2 }, "warning few-replicas region us-west", "one voter and a standby"},
		{"there is one replica", func(v *View) { v.region("us-west").replicas = 1 }, "warning few-replicas region us-west", "add two more"},
		{"there are two pods", func(v *View) {
			v.region("us-west").replicas, v.Pods = 2, Pods{"federator-system", "federator"}
		}, "warning few-replicas region us-west", "kubectl -n federator-system scale statefulset federator --replicas=3"},
		{"a pod is dead", func(v *View) { dead("us-west-2")(v); v.Pods, v.Self.Cluster = Pods{"fed", "us-west"}, "us-west-2" },
			"warning replica-dead replica us-west-2", "kubectl -n fed describe pod us-west-2"},
		{"a replica is dead that is no pod", func(v *View) { dead("us-west-2")(v); v.Pods = Pods{"fed", "us-west"} },
			"warning replica-dead replica us-west-2", "federator leave us-west-2"},
		{"a cluster holds the quorum", func(v *View) { v.member("us-west-1").Cluster = "us-west-0" }, "warning cluster-holds-quorum cluster us-west-0", "at most 1 of 3 voters"},
		{"the import cache cannot be written", func(v *View) { v.CacheError = errors.New("read-only") }, "warning import-cache replica us-west-0", "read-only"},
		{"the epoch is missing", func(v *View) { v.About.NeedsEpoch = true }, "error needs-epoch region us-west", "recovered or restored"},
		{"the objects may be old", func(v *View) { v.About.ObjectsSuspect = true }, "warning objects-suspect region us-west", "synchronized"},
		{"another region knows us as removed", func(v *View) { v.region("eu-central").Link.RemovedEpoch = 1 }, "error region-removed region us-west", "rejoin"},
		{"another region knows our pods as removed", func(v *View) { v.region("eu-central").Link.RemovedEpoch, v.Pods = 1, Pods{"fed", "federator"} },
			"error region-removed region us-west", "federator unlink --context CLUSTER --from OTHER --uninstall, then federator join --context CLUSTER --to OTHER --install"},
		{"the registry knows our pods as removed", func(v *View) {
			v.region("us-west").Record, v.Pods = &catalog.Region{Epoch: 1, Removed: true}, Pods{"fed", "federator"}
		}, "error region-removed region us-west", "federator unlink --context CLUSTER --from OTHER --uninstall, then federator join --context CLUSTER --to OTHER --install"},
		{"the registry knows us as removed", func(v *View) { v.region("us-west").Record = &catalog.Region{Epoch: 1, Removed: true} }, "error region-removed region us-west", "rejoin"},
	}
}

func regionTroubles() []problemCase {
	reach := func(to catalog.Reach) func(*View) {
		return func(v *View) { v.region("eu-central").Reach = to }
	}
	return []problemCase{
		{"a region is silent", reach(catalog.Silent), "warning region-silent region eu-central", "probing its endpoints"},
		{"a region lost its control plane", reach(catalog.ControlPlaneLost), "error region-control-plane-lost region eu-central", "serving the last known state"},
		{"a region is out", reach(catalog.Out), "error region-out region eu-central", "federator region remove eu-central"},
		{"a removed region is nobody's problem", func(v *View) {
			reach(catalog.Out)(v)
			v.region("eu-central").Record = &catalog.Region{Epoch: 1, Removed: true}
		}, "", ""},
		{"we are isolated", func(v *View) {
			v.Conditions.Isolated = true
			v.region("eu-central").Reach = catalog.Silent
		}, "error isolated region us-west", "the fault is probably here"},
		{"a stream is stale", func(v *View) {
			l := v.region("eu-central").Link
			l.LastEvent, l.Error = noon.Add(-time.Minute), "connection refused"
		}, "warning stream-stale region eu-central", "connection refused"},
		{"a stream lags", func(v *View) { v.region("eu-central").Link.Announced.Seq = 1009 }, "warning stream-lag region eu-central", "1000 changes"},
		{"nothing of a region is known", func(v *View) {
			r := v.region("eu-central")
			r.Version, r.Link.Error = catalog.Version{}, "no replica has answered yet"
		}, "warning region-unknown region eu-central", "no replica has answered yet"},
		{"a replica elsewhere is dead", func(v *View) { v.member("eu-central-1").Liveness = "dead" }, "warning replica-dead replica eu-central/eu-central-1", "other replicas of its region answer"},
	}
}

func clockTroubles() []problemCase {
	skew := func(by time.Duration, names ...string) func(*View) {
		return func(v *View) {
			for _, name := range names {
				v.member(name).Skew = by
			}
		}
	}
	return []problemCase{
		{"a clock is a little off", skew(-3*time.Second, "eu-central-0"), "warning clock-skew replica eu-central/eu-central-0", "3s behind"},
		{"a clock is an hour off", skew(time.Hour, "eu-central-0"), "error clock-skew replica eu-central/eu-central-0", "1h0m0s ahead"},
		{"a clock within a second is well", skew(900*time.Millisecond, "eu-central-0"), "", ""},
		{"our own clock is off", skew(2*time.Second, "asia-east-0", "asia-east-1", "asia-east-2", "eu-central-0", "eu-central-1"),
			"warning clock-skew replica asia-east/asia-east-0; warning clock-skew replica asia-east/asia-east-1; warning clock-skew replica asia-east/asia-east-2; warning clock-skew replica eu-central/eu-central-0; warning clock-skew replica eu-central/eu-central-1",
			"set the clock of this replica (us-west-0)"},
		{"builds differ", func(v *View) { v.member("eu-central-0").Build = "v2" }, "info mixed-builds the federation", "v2 on eu-central/eu-central-0"},
		{"a replica cannot follow", func(v *View) { v.About.Protocol = state.Protocol + 1 },
			"error protocol-range replica us-west-0; error protocol-range replica us-west-1; error protocol-range replica us-west-2", fmt.Sprint("supports protocol ", state.Protocol+1)},
		{"a replica holds the protocol back", func(v *View) {
			m := v.member("us-west-1")
			m.MinProtocol, m.MaxProtocol = 0, 0
			v.About.Protocol = 0
			for _, name := range []string{"us-west-0", "us-west-2"} {
				v.member(name).MinProtocol = 0
			}
		}, "info protocol-old replica us-west-1", "cannot use newer features"},
		{"DNS is off", func(v *View) { v.DNS = false }, "info dns-off replica us-west-0", "--dns HOST:PORT"},
	}
}

func identityTroubles() []problemCase {
	return []problemCase{
		{"there is no certificate", func(v *View) { v.certificates().Renewal = identity.RenewerState{} }, "error certificate-missing certificate of us-west-0", "none"},
		{"the certificate expired", func(v *View) { v.certificates().Renewal.NotAfter = noon.Add(-time.Hour) }, "error certificate-expired certificate of us-west-0", "1h0m0s ago"},
		{"the certificate is about to expire", func(v *View) {
			v.certificates().Renewal.NotBefore, v.certificates().Renewal.NotAfter, v.certificates().Renewal.Life = noon.Add(-20*time.Hour), noon.Add(4*time.Hour), 24*time.Hour
		},
			"warning certificate-expiring certificate of us-west-0", "4h0m0s left"},
		{"renewal fails", func(v *View) {
			v.certificates().Renewal.Failures, v.certificates().Renewal.LastError = 2, errors.New("refused")
		}, "warning renewal-failing certificate of us-west-0", "refused"},
		{"the intermediate ends soon", func(v *View) { v.certificates().Chain[1].NotAfter = noon.Add(time.Hour) }, "warning intermediate-expiring the intermediate certificate of region us-west", "1h0m0s left|run federator ca status"},
		{"the intermediate has expired", func(v *View) { v.certificates().Chain[1].NotAfter = noon.Add(-time.Hour) },
			"error intermediate-expiring the intermediate certificate of region us-west", "expired 1h0m0s ago"},
		{"the root has ended", func(v *View) { v.certificates().Chain[2].NotAfter = noon.Add(-time.Hour) }, "error root-expiring the root certificate of region us-west", "expired 1h0m0s ago"},
		{"there is no trust list", func(v *View) { v.Trust = identity.List{} }, "error trust-list trust list of us-west-0", "cannot verify any peer"},
		{"the trust list is old", func(v *View) { v.PublishedTrustSequence = 4 }, "warning trust-list trust list of us-west-0", "list 4"},
		{"the trust list lacks us", func(v *View) { v.Trust.Intermediates = nil }, "error trust-list trust list of us-west-0", "not listed"},
		{"the trust list revokes us", func(v *View) {
			v.Trust.Intermediates, v.Trust.Revoked = nil, []identity.Revocation{{Region: "us-west"}}
		}, "error region-removed region us-west", "empty the data directories and run federator join TOKEN --region us-west --cluster us-west-0. Until then the region serves only its own clients"},
		{"the trust list revokes our pods", func(v *View) {
			v.Trust.Intermediates, v.Trust.Revoked, v.Pods = nil, []identity.Revocation{{Region: "us-west"}}, Pods{"fed", "federator"}
		}, "error region-removed region us-west", "federator unlink --context CLUSTER --from OTHER --uninstall, then federator join --context CLUSTER --to OTHER --install"},
		{"a secret is damaged", func(v *View) {
			v.Secrets = []state.Secret{{Name: "gossip/keyring"}}
			v.LockedSecrets["gossip/keyring"] = errors.New("damaged")
		}, "error secret-locked secret gossip/keyring", "damaged"},
		{"a voter cannot unseal", func(v *View) {
			v.Secrets = []state.Secret{{Name: "ca/intermediate"}}
			v.LockedSecrets["ca/intermediate"] = identity.ErrNotRecipient
		}, "warning secret-locked secret ca/intermediate", "the leader seals the secret"},
		{"a standby need not unseal", func(v *View) {
			v.Secrets = []state.Secret{{Name: "ca/intermediate"}}
			v.LockedSecrets["ca/intermediate"] = identity.ErrNotRecipient
			v.member("us-west-0").Role = "standby"
		}, "", ""},
	}
}

func serviceTroubles() []problemCase {
	put := func(s *catalog.Service) func(*View) {
		return func(v *View) { v.Services = []*catalog.Service{s} }
	}
	conflict := serviceOf("checkout", catalog.Healthy)
	conflict.Conflicts = []catalog.Conflict{{Reason: catalog.PortConflict, Cluster: "us-west-0", Message: "ports differ"}}
	return []problemCase{
		{"a source cannot be read", func(v *View) { v.Clusters[0].SourceError = "line 3: bad" }, "error source cluster asia-east-0 of asia-east", "line 3: bad"},
		{"pods cannot prove themselves", func(v *View) { v.certificates().AttestError = errors.New("may not create tokenreviews") }, "warning pods-unattested pods of cluster us-west-0", "may not create"},
		{"kubelets get no answer", func(v *View) { v.certificates().PodSigningError = errors.New("not permitted to sign") }, "warning pods-unsigned pods of cluster us-west-0", "not permitted"},
		{"nobody looks after health", func(v *View) { v.Clusters[0].HealthOwner, v.Clusters[0].endpoints = "", 4 }, "warning unowned-health cluster asia-east-0 of asia-east", "join one"},
		{"clusters disagree", put(conflict), "warning service-conflict service shop/checkout", "ports differ"},
		{"the last endpoint of a service stops", put(serviceOf("checkout", catalog.Draining)), "", ""},
		{"a service is exported without endpoints", put(serviceOf("checkout")),
			"info no-endpoints service shop/checkout in cluster us-west-0", "without any"},
		{"nothing of a service is healthy", put(serviceOf("checkout", catalog.Unhealthy, catalog.Draining)), "error no-healthy-endpoint service shop/checkout", "none of 2"},
		{"health is not decided yet", put(serviceOf("checkout", catalog.Unknown)), "warning health-unknown service shop/checkout", "none of 1"},
		{"nothing of a region is healthy", put(spreadOf("checkout", catalog.Unhealthy, catalog.Healthy)), "warning no-healthy-endpoint-in-region service shop/checkout in region us-west", "none of 1"},
		{"the port of xDS is taken", func(v *View) {
			v.xds().XDS = &pb.XDSServer{Error: "waits for xDS: the port is taken; stop that server"}
		}, "warning xds-port " + healthyView().replicaSubject(), "taken|stop that"},
		{"an xDS client misspells its target", func(v *View) {
			v.xds().XDS = &pb.XDSServer{Clients: []*pb.XDSClient{{Id: "a/1", Identity: "ID", Address: "AT", Subscriptions: []*pb.XDSSubscription{{Unknown: []string{"chekout.shop"}}}}}}
		}, "info xds-unknown xDS client a/1 (ID at AT)", "chekout.shop"},
		{"degraded is enough", put(serviceOf("checkout", catalog.Degraded)), "info endpoint-unhealthy service shop/checkout", "is degraded"},
	}
}

func writeTroubles() []problemCase {
	key := catalog.ObjectKey{Kind: catalog.KindPolicy, Name: "default"}
	lost := func(ago time.Duration) func(*View) {
		return func(v *View) {
			v.Conflicts = map[catalog.ObjectKey][]state.Overwritten{key: {{At: noon.Add(-ago), Conflict: true, Object: catalog.Object{Actor: "eve", Version: catalog.ObjectVersion{Region: "eu-central"}}}}}
		}
	}
	evacuate := func(v *View, region string) {
		e := catalog.Evacuation{Region: region, Started: noon, Duration: catalog.Duration(time.Hour)}
		v.Conditions.Evacuations[region] = e
		v.Objects = append(v.Objects, object(catalog.KindEvacuation, region, e))
	}
	return []problemCase{
		{"a policy names an unknown region", func(v *View) {
			v.Objects = []*catalog.Object{object(catalog.KindPolicy, "default", catalog.Policy{RegionOrder: []string{"mars", "us-west"}})}
		}, "warning policy-region policy default", "mars"},
		{"a policy lets only another region serve", func(v *View) {
			v.Conditions.Policies = map[string]catalog.Policy{"default": {FailoverRegions: []string{"mars"}}}
		}, "error policy-excludes-all service shop/checkout", "lets only mars serve"},
		{"a policy is of no service", func(v *View) {
			v.Objects = []*catalog.Object{object(catalog.KindPolicy, "shop/gone", catalog.Policy{})}
		}, "info policy-unused policy shop/gone", "no cluster exports such"},
		{"a policy cannot be read", func(v *View) {
			v.Objects = []*catalog.Object{object(catalog.KindPolicy, "default", "?")}
		}, "error policy-unreadable policy default", "upgrade"},
		{"a policy of a cluster is refused", func(v *View) {
			v.policies().Policies = []catalog.PolicyStanding{clusterPolicy(catalog.StandsRefused, "mars"), clusterPolicy(catalog.StandsBehindOlder, "mars")}
		}, "warning policy-refused ResolutionPolicy shop/nearest of cluster west-1", "refused by export rule payments"},
		{"a policy of a cluster names an unknown region", func(v *View) {
			v.policies().Policies = []catalog.PolicyStanding{clusterPolicy(catalog.StandsInForce, "mars"), clusterPolicy(catalog.StandsInForce, "us-west")}
		}, "warning policy-region ResolutionPolicy shop/nearest of cluster west-1", "mars"},
		{"a region is evacuated", func(v *View) { evacuate(v, "eu-central") }, "info evacuated region eu-central", "for another 1h0m0s by ada"},
		{"an evacuation is ignored", func(v *View) { evacuate(v, "us-west") }, "warning evacuation-ignored region us-west; info evacuated region us-west", "shop/checkout"},
		{"a write was lost today", lost(time.Hour), "warning write-lost policy/default", "by eve"},
		{"a write was lost last week", lost(7 * 24 * time.Hour), "info write-lost policy/default", "by eve"},
		{"a write is refused for its clock", func(v *View) {
			v.Refused = []state.RefusedObject{{ObjectKey: key, Region: "eu-central", Reason: "1h ahead", Skew: catalog.Duration(time.Hour)}}
		}, "error write-refused policy/default", "with NTP"},
		{"a write is refused for its form", func(v *View) {
			v.Refused = []state.RefusedObject{{ObjectKey: key, Region: "eu-central", Reason: "too large"}}
		}, "error write-refused policy/default", "too large"},
	}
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

func TestCheckLimitsProblemsPerCode(t *testing.T) {
	v := healthyView()
	for i := range 100 {
		v.Services = append(v.Services, serviceOf(fmt.Sprintf("s%d", i), catalog.Unhealthy))
	}
	v.DNS = false
	found := v.check().GetProblems()
	if len(found) != maxPerCode+2 || found[maxPerCode].GetSubject() != "80 more" || found[maxPerCode+1].GetCode() != "dns-off" {
		t.Errorf("expected %d problems, found %d: %v", maxPerCode+2, len(found), found[len(found)-2:])
	}
}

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
