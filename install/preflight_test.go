package install

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/catalog/raftprotocol"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/problem"
)

var now = time.Date(2026, 11, 25, 12, 0, 0, 0, time.UTC)

// cluster returns the facts of an installation with three ready pods, but without a replica's status. Its region is NAME, and
// its cluster NAME-1.
func cluster(name string) *Facts {
	return &Facts{
		Context: name, Namespace: "federator-system", ID: "id-" + name, Server: "v1.34.4", Minor: 34, HasClock: true,
		Definitions: map[string][]string{"serviceexports": {"v1alpha1", "v1beta1"}, "serviceimports": {"v1beta1"}},
		Own: map[string][]string{
			"resolutionpolicies": {"v1alpha1"},
			"drills":             {"v1alpha1"},
			"evacuations":        {"v1alpha1"},
			"egressgateways":     {"v1alpha1"},
			"trafficpolicies":    {"v1alpha1"},
			"telemetrypolicies":  {"v1alpha1"},
			"accesspolicies":     {"v1alpha1"},
			"mtlspolicies":       {"v1alpha1"},
			"namespacepolicies":  {"v1alpha1"},
			"federationpolicies": {"v1alpha1"},
			"rollouts":           {"v1alpha1"},
		},
		HasNamespace: true, Installed: true, Image: "federator:1", Replicas: 3, Ready: 3, Region: name, Cluster: name + "-1",
		Expose: "hostport", Disruptions: true,
		DNS: DNSFacts{Problem: "not looked at", lookup: lookup{resolved: true}},
	}
}

// member returns the facts of a cluster whose replicas respond, and know the given other regions.
func member(name string, others ...string) *Facts {
	f := cluster(name)
	f.Agent = &pb.StatusResponse{
		TrustDomain: "acme.example", Ready: true, Zone: "clusterset.local.", Self: &pb.Replica{Region: name, Cluster: name + "-1"},
		Regions:  []*pb.RegionStatus{{Name: name, Own: true, Reach: "reachable", Freshness: "own", Epoch: 1}},
		Clusters: []*pb.ClusterStatus{{Name: name + "-1", Region: name}},
		Build:    &pb.VersionResponse{MinProtocol: 1, MaxProtocol: raftprotocol.Newest},
	}
	for _, o := range others {
		f.Agent.Regions = append(f.Agent.Regions, &pb.RegionStatus{Name: o, Reach: "reachable", Freshness: "fresh", Epoch: 2, Services: 1})
		f.Agent.Clusters = append(f.Agent.Clusters, &pb.ClusterStatus{Name: o + "-1", Region: o})
	}
	return f
}

// waitingCluster returns the facts of a cluster whose first pod waits for a token.
func waitingCluster(name string) *Facts {
	f := cluster(name)
	f.Ready = 0
	f.Waits = true
	f.NoAnswer = "no agent answers on the socket"
	f.Pods = []Pod{{Name: firstPod, Running: true, Says: "the Secret with a token"}}
	return f
}

// codes returns the severity and the code of each problem, such as "error paused".
func codes(problems []*pb.Problem) []string {
	out := []string{}
	for _, p := range problems {
		out = append(out, p.GetSeverity()+" "+p.GetCode())
	}
	return out
}

