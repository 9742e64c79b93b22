package install

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/internal/api/pb"
)

// Helm annotates the StatefulSet with its release. A GitOps tool that applies the rendered chart leaves only Helm's label. Each
// key is the advice that uninstall must give for that metadata.
func TestHelmInstallationIsRecognizedWithAndWithoutARelease(t *testing.T) {
	helm := map[string]string{managedBy: "Helm"}
	for want, meta := range map[string]metav1.ObjectMeta{
		"helm uninstall fed --kube-context west": {Labels: helm, Annotations: map[string]string{"meta.helm.sh/release-name": "fed"}},
		"delete the GitOps application":          {Labels: helm},
	} {
		f := Facts{Context: "west"}
		f.readStatefulSet(&appsv1.StatefulSet{ObjectMeta: meta})
		var l problemList
		l.add(f.at().ExamineUninstall())
		if len(l.problems) != 1 || !strings.Contains(l.problems[0].GetAction(), want) {
			t.Errorf("got %v, want a fix with %q", l.problems, want)
		}
	}
}

// Each of these commands would conflict with Helm. It must say so if Helm manages the installation, and only then.
func TestCommandsLeaveAHelmInstallationToHelm(t *testing.T) {
	for _, helm := range []bool{false, true} {
		// The cluster east is linked to west, and is the one that leaves.
		f := member("east", "west")
		f.helm = helm
		unlink := unlinkState{region: "east", from: member("west", "east"), cluster: f}
		uninstall := unlink
		uninstall.uninstall = true
		for command, test := range map[string]struct {
			got  []string
			want string
		}{
			"install":           {codes(Obstacles(f)), "error helm"},
			"uninstall --force": {codes((&Uninstall{Force: true}).blockers(f, nil)), "error helm"},
			"uninstall --from":  {codes(uninstall.problems()), "error helm"},
			// Unlink alone does not delete the installation, so it only warns.
			"unlink": {codes(unlink.problems()), "warning helm"},
		} {
			if slices.Contains(test.got, test.want) != helm {
				t.Errorf("%s, with Helm %t: got %q, want %q only with Helm", command, helm, test.got, test.want)
			}
		}
	}
}

func TestCheckSuggestsHelmToRepairAHelmInstallation(t *testing.T) {
	f := member("west")
	f.helm = true
	before := len(Examine(f))
	// Break five things, each of which is normally repaired with federator install.
	f.Disruptions = false // no PodDisruptionBudget
	f.Definitions = nil   // no CRDs of the Multi-Cluster Services API
	f.Own = nil           // no CRDs of federator
	f.Region = ""         // no region in the ConfigMap
	f.Expose = "loadbalancer"
	problems := Examine(f)
	if before != 0 || len(problems) < 5 {
		t.Fatalf("got %d problems for an intact installation, and %q for a broken one; want 0 and at least 5", before, codes(problems))
	}
	for _, p := range problems {
		if !strings.Contains(p.GetAction(), "helm upgrade") {
			t.Errorf("%s suggests %q, want helm upgrade", p.GetCode(), p.GetAction())
		}
	}
}

func withHelm(f *Facts) *Facts {
	managed := *f
	managed.helm = true
	return &managed
}

// againstHelm matches the commands that refuse a Helm installation, or make its next upgrade fail or revert them.
var againstHelm = regexp.MustCompile(`scale (statefulset|deployment)|federator (install|manifests) --|--uninstall|--expose|delete configmap|apply -k`)

// expectHelmAdvice checks the problems of an installation that Helm manages.
func expectHelmAdvice(t *testing.T, name string, problems []*pb.Problem) {
	t.Helper()
	for _, p := range problems {
		if againstHelm.MatchString(p.GetAction()) {
			t.Errorf("%s: a Helm installation is advised to %q", name, p.GetAction())
		}
	}
}

// Replicas suggest kubectl and federator commands, which would conflict with Helm. AdaptAdvice rewrites such advice for a Helm
// installation, and leaves it unchanged for any other.
func TestAdviceOfReplicasIsAdaptedToHelm(t *testing.T) {
	for _, test := range []struct{ advice, want string }{
		{
			advice: "kubectl -n fed scale statefulset federator --replicas=3; " +
				"if the replicas are behind load balancers, run federator install --context CLUSTER --replicas 3 instead",
			want: "set replicas=3 in the chart's values",
		},
		{
			advice: "apply the manifests of this release again (federator install --context CLUSTER); the replica needs no restart",
			want:   "(run helm upgrade",
		},
		{
			advice: `start the gateway's Envoys with "federator install --context CLUSTER --egress-gateway" ` +
				`or "federator egress bootstrap --ip IP"; inspect`,
			want: "set egressGateway.enabled=true in the chart's values, " +
				"and run helm upgrade or sync your GitOps application; inspect",
		},
		{
			advice: "On Kubernetes, run federator install --context CONTEXT --network aws; on a machine, run Envoy",
			want:   "run helm upgrade with the values network=aws",
		},
	} {
		problems := []*pb.Problem{{Action: test.advice}}
		member("west").AdaptAdvice(problems)
		if problems[0].GetAction() != test.advice {
			t.Errorf("without Helm: got %q, want the advice unchanged", problems[0].GetAction())
		}
		withHelm(member("west")).AdaptAdvice(problems)
		if found := problems[0].GetAction(); !strings.Contains(found, test.want) || strings.Contains(found, "kubectl") ||
			strings.Contains(found, "CLUSTER") {
			t.Errorf("got %q, want %q without kubectl or CLUSTER", found, test.want)
		}
	}
}

// A GitOps tool rebuilds the first cluster with its original values, which ask for a new trust domain until createBefore. Until
// then, join refuses the cluster. Afterwards it may join, and check explains why it creates no trust domain.
func TestRebuiltFirstClusterMayJoinAfterCreateBefore(t *testing.T) {
	for createBefore, createsTrustDomain := range map[string]bool{"2999-01-01": true, "2001-01-01": false} {
		const metadata = "{apiVersion: v1, kind: ConfigMap, metadata: {namespace: federator-system, name: "
		// The first pod of cluster b waits for a token. Preflight is what join checks before it links b to a, and Examine is what
		// check reports. "founds-itself" is the problem of a cluster that would create its own trust domain.
		f := waitingCluster("b")
		f.lookAtReplicas(t.Context(), clusterOf(t, metadata+"federator-waiting-federator-0}}",
			metadata+"federator-init}, data: {trustDomain: acme.example, createBefore: '"+createBefore+"'}}"))
		if got := problemsText(Preflight(f, member("a"), Wanted{})); strings.Contains(got, "founds-itself") != createsTrustDomain {
			t.Errorf("%s: join says %s; want founds-itself: %t", createBefore, got, createsTrustDomain)
		}
		if got := problemsText(Examine(f)); strings.Contains(got, "createBefore has passed") == createsTrustDomain {
			t.Errorf("%s: check says %s; want the expiry reported: %t", createBefore, got, !createsTrustDomain)
		}
	}
}
