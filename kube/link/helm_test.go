package link

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/peering/pb"
)

func TestHelmInstallationIsRecognizedWithAndWithoutARelease(t *testing.T) {
	helm := map[string]string{managedBy: "Helm"}
	for want, meta := range map[string]metav1.ObjectMeta{
		"helm uninstall fed --kube-context west": {Labels: helm, Annotations: map[string]string{"meta.helm.sh/release-name": "fed"}},
		"delete the GitOps application":          {Labels: helm},
	} {
		f := Facts{Context: "west"}
		f.readStatefulSet(&appsv1.StatefulSet{ObjectMeta: meta})
		var l problemList
		if l.add(f.at().ExamineUninstall()); len(l.problems) != 1 || !strings.Contains(l.problems[0].GetAction(), want) {
			t.Errorf("got %v, want a fix with %q", l.problems, want)
		}
	}
}

// Each of these commands would conflict with Helm. It must say so if Helm manages the installation, and only then.
func TestCommandsLeaveAHelmInstallationToHelm(t *testing.T) {
	for _, helm := range []bool{false, true} {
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
			"unlink":            {codes(unlink.problems()), "warning helm"},
		} {
			if slices.Contains(test.got, test.want) != helm {
				t.Errorf("%s, with Helm %t: got %q", command, helm, test.got)
			}
		}
	}
}

func TestCheckSuggestsHelmToRepairAHelmInstallation(t *testing.T) {
	f := member("west")
	f.helm = true
	before := len(Examine(f))
	// Break five things, each of which is normally repaired with federator install.
	f.Disruptions, f.Definitions, f.Own, f.Region, f.Expose = false, nil, nil, "", "loadbalancer"
	problems := Examine(f)
	if before != 0 || len(problems) < 5 {
		t.Fatalf("got %d problems for an intact installation, and %q for a broken one", before, codes(problems))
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

func TestAdviceOfReplicasIsAdaptedToHelm(t *testing.T) {
	for advice, want := range map[string]string{
		"kubectl -n fed scale statefulset federator --replicas=3; if the replicas are behind load balancers, run federator install --context CLUSTER --replicas 3 instead": "set replicas=3 in the chart's values",
		"apply the manifests of this release again (federator install --context CLUSTER); the replica needs no restart":                                                    "(run helm upgrade",
		`start the gateway's Envoys with "federator install --context CLUSTER --egress-gateway" or "federator egress bootstrap --ip IP"; inspect`:                          "set egressGateway.enabled=true in the chart's values, and run helm upgrade or sync your GitOps application; inspect",
		"On Kubernetes, run federator install --context CONTEXT --network aws; on a machine, run Envoy":                                                                    "run helm upgrade with the values network=aws",
	} {
		problems := []*pb.Problem{{Action: advice}}
		if member("west").AdaptAdvice(problems); problems[0].GetAction() != advice {
			t.Errorf("without Helm, found %q", problems[0].GetAction())
		}
		withHelm(member("west")).AdaptAdvice(problems)
		if found := problems[0].GetAction(); !strings.Contains(found, want) || strings.Contains(found, "kubectl") ||
			strings.Contains(found, "CLUSTER") {
			t.Errorf("expected %q, found %q", want, found)
		}
	}
}

// A GitOps tool rebuilds the first cluster with its original values, which ask for a new trust domain until createBefore. Until
// then, join refuses the cluster. Afterwards it may join, and check explains why it creates no trust domain.
func TestRebuiltFirstClusterMayJoinAfterCreateBefore(t *testing.T) {
	for createBefore, createsTrustDomain := range map[string]bool{"2999-01-01": true, "2001-01-01": false} {
		const metadata = "{apiVersion: v1, kind: ConfigMap, metadata: {namespace: federator-system, name: "
		f := waitingCluster("b")
		f.lookAtReplicas(t.Context(), clusterOf(t, metadata+"federator-waiting-federator-0}}",
			metadata+"federator-init}, data: {trustDomain: acme.example, createBefore: '"+createBefore+"'}}"))
		if got := problemsText(Preflight(f, member("a"), Wanted{})); strings.Contains(got, "founds-itself") != createsTrustDomain {
			t.Errorf("%s: join says %s", createBefore, got)
		}
		if got := problemsText(Examine(f)); strings.Contains(got, "createBefore has passed") == createsTrustDomain {
			t.Errorf("%s: check says %s", createBefore, got)
		}
	}
}