// Cluster b (joining) is installed and waits for a token, and cluster a (to) is a healthy member of acme.example. Both use --expose
// hostport. Each case changes something, and lists the severity and code of each problem that join must report.
func TestPreflightProblems(t *testing.T) {
	prefix := netip.MustParsePrefix
	address := netip.MustParseAddr
	for name, test := range map[string]struct {
		change func(joining, to *Facts, w *Wanted)
		want   []string
	}{
		"no problem": {change: func(*Facts, *Facts, *Wanted) {}, want: nil},
		"the joining API server is unreachable": {
			change: func(joining, _ *Facts, _ *Wanted) { joining.Unreachable = "refused" },
			want:   []string{"error api-unreachable"},
		},
		"the member's API server is unreachable": {
			change: func(_, to *Facts, _ *Wanted) { to.Unreachable = "refused" },
			want:   []string{"error api-unreachable"},
		},
		"an old Kubernetes": {
			change: func(joining, _ *Facts, _ *Wanted) { joining.Minor = 30 },
			want:   []string{"error kubernetes-version"},
		},
		"no rights": {change: func(_, to *Facts, _ *Wanted) { to.Denied = Needs("x", ToAsk)[:1] }, want: []string{"error rights"}},
		"permissions cannot be checked": {
			change: func(_, to *Facts, _ *Wanted) { to.Unknown = "no" },
			want:   []string{"warning rights-unknown"},
		},
		// Ahead compares an API server's clock with this machine's. Over 10 s is a warning, and over 5 minutes between the clusters
		// is an error.
		"a clock a little off": {
			change: func(joining, _ *Facts, _ *Wanted) { joining.Ahead = -11 * time.Second },
			want:   []string{"warning clock"},
		},
		"clocks apart": {
			change: func(joining, to *Facts, _ *Wanted) { joining.Ahead, to.Ahead = 3*time.Minute, -3*time.Minute },
			want:   []string{"warning clock", "warning clock", "error clocks-apart"},
		},
		"the namespace is being deleted": {
			change: func(joining, _ *Facts, _ *Wanted) { joining.Ending = true },
			want:   []string{"error namespace-ending"},
		},
		"one cluster by two names": {
			change: func(joining, to *Facts, _ *Wanted) { joining.ID = to.ID },
			want:   []string{"error same-cluster"},
		},
		// ServiceExport and ServiceImport are reported separately.
		"no CRDs": {
			change: func(joining, _ *Facts, _ *Wanted) { joining.Definitions = nil },
			want:   []string{"error crds-missing", "error crds-missing"},
		},
		"old CRDs": {
			change: func(joining, _ *Facts, _ *Wanted) { joining.Definitions["serviceexports"] = []string{"v1alpha1"} },
			want:   []string{"error crds-version"},
		},
		"installed in another namespace": {
			change: func(joining, _ *Facts, w *Wanted) {
				joining.Installed = false
				joining.Elsewhere = "fed"
				*w = Wanted{Install: true, Region: "b", Cluster: "b"}
			},
			want: []string{"error other-namespace"},
		},
		"the member has no installation": {
			change: func(_, to *Facts, _ *Wanted) { to.Installed, to.Agent = false, nil },
			want:   []string{"error not-installed"},
		},
		"no replica of the member responds": {
			change: func(_, to *Facts, _ *Wanted) { to.Agent, to.NoAnswer = nil, "no" },
			want:   []string{"error agent-silent"},
		},
		"no replica of the member is ready": {
			change: func(_, to *Facts, _ *Wanted) { to.Agent.Ready = false },
			want:   []string{"error agent-not-ready"},
		},
		"the member reaches no other region": {
			change: func(_, to *Facts, _ *Wanted) { to.Agent.Isolated = true },
			want:   []string{"error isolated"},
		},
		"the authority region reaches no other region": {
			change: func(_, to *Facts, _ *Wanted) {
				to.Agent.Isolated = true
				to.Agent.Regions[0].Authority = true
			},
			want: []string{"warning isolated"},
		},
		"one replica of the member is down": {change: func(_, to *Facts, _ *Wanted) { to.Ready = 2 }, want: []string{"warning replicas"}},
		"not installed": {
			change: func(joining, _ *Facts, _ *Wanted) { *joining = Facts{Context: "b", ID: "b", Minor: 34} },
			want:   []string{"error crds-missing", "error crds-missing", "error not-installed"},
		},
		"to be installed": {
			change: func(joining, _ *Facts, w *Wanted) {
				*joining = Facts{Context: "b", ID: "b", Minor: 34}
				*w = Wanted{Install: true, Region: "b", Cluster: "b"}
			},
			want: nil,
		},
		"to be installed, old CRDs": {
			change: func(joining, _ *Facts, w *Wanted) {
				*joining = Facts{
					Context:     "b",
					ID:          "b",
					Minor:       34,
					Definitions: map[string][]string{"serviceexports": {"v1alpha1"}, "serviceimports": {"v1beta1"}},
				}
				*w = Wanted{Install: true, Region: "b", Cluster: "b"}
			},
			want: []string{"error crds-version"},
		},
		"to be installed, with a taken region name": {
			change: func(joining, to *Facts, w *Wanted) {
				*joining = Facts{Context: "b", ID: "b", Minor: 34}
				*to = *member("a", "c")
				*w = Wanted{Install: true, Region: "c", Cluster: "b"}
			},
			want: []string{"error region-taken"},
		},
		"another federation": {
			change: func(joining, _ *Facts, _ *Wanted) {
				*joining = *member("b")
				joining.Agent.TrustDomain = "other.example"
			},
			want: []string{"error other-federation"},
		},
		"creates its own trust domain": {
			change: func(joining, _ *Facts, _ *Wanted) { joining.Founding = "other.example" },
			want:   []string{"error founds-itself"},
		},
		"it is paused": {change: func(joining, _ *Facts, _ *Wanted) { joining.Replicas = 0 }, want: []string{"error paused"}},
		"a token from another source": {
			change: func(joining, _ *Facts, _ *Wanted) { joining.Secret = &JoinSecret{} },
			want:   []string{"error other-token"},
		},
		"a token from an earlier run of join": {
			change: func(joining, _ *Facts, _ *Wanted) { joining.Secret = &JoinSecret{TrustDomain: "acme.example"} },
			want:   nil,
		},
		"another image": {
			change: func(joining, _ *Facts, _ *Wanted) { joining.Image = "federator:2" },
			want:   []string{"warning image"},
		},
		"a release that is too old": {
			change: func(joining, to *Facts, _ *Wanted) {
				*joining = *member("b", "a")
				to.Agent.Build.MaxProtocol = raftprotocol.OldestPeer - 1
			},
			want: []string{"error protocol"},
		},
		"its region is taken": {change: func(_, to *Facts, _ *Wanted) { *to = *member("a", "b") }, want: []string{"error region-taken"}},
		"its cluster is taken": {
			change: func(joining, _ *Facts, _ *Wanted) { joining.Cluster = "a-1" },
			want:   []string{"error cluster-taken"},
		},
		"it has no names": {change: func(joining, _ *Facts, _ *Wanted) { joining.Region = "" }, want: []string{"error no-config"}},
		"the names differ from the flags": {
			change: func(_, _ *Facts, w *Wanted) { w.Region, w.Cluster = "x", "y" },
			want:   []string{"error region", "error cluster-name"},
		},
		"a removed region still runs": {
			change: func(joining, to *Facts, _ *Wanted) {
				*joining = *member("b", "a")
				to.Agent.Regions = append(to.Agent.Regions, &pb.RegionStatus{Name: "b", Removed: true})
			},
			want: []string{"error region-removed"},
		},
		"a new cluster reuses a removed region's name": {
			change: func(_, to *Facts, _ *Wanted) {
				to.Agent.Regions = append(to.Agent.Regions, &pb.RegionStatus{Name: "b", Removed: true})
			},
			want: nil,
		},
		// A paused cluster still holds the removed region only if it was once a member (Ran), and has disks.
		"a region that was removed, and paused": {
			change: func(joining, to *Facts, _ *Wanted) {
				*joining = *cluster("b")
				joining.Replicas = 0
				joining.Ran = true
				to.Agent.Regions = append(to.Agent.Regions, &pb.RegionStatus{Name: "b", Removed: true})
			},
			want: []string{"error region-removed"},
		},
		"a region that was removed, and never ran there": {
			change: func(joining, to *Facts, _ *Wanted) {
				*joining = *cluster("b")
				joining.Replicas = 0
				to.Agent.Regions = append(to.Agent.Regions, &pb.RegionStatus{Name: "b", Removed: true})
			},
			want: []string{"error paused"},
		},
		"a region that was removed, without disks": {
			change: func(joining, to *Facts, _ *Wanted) {
				*joining = *cluster("b")
				joining.Replicas = 0
				joining.Ran = true
				joining.Ephemeral = true
				to.Agent.Regions = append(to.Agent.Regions, &pb.RegionStatus{Name: "b", Removed: true})
			},
			want: []string{"error paused"},
		},
		"overlapping node addresses": {
			change: func(joining, to *Facts, _ *Wanted) {
				joining.Nodes = []netip.Addr{address("10.0.0.1")}
				to.Nodes = []netip.Addr{address("10.0.0.1")}
			},
			want: []string{"error nodes-overlap"},
		},
		// Overlapping ranges may be unused, so they are a warning. A replica's address in the other cluster's range is an error.
		"overlapping pod networks": {
			change: func(joining, to *Facts, _ *Wanted) {
				joining.Expose = "pod"
				joining.Networks = []netip.Prefix{prefix("10.244.0.0/24")}
				to.Networks = []netip.Prefix{prefix("10.244.0.0/16")}
			},
			want: []string{"warning pods-overlap"},
		},
		"pod networks that only the workloads need": {
			change: func(joining, to *Facts, _ *Wanted) {
				joining.Networks = []netip.Prefix{prefix("10.244.0.0/24")}
				to.Networks = []netip.Prefix{prefix("10.244.0.0/16")}
			},
			want: []string{"warning pods-overlap"},
		},
		"a pod in the other's network": {
			change: func(joining, to *Facts, _ *Wanted) {
				to.Expose = "pod"
				to.Pods = []Pod{{Name: firstPod, Address: address("10.244.0.7")}}
				joining.Networks = []netip.Prefix{prefix("10.244.0.0/24")}
			},
			want: []string{"error pods-overlap"},
		},
		"a balancer without an address": {
			change: func(_, to *Facts, _ *Wanted) {
				to.Expose = "loadbalancer"
				to.Replicas = 1
				to.Ready = 1
				to.Balancers = map[string]string{firstPod: ""}
			},
			want: []string{"error balancer-pending"},
		},
		"a balancer that is missing": {
			change: func(_, to *Facts, _ *Wanted) { to.Expose = "loadbalancer" },
			want:   []string{"error no-balancer"},
		},
	} {
		joining := waitingCluster("b")
		to := member("a")
		w := Wanted{}
		test.change(joining, to, &w)
		problems := Preflight(joining, to, w)
		if joining.Installed && to.Installed {
			expectHelmAdvice(t, name, Preflight(withHelm(joining), withHelm(to), w))
		}
		if found := codes(problems); !slices.Equal(found, test.want) {
			t.Errorf("%s: expected %v, found %v", name, test.want, problems)
		}
		for _, p := range problems {
			if p.GetSubject() == "" || p.GetExpected() == "" || p.GetFound() == "" || p.GetAction() == "" || strings.Contains(p.String(), "%!") {
				t.Errorf("%s: the problem is incomplete: %v", name, p)
			}
			if strings.HasSuffix(p.GetCode(), "-overlap") && !strings.Contains(p.GetAction(), "workloads need routable pod networks") {
				t.Errorf("%s: expected the advice that workloads need routable pod networks, found %q", name, p.GetAction())
			}
		}
	}
}

