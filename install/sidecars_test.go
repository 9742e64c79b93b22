package install

import (
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/kube/installed"
	"github.com/federator/federator/mesh/sidecarcheck"
)

// Each key is the status of the sidecar's container. Its value is a part of the only problem, or "" for none.
func TestSidecarThatDoesNotRunIsReported(t *testing.T) {
	const crashLoop = "state: {waiting: {reason: CrashLoopBackOff}}, lastState: {terminated: "
	const killed = "ready: true, lastState: {terminated: {reason: OOMKilled, finishedAt: "
	for status, want := range map[string]string{
		killed + "'2020-01-01T00:00:00Z'}}":                         "", // an old kill is no longer reported
		killed + time.Now().Format("'2006-01-02T15:04:05Z07:00'}}"): "warning sidecar: it was killed for lack of memory",

		"image: envoy, state: {waiting: {reason: ImagePullBackOff}}":         "error sidecar: its image envoy cannot be pulled",
		"state: {waiting: {reason: ErrImagePull}}":                           "with --image",
		crashLoop + "{exitCode: 1}}":                                         "kubectl --context a -n shop logs web-1 -c federator --previous",
		crashLoop + "{reason: OOMKilled}}":                                   "--sidecar-memory",
		"state: {terminated: {exitCode: 2}}":                                 "exit code 2",
		"state: {waiting: {reason: CreateContainerConfigError}}":             "it does not start",
		"state: {running: {startedAt: '2020-01-01T00:00:00Z'}}":              "does not listen",
		"state: {running: {startedAt: '2020-01-01T00:00:00Z'}}, ready: true": "",
		"state: {waiting: {reason: PodInitializing}}":                        "",
	} {
		// The pending pod must be found with and without the label.
		for _, labels := range []string{"federator.dev/sidecar: 'true'", ""} {
			f := member("a")
			cluster := clusterOf(t, "{apiVersion: v1, kind: Pod, metadata: {name: web-1, namespace: shop, labels: {"+
				labels+"}}, status: {phase: Pending, initContainerStatuses: ["+
				"{name: migrate, state: {terminated: {exitCode: 0}}}, {name: federator, "+status+"}]}}")
			cluster.Context = f.Context
			f.features = []installed.Snapshot{sidecarcheck.LookAtMeshed(t.Context(), cluster, time.Now())}
			problems := Examine(f)
			found := problemsText(problems)
			switch {
			case want == "":
				if len(problems) > 0 {
					t.Errorf("%s: got %q, want no problem", status, found)
				}
			case len(problems) != 1 || !strings.Contains(found, want):
				t.Errorf("%s: got %q, want one problem with %q", status, found, want)
			case !strings.Contains(found, "pod web-1 of namespace shop"):
				t.Errorf("%s: got %q, want the pod's name", status, found)
			}
		}
	}
}

// While install waits, it hides Raft's usual warnings, and any warning of a pod that has just started. check shows them all.
func TestWarningsOfAHealthyStartAreNotShownAsProgress(t *testing.T) {
	for _, tt := range []struct {
		message string
		age     time.Duration
		shown   bool
	}{
		{message: "raft: heartbeat timeout reached, starting election", age: time.Hour, shown: false},
		{message: "two replicas are one voter and a standby", age: time.Hour, shown: false},
		{message: "could not become a member; trying again", age: time.Second, shown: false},
		{message: "could not become a member; trying again", age: time.Hour, shown: true},
	} {
		f := member("a")
		f.Ready = 2 // one replica is not ready, so install still waits
		f.Pods = []Pod{{Name: firstPod, Running: true}}
		f.Pods[0].readLog([]byte(`{"level":"WARN","msg":"`+tt.message+`"}`), tt.age)
		if progress := f.awaited(); strings.Contains(progress, tt.message) != tt.shown {
			t.Errorf("after %s: got the progress %q, want %q shown: %t", tt.age, progress, tt.message, tt.shown)
		}
		if found := problemsText(Examine(f)); !strings.Contains(found, "error pod: "+tt.message) {
			t.Errorf("expected check to show every warning of a pod that is not ready, found %q", found)
		}
	}
}

// The cluster has load balancers for the pods 0 and 1, and one for DNS, which is never reported. check advises deleting a pod's
// load balancer if neither the installation nor a running pod needs it.
func TestLoadBalancersThatNoPodUsesAreReported(t *testing.T) {
	var services []string
	for _, name := range []string{"federator-0", "federator-1-gossip", "federator-dns"} {
		services = append(services, "{apiVersion: v1, kind: Service, metadata: {name: "+name+
			", namespace: federator-system, labels: {app.kubernetes.io/name: federator}}, spec: {type: LoadBalancer}}")
	}
	for _, tt := range []struct {
		facts Facts
		want  string
	}{
		{Facts{Expose: "pod", Replicas: 2}, "delete service federator-0 federator-1-gossip;"},
		{Facts{Expose: "pod", Replicas: 2, Pods: []Pod{{Name: "federator-1", hasOwnBalancers: true}}}, "delete service federator-0;"},
		{Facts{Expose: "loadbalancer", Replicas: 1}, "delete service federator-1-gossip;"},
		{Facts{Expose: "loadbalancer", Replicas: 2}, ""},
		{Facts{Expose: "loadbalancer"}, ""}, // a paused installation keeps its addresses
	} {
		var l problemList
		tt.facts.unusedBalancers = tt.facts.balancers().lookAtUnused(t.Context(), clusterOf(t, services...))
		tt.facts.balancers().examineUnused(&l)
		if found := problemsText(l.problems); !strings.Contains(found, tt.want) || (tt.want == "" && found != "") {
			t.Errorf("%s with %d replicas: expected %q, found %q", tt.facts.Expose, tt.facts.Replicas, tt.want, found)
		}
	}
}