// Each case changes a healthy member with three replicas, and lists the severity and code of each problem that check must
// report.
func TestExamineProblems(t *testing.T) {
	coreDNS := DNSFacts{Corefile: ".:53 {\n errors\n reload\n}\n", Service: []netip.Addr{netip.MustParseAddr("10.96.0.9")}}
	for name, test := range map[string]struct {
		change func(*Facts)
		want   []string
	}{
		"no problem":          {change: func(*Facts) {}, want: nil},
		"it is not installed": {change: func(f *Facts) { f.Installed = false }, want: []string{"error not-installed"}},
		"installed in another namespace": {
			change: func(f *Facts) { f.Installed, f.Elsewhere = false, "fed" },
			want:   []string{"error other-namespace"},
		},
		"a pod has no image": {
			change: func(f *Facts) { f.Ready, f.Pods = 2, []Pod{{Name: "federator-2", Trouble: "ImagePullBackOff"}} },
			want:   []string{"warning replicas", "error pod"},
		},
		"no pod is ready": {
			change: func(f *Facts) {
				f.Ready = 0
				f.Agent = nil
				f.NoAnswer = "no agent answers"
				f.Pods = []Pod{{Name: firstPod, Says: "a token"}}
			},
			want: []string{"error replicas", "error pod", "error agent-silent"},
		},
		"no pod is made": {
			change: func(f *Facts) {
				f.Ready = 0
				f.Agent = nil
				f.NoAnswer = "no pods"
			},
			want: []string{"error replicas", "error agent-silent"},
		},
		"scaled to zero": {change: func(f *Facts) { f.Replicas, f.Ready = 0, 0 }, want: []string{"warning paused"}},
		"no names":       {change: func(f *Facts) { f.Cluster = "" }, want: []string{"error no-config"}},
		"no CRDs": {
			// Definitions has the two MCS CRDs, which are reported separately. Own has federator's CRDs.
			change: func(f *Facts) { f.Definitions, f.Own = nil, nil },
			want:   []string{"error crds-missing", "error crds-missing", "info own-crds"},
		},
		"federator's own CRDs are missing": {change: func(f *Facts) { f.Own = nil }, want: []string{"info own-crds"}},
		"one CRD is missing":               {change: func(f *Facts) { delete(f.Own, "drills") }, want: []string{"info own-crds"}},
		"one CRD is outdated": {
			change: func(f *Facts) { f.Own["drills"] = []string{"v1alpha0"} },
			want:   []string{"info own-crds"},
		},
		"neither CRDs nor installation": {
			change: func(f *Facts) { f.Installed, f.Own = false, nil },
			want:   []string{"error not-installed"},
		},
		"no disruption budget": {change: func(f *Facts) { f.Disruptions = false }, want: []string{"warning no-disruption-budget"}},
		"no zone in its DNS":   {change: func(f *Facts) { f.DNS = coreDNS }, want: []string{"error dns-zone"}},
		"the zone is forwarded to a wrong address": {
			change: func(f *Facts) {
				f.DNS = coreDNS
				f.DNS.Corefile += "# BEGIN federator.dev\nclusterset.local:53 {\n    errors\n    forward . 10.96.0.8\n}\n# END federator.dev\n"
			},
			want: []string{"error dns-zone"},
		},
		"the Service federator-dns is unreadable": {
			change: func(f *Facts) {
				f.DNS = coreDNS
				f.DNS.Service = nil
				f.DNS.Unseen = "forbidden" // without the Service's address, the rule cannot be found wrong
				f.DNS.Corefile += "# BEGIN federator.dev\nclusterset.local:53 {\n    errors\n    forward . 10.96.0.8\n}\n# END federator.dev\n"
			},
			want: nil,
		},
		"NodeLocal DNSCache": {
			change: func(f *Facts) {
				f.DNS = coreDNS
				f.DNS.NodeLocal = true
				f.DNS.Corefile += "# BEGIN federator.dev\n" + f.DNS.stub(DefaultZone).Block() + "# END federator.dev\n"
			},
			want: []string{"info dns-node-local"},
		},
		"the rule has no cache": {
			change: func(f *Facts) {
				f.DNS = coreDNS
				f.DNS.Corefile += "# BEGIN federator.dev\nclusterset.local:53 {\n    errors\n    forward . 10.96.0.9\n}\n# END federator.dev\n"
			},
			want: []string{"warning dns-zone"},
		},
	} {
		f := member("a")
		test.change(f)
		problems := Examine(f)
		if f.Installed {
			expectHelmAdvice(t, name, Examine(withHelm(f)))
		}
		if found := codes(problems); !slices.Equal(found, test.want) {
			t.Errorf("%s: expected %v, found %v", name, test.want, problems)
		}
		for _, p := range problems {
			if p.GetSubject() != "context a" || !slices.Contains(problem.OfClusters(), p.GetCheck()) {
				t.Errorf("%s: expected a problem of context a from a known check, found %v", name, p)
			}
			if p.GetExpected() == "" || p.GetFound() == "" || p.GetAction() == "" {
				t.Errorf("%s: the problem lacks one of its texts: %v", name, p)
			}
		}
	}
}

// install is run for region a and cluster a-1. Unless a case changes it, the cluster already runs under these names, as a member
// of acme.example that another cluster created. install must never rename it, or create a second trust domain on disks that may
// hold one.
func TestMayInstallRefusesConflictingInstallation(t *testing.T) {
	// unresponsive makes it a cluster that has joined (Ran), but none of whose three replicas responds.
	unresponsive := func(f *Facts, pods ...Pod) {
		f.Agent = nil
		f.NoAnswer = "no agent answers on the socket"
		f.Ready = 0
		f.Replicas = 3
		f.Ran = true
		f.Pods = pods
	}
	// A pod waits for a token if its disk is empty.
	waits := Pod{Running: true, Waits: true}
	// founded makes it a cluster that is configured to create acme.example (Founding), and has done so (Founded), with the recovery
	// key age1a. A case sets Agent to nil if no replica responds.
	founded := func(f *Facts) {
		f.Founding = "acme.example"
		f.Founded = true
		f.Recipient = "age1a\n"
	}
	for name, test := range map[string]struct {
		change     func(*Facts)
		trust, key string // the trust domain to create, and its public recovery key
		want       string // a part of the error, or "" if the installation is allowed
	}{
		"the creating command is repeated":    {change: founded, trust: "acme.example", key: "age1a", want: ""},
		"a member, without --trust-domain":    {change: func(*Facts) {}, want: ""},
		"the creator, without --trust-domain": {change: founded, want: ""},
		"an empty cluster":                    {change: func(f *Facts) { *f = Facts{} }, trust: "acme.example", want: ""},
		"creates the same trust domain again": {
			change: func(f *Facts) {
				founded(f)
				f.Agent = nil
				f.Founded = false
			},
			trust: "acme.example",
			key:   "age1a",
			want:  "",
		},
		"another region": {change: func(f *Facts) { f.Region, f.Agent.Self.Region = "b", "b" }, want: "cannot become region a"},
		"another cluster": {
			change: func(f *Facts) { f.Cluster, f.Agent.Self.Cluster = "b", "b" },
			want:   "cluster b, which cannot become",
		},
		"another federation": {change: func(*Facts) {}, trust: "other.example", want: "is a member of acme.example"},
		"creates another trust domain": {
			change: func(f *Facts) { f.Agent, f.Founding = nil, "other.example" },
			trust:  "acme.example",
			want:   "configured to create the trust domain other.example",
		},
		"it is joining a federation": {
			change: func(f *Facts) { f.Agent, f.Secret = nil, &JoinSecret{} },
			trust:  "acme.example",
			want:   "is joining a federation",
		},
		"it has joined": {change: func(*Facts) {}, trust: "acme.example", key: "age1a", want: "which another cluster created"},
		"it has joined, and does not respond": {
			change: func(f *Facts) { unresponsive(f, Pod{}, Pod{Running: true}) },
			trust:  "acme.example",
			key:    "age1a",
			want:   "may already belong to a trust domain",
		},
		"it has joined, and no pod runs": {
			change: func(f *Facts) { unresponsive(f, Pod{}, Pod{}, Pod{}) },
			trust:  "acme.example",
			key:    "age1a",
			want:   "may already belong to a trust domain",
		},
		"it has joined, and is paused": {
			change: func(f *Facts) {
				unresponsive(f)
				f.Replicas = 0
			},
			trust: "acme.example",
			key:   "age1a",
			want:  "may already belong to a trust domain",
		},
		"it has joined, and the first disk is lost": {
			change: func(f *Facts) { unresponsive(f, Pod{Running: true, Waits: true}, Pod{}) },
			trust:  "acme.example",
			key:    "age1a",
			want:   "may already belong to a trust domain",
		},
		"it has joined, and all disks are lost": {
			change: func(f *Facts) { unresponsive(f, waits, waits, waits) },
			trust:  "acme.example",
			key:    "age1a",
			want:   "",
		},
		"it never joined, and its pods are starting": {
			change: func(f *Facts) {
				unresponsive(f, Pod{Running: true}, Pod{Running: true})
				f.Ran = false
			},
			trust: "acme.example",
			key:   "age1a",
			want:  "",
		},
		"it has never run": {
			change: func(f *Facts) {
				unresponsive(f, Pod{}, Pod{}, Pod{})
				f.Ran = false
			},
			trust: "acme.example",
			key:   "age1a",
			want:  "",
		},
		"its pods are not there yet": {
			change: func(f *Facts) {
				unresponsive(f)
				f.Ran = false
			},
			trust: "acme.example",
			key:   "age1a",
			want:  "",
		},
		"it never joined, and only the first pod runs": {
			change: func(f *Facts) {
				unresponsive(f, waits, Pod{}, Pod{})
				f.Ran = false
			},
			trust: "acme.example",
			key:   "age1a",
			want:  "",
		},
		"unresponsive, and creates no trust domain": {change: func(f *Facts) { unresponsive(f, Pod{Running: true}) }, want: ""},
		"the key is lost": {change: founded, trust: "acme.example", want: "whose public key is age1a, found no such file"},
		"another key": {
			change: founded,
			trust:  "acme.example",
			key:    "age1b",
			want:   "found the key for age1b; pass the original key, or omit --trust-domain and the key",
		},
		"the key is lost before the trust domain is created": {
			change: func(f *Facts) {
				founded(f)
				f.Agent = nil
				f.Founded = false
			},
			trust: "acme.example",
			want:  "delete configmap federator-init",
		},
	} {
		f := member("a")
		test.change(f)
		err := MayInstall(f, "a", "a-1", test.trust, test.key)
		if (err == nil) != (test.want == "") || (err != nil && !strings.Contains(err.Error(), test.want)) {
			t.Errorf("%s: expected %q, found %v", name, test.want, err)
		}
	}
}
