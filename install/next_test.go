package install

import (
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	mcsv1beta1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/kube/installed"
	"github.com/federator/federator/peering/enroll"
)

// Cluster b joins the federation of cluster a, whose replicas use --expose hostport. Each case is a state on the way, and the
// step that join takes next. member("b", "a") is a healthy region b that knows region a, as Regions[1].
func TestJoinNextStep(t *testing.T) {
	tokenValidFor := func(expires time.Duration) *JoinSecret {
		return &JoinSecret{TrustDomain: "acme.example", Expose: "hostport", Expires: now.Add(expires)}
	}
	// Facts.Waits is true while the first pod asks for a token, and Facts.NoAnswer says why no replica responds. Pod.Says is the pod's
	// latest log message, and Pod.Trouble is the reason that Kubernetes gives.
	for name, test := range map[string]struct {
		joining, to *Facts
		wanted      Wanted
		want        step
		why         string // a part of the reason
	}{
		"nothing is installed": {
			joining: &Facts{Context: "b"},
			to:      member("a"),
			wanted:  Wanted{Install: true},
			want:    stepInstall,
			why:     "not installed",
		},
		"the installation was deleted during the join": {
			joining: &Facts{Context: "b"},
			to:      member("a"),
			want:    stepWait,
			why:     "the pod does not exist",
		},
		"the pod has not started": {
			joining: func() *Facts {
				f := waitingCluster("b")
				f.Waits = false
				f.Pods[0].Says = ""
				f.Pods[0].Trouble = "ImagePullBackOff"
				return f
			}(),
			to:   member("a"),
			want: stepWait,
			why:  "ImagePullBackOff",
		},
		"the pod waits before its kubelet has reported it": {
			joining: func() *Facts {
				f := waitingCluster("b")
				f.Pods[0] = Pod{Name: firstPod, Trouble: "ContainerCreating"}
				return f
			}(),
			to:   member("a"),
			want: stepWait,
			why:  "ContainerCreating",
		},
		"the pod waits": {
			joining: waitingCluster("b"),
			to:      member("a"),
			want:    stepInvite,
			why:     "waits for a token",
		},
		"the pod waits, but no replica can invite it": {
			joining: waitingCluster("b"),
			to: func() *Facts {
				f := cluster("a")
				f.NoAnswer = "gone"
				return f
			}(),
			want: stepWait,
			why:  "a: a replica that answers: gone",
		},
		"the pod has a token": {
			joining: func() *Facts {
				f := waitingCluster("b")
				f.Secret = tokenValidFor(time.Hour)
				f.Pods[0].Says = "another try: refused"
				return f
			}(),
			to:   member("a"),
			want: stepWait,
			why:  "another try: refused",
		},
		// An unused token is replaced when it has less than a minute left.
		"the token is about to expire": {
			joining: func() *Facts {
				f := waitingCluster("b")
				f.Secret = tokenValidFor(30 * time.Second)
				return f
			}(),
			to:   member("a"),
			want: stepDeleteToken,
			why:  "no longer valid",
		},
		"the token expires while it is used": {
			joining: func() *Facts {
				f := waitingCluster("b")
				f.Secret = tokenValidFor(0)
				f.Waits = false
				return f
			}(),
			to:   member("a"),
			want: stepWait,
			why:  "to join",
		},
		"the pod cannot reach the replicas of a": {
			joining: func() *Facts {
				f := waitingCluster("b")
				f.Secret = tokenValidFor(time.Hour)
				f.Pods[0].Says = "could not become a member; trying again: " + enroll.ErrUnreachable.Error() + " (timeout)"
				return f
			}(),
			to:   member("a"),
			want: stepWait,
			why: "the replicas of a use --expose hostport; if b cannot reach those addresses, " +
				"run federator install --context a --expose hostport (or loadbalancer)",
		},
		"the token names the addresses of another --expose mode": {
			joining: func() *Facts {
				f := waitingCluster("b")
				f.Secret = tokenValidFor(time.Hour)
				f.Secret.Expose = "pod"
				return f
			}(),
			to:   member("a"),
			want: stepDeleteToken,
			why:  "no longer valid",
		},
		"the token is of another federation": {
			joining: func() *Facts {
				f := waitingCluster("b")
				f.Secret = &JoinSecret{TrustDomain: "other", Expires: now.Add(time.Hour)}
				return f
			}(),
			to:   member("a"),
			want: stepDeleteToken,
		},
		// A Secret without a trust domain was created by the user, so join never replaces it.
		"a token from another source": {
			joining: func() *Facts {
				f := waitingCluster("b")
				f.Secret = &JoinSecret{}
				return f
			}(),
			to:   member("a"),
			want: stepWait,
		},
		"b does not know region a yet": {
			joining: member("b"),
			to:      member("a", "b"),
			want:    stepWait,
			why:     "b: the record of region a",
		},
		"a does not know region b yet": {
			joining: member("b", "a"),
			to:      member("a"),
			want:    stepWait,
			why:     "a: the record of region b",
		},
		"the data of b has not arrived in a": {
			joining: member("b", "a"),
			to: func() *Facts {
				f := member("a", "b")
				f.Agent.Regions[1].Freshness = "lost"
				return f
			}(),
			want: stepWait,
			why:  "a: region b: its data to arrive (lost)",
		},
		"the stream fails": {
			joining: member("b", "a"),
			to: func() *Facts {
				f := member("a", "b")
				f.Agent.Regions[1].Freshness = "lost"
				f.Agent.Regions[1].StreamError = "connection refused"
				return f
			}(),
			want: stepWait,
			why:  "connection refused",
		},
		"a cannot reach b": {
			joining: member("b", "a"),
			to: func() *Facts {
				f := member("a", "b")
				f.Agent.Regions[1].Reach = "silent"
				return f
			}(),
			want: stepWait,
			why:  "to be reachable (silent)",
		},
		"the replica of b is not ready": {
			joining: func() *Facts {
				f := member("b", "a")
				f.Agent.Ready = false
				f.Agent.WaitingFor = []string{"raft"}
				return f
			}(),
			to:   member("a", "b"),
			want: stepWait,
			why:  "raft",
		},
		"one replica is missing": {
			joining: func() *Facts {
				f := member("b", "a")
				f.Ready = 2
				return f
			}(),
			to:   member("a", "b"),
			want: stepWait,
			why:  "2 of 3",
		},
		"they are linked": {joining: member("b", "a"), to: member("a", "b"), want: stepDone},
		"an API server is unreachable": {
			joining: &Facts{Context: "b", Unreachable: "timeout"},
			to:      member("a"),
			wanted:  Wanted{Install: true},
			want:    stepWait,
			why:     "timeout",
		},
		"the other API server is unreachable": {
			joining: member("b", "a"),
			to:      &Facts{Context: "a", Unreachable: "timeout"},
			want:    stepWait,
			why:     "timeout",
		},
	} {
		got, why := next(test.joining, test.to, test.wanted, now)
		if got != test.want || !strings.Contains(why, test.why) || (got == stepDone && why != "") {
			t.Errorf("%s: expected %d, %q, found %d, %q", name, test.want, test.why, got, why)
		}
	}
}

// Region b is removed, as seen from region a: unlink evacuates b, gives clients 30 s to leave, stops its pods, waits until it is
// unreachable, and removes it. member("a", "b") is a healthy region a that knows b. cluster("b") is an installation whose
// replicas do not respond.
func TestUnlinkNextStep(t *testing.T) {
	evacuated := func(f *Facts, ago time.Duration) *Facts {
		f.Agent.Evacuations = []*pb.EvacuationInfo{{Region: "b", Started: timestamppb.New(now.Add(-ago))}}
		return f
	}
	withUnreachableB := func(f *Facts) *Facts {
		f.Agent.Regions[1].Reach = "silent"
		return f
	}
	removed := func() *Facts {
		f := member("a")
		f.Agent.Regions = append(f.Agent.Regions, &pb.RegionStatus{Name: "b", Removed: true})
		return f
	}
	stopped := func() *Facts {
		f := cluster("b")
		f.Replicas = 0
		f.Ready = 0
		return f
	}
	// from is the cluster that stays. cluster is the one that leaves, or nil if it is gone.
	for name, test := range map[string]struct {
		state unlinkState
		want  unlinkStep
	}{
		"clients still use the region": {state: unlinkState{from: member("a", "b"), cluster: member("b", "a")}, want: unlinkDrain},
		"the drain is in progress": {
			state: unlinkState{from: evacuated(member("a", "b"), 29*time.Second), cluster: member("b", "a")},
			want:  unlinkWait,
		},
		"the drain is over": {
			state: unlinkState{from: evacuated(member("a", "b"), 30*time.Second), cluster: member("b", "a")},
			want:  unlinkStop,
		},
		"--force skips the drain": {state: unlinkState{from: member("a", "b"), cluster: member("b", "a"), force: true}, want: unlinkStop},
		"the pods are ending": {
			state: unlinkState{
				from: evacuated(member("a", "b"), time.Minute),
				cluster: func() *Facts {
					f := stopped()
					f.Pods = []Pod{{}}
					return f
				}(),
			},
			want: unlinkWait,
		},
		"the pods have stopped, but the region is still reachable": {
			state: unlinkState{from: evacuated(member("a", "b"), time.Minute), cluster: stopped()},
			want:  unlinkWait,
		},
		"the region is unreachable": {
			state: unlinkState{from: withUnreachableB(evacuated(member("a", "b"), time.Minute)), cluster: stopped()},
			want:  unlinkRemove,
		},
		"the cluster is gone": {state: unlinkState{from: withUnreachableB(member("a", "b"))}, want: unlinkRemove},
		"the cluster is gone, but its region is reachable": {
			state: unlinkState{from: evacuated(member("a", "b"), time.Minute)},
			want:  unlinkWait,
		},
		"removed, but still evacuated": {
			state: unlinkState{from: evacuated(removed(), time.Minute), cluster: stopped()},
			want:  unlinkEndEvacuation,
		},
		"removed":                    {state: unlinkState{from: removed(), cluster: stopped()}, want: unlinkDone},
		"removed, but still running": {state: unlinkState{from: removed(), cluster: cluster("b")}, want: unlinkStop},
		"never a member":             {state: unlinkState{from: member("a"), cluster: cluster("b")}, want: unlinkDone},
		"to be uninstalled": {
			state: unlinkState{from: removed(), cluster: stopped(), uninstall: true, remainingObjects: []string{"x"}},
			want:  unlinkUninstall,
		},
		// Ending means that the namespace is terminating.
		"it is being uninstalled": {
			state: unlinkState{from: removed(), cluster: &Facts{Ending: true}, uninstall: true},
			want:  unlinkWait,
		},
		"it is uninstalled": {state: unlinkState{from: removed(), cluster: &Facts{}, uninstall: true}, want: unlinkDone},
		"its API server is unreachable": {
			state: unlinkState{from: withUnreachableB(member("a", "b")), cluster: &Facts{Context: "b", Unreachable: "timeout"}},
			want:  unlinkWait,
		},
		"removed, with an unreachable API server": {
			state: unlinkState{from: removed(), cluster: &Facts{Context: "b", Unreachable: "timeout"}, uninstall: true},
			want:  unlinkWait,
		},
		"no replica responds": {state: unlinkState{from: cluster("a"), cluster: stopped()}, want: unlinkWait},
	} {
		test.state.region = "b"
		test.state.drain = 30 * time.Second
		test.state.now = now
		if got, why := test.state.next(); got != test.want {
			t.Errorf("%s: expected %d, found %d, %q", name, test.want, got, why)
		}
		// The plan that the user confirms must agree with the step.
		plan := strings.Join(test.state.steps(), "; ")
		if test.want == unlinkStop && !strings.Contains(plan, "scale the StatefulSet") {
			t.Errorf("%s: got the plan %q, want it to scale the StatefulSet", name, plan)
		}
		if test.want == unlinkDone && plan != "" {
			t.Errorf("%s: got the plan %q, want an empty one", name, plan)
		}
	}
}

// Region b is to be removed. from is the cluster that stays, and cluster is the one that leaves, or nil if it is gone.
// member("a", "b") is a healthy region a that knows region b, as Regions[1].
func TestUnlinkProblems(t *testing.T) {
	for name, test := range map[string]struct {
		state unlinkState
		want  []string
	}{
		"no problem":          {state: unlinkState{from: member("a", "b"), cluster: member("b", "a")}, want: nil},
		"no replica responds": {state: unlinkState{from: cluster("a")}, want: []string{"error agent-silent"}},
		"both contexts are one cluster": {
			state: unlinkState{from: member("a", "b"), cluster: func() *Facts {
				f := member("b", "a")
				f.ID = "id-a" // the ID of member("a")
				return f
			}()},
			want: []string{"error same-cluster"},
		},
		"another federation": {
			state: unlinkState{from: member("a", "b"), cluster: func() *Facts {
				f := member("b")
				f.Agent.TrustDomain = "other"
				return f
			}()},
			want: []string{"error other-federation"},
		},
		"b is the authority region": {
			state: unlinkState{from: func() *Facts {
				f := member("a", "b")
				f.Agent.Regions[1].Authority = true
				return f
			}()},
			want: []string{"error authority"},
		},
		"--from is in region b": {state: unlinkState{from: member("b", "a")}, want: []string{"error own-region"}},
		// These pods still wait for a token, so they cannot be the region b that a reaches.
		"the region runs in another cluster": {
			state: unlinkState{from: member("a", "b"), cluster: waitingCluster("b")},
			want:  []string{"error region-taken"},
		},
		// The pods wait for a token here too, but b is unreachable, so it may have run in this cluster.
		"the cluster has lost its disks": {
			state: unlinkState{
				from: func() *Facts {
					f := member("a", "b")
					f.Agent.Regions[1].Reach = "silent"
					return f
				}(),
				cluster: waitingCluster("b"),
			},
			want: nil,
		},
		// The namespace exists without an installation, so --uninstall must not delete it.
		"a foreign namespace": {
			state: unlinkState{
				from:      member("a"),
				uninstall: true,
				cluster: func() *Facts {
					f := cluster("b")
					f.HasNamespace = true
					f.Installed = false
					return f
				}(),
			},
			want: []string{"error not-installed"},
		},
		"replicas in another cluster": {
			state: unlinkState{from: member("a", "b"), replicasElsewhere: []string{"x of cluster y"}},
			want:  []string{"error others"},
		},
		"services only there": {
			state: unlinkState{from: member("a", "b"), servedOnlyHere: []string{"shop/checkout"}},
			want:  []string{"warning only-there"},
		},
	} {
		test.state.region = "b"
		if found := codes(test.state.problems()); !slices.Equal(found, test.want) {
			t.Errorf("%s: expected %v, found %v", name, test.want, found)
		}
	}

	// The warning only-there lists the services whose healthy endpoints are all in b.
	only := servedOnlyIn("b", "", []*pb.ServiceSummary{
		{Name: "both", Backends: []*pb.BackendSummary{{Region: "a", Healthy: 1}, {Region: "b", Healthy: 1}}},
		{Name: "only-in-b", Backends: []*pb.BackendSummary{{Region: "a", Endpoints: 1}, {Region: "b", Healthy: 1}}},
		{Name: "nowhere", Backends: []*pb.BackendSummary{{Region: "b", Endpoints: 1}}},
		{Name: "only-in-a", Backends: []*pb.BackendSummary{{Region: "a", Healthy: 1}}},
	})
	if !slices.Equal(only, []string{"only-in-b"}) {
		t.Errorf("expected only the service without a healthy endpoint outside b, found %v", only)
	}
}

// The export command reads the ServiceExport's conditions to decide whether to keep waiting, to fail, or to finish.
func TestExportProgress(t *testing.T) {
	condition := func(kind mcsv1beta1.ServiceExportConditionType, status metav1.ConditionStatus, reason, message string) metav1.Condition {
		return metav1.Condition{Type: string(kind), Status: status, Reason: reason, Message: message}
	}
	valid := condition(mcsv1beta1.ServiceExportConditionValid, metav1.ConditionTrue, "Valid", "")
	for name, test := range map[string]struct {
		conditions   []metav1.Condition
		waiting, err string // parts of the results; "" means that there must be none
	}{
		"no status yet": {waiting: "to process"},
		"pending": {
			conditions: []metav1.Condition{valid, condition(mcsv1beta1.ServiceExportConditionReady, metav1.ConditionFalse, "Pending", "")},
			waiting:    "accept the export",
		},
		"refused": {
			conditions: []metav1.Condition{
				valid,
				condition(mcsv1beta1.ServiceExportConditionReady, metav1.ConditionFalse, "ExportRefused", "rule shop refuses it"),
			},
			err: "rule shop refuses it (ExportRefused)",
		},
		"invalid": {
			conditions: []metav1.Condition{condition(mcsv1beta1.ServiceExportConditionValid,
				metav1.ConditionFalse, "NoService", "there is none")},
			err: "there is none (NoService)",
		},
		"accepted": {
			conditions: []metav1.Condition{valid, condition(mcsv1beta1.ServiceExportConditionReady, metav1.ConditionTrue, "Exported", "")},
		},
	} {
		waiting, err := exportProgress(&mcsv1beta1.ServiceExport{Status: mcsv1beta1.ServiceExportStatus{Conditions: test.conditions}})
		text := ""
		if err != nil {
			text = err.Error()
		}
		if !strings.Contains(waiting, test.waiting) || (waiting == "") != (test.waiting == "") {
			t.Errorf("%s: waits for %q, want %q", name, waiting, test.waiting)
		}
		if !strings.Contains(text, test.err) || (text == "") != (test.err == "") {
			t.Errorf("%s: got the error %q, want %q", name, text, test.err)
		}
	}
}

func TestExportNotes(t *testing.T) {
	conflict := metav1.Condition{
		Type:    string(mcsv1beta1.ServiceExportConditionConflict),
		Status:  metav1.ConditionTrue,
		Reason:  "PortConflict",
		Message: "the oldest decides",
	}
	// The message of the Valid condition becomes a note, unless it only says that the whole Service is exported.
	for _, test := range []struct {
		message string
		noted   bool
	}{
		{"", false},
		{"the Service is exported", false},
		{"the Service can be exported", false},
		{"the Service is exported; 1 EndpointSlice(s) of type FQDN are left out: an endpoint needs an address", true},
		{"the Service is exported; 2 endpoint(s) are left out: their address is not a routable unicast address", true},
		{"the Service is exported; it has 10001 endpoints, expected at most 10000: those with the highest addresses are left out", true},
		{"the Service is exported; 1 appProtocol(s) of more than 253 bytes are left out", true},
		{"the Service is exported; 1 endpoint(s) do not listen on every port of the Service", true},
		{`the Service is exported; not exported: label "app.kubernetes.io/name" (its domain is reserved)`, true},
		{"the Service is exported; internalTrafficPolicy Local is recorded in the ServiceImports but not enforced: " +
			"the clusterset IP also routes to endpoints on other nodes", true},
		{"an unknown message of a later release", true},
	} {
		valid := metav1.Condition{
			Type:    string(mcsv1beta1.ServiceExportConditionValid),
			Status:  metav1.ConditionTrue,
			Reason:  "Valid",
			Message: test.message,
		}
		want := []string{"conflict: the oldest decides"}
		if test.noted {
			want = append(want, test.message)
		}
		export := &mcsv1beta1.ServiceExport{Status: mcsv1beta1.ServiceExportStatus{Conditions: []metav1.Condition{conflict, valid}}}
		if found := notes(export); !slices.Equal(found, want) {
			t.Errorf("%q: expected %q, found %q", test.message, want, found)
		}
	}
}

// Commands explain why a replica's pod is not ready. Each key is a part of the explanation for that pod status.
func TestPodFailureReasons(t *testing.T) {
	west := installed.Target{Context: "west", Namespace: "fed"}
	waiting := func(reason, message string) corev1.PodStatus {
		state := corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: reason, Message: message}}
		return corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{State: state}}}
	}
	for want, status := range map[string]corev1.PodStatus{
		"put the image on the nodes":                                waiting("ImagePullBackOff", "no such host"),
		"kubectl --context west -n fed logs federator-1 --previous": waiting("CrashLoopBackOff", ""),
		"ContainerCreating":                                         waiting("ContainerCreating", ""),
		"no nodes": {Conditions: []corev1.PodCondition{{
			Type:    corev1.PodScheduled,
			Status:  corev1.ConditionFalse,
			Message: "no nodes",
		}}},
		"exit code 3": {
			ContainerStatuses: []corev1.ContainerStatus{{
				State: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: 3}},
			}},
		},
		"no node has started it": {Phase: corev1.PodPending},
	} {
		pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "federator-1"}, Status: status}
		if found := installed.PodProblem(west, pod); !strings.Contains(found, want) {
			t.Errorf("expected %q, found %q", want, found)
		}
	}
	if found := installed.PodProblem(west, &corev1.Pod{Status: corev1.PodStatus{Phase: corev1.PodRunning}}); found != "" {
		t.Errorf("expected no problem for a running pod, found %q", found)
	}

	// For a running pod, the cause is the last line of its log that is a warning, a "waiting" message or a fatal error.
	log := `{"level":"INFO","msg":"waiting","for":"the Secret"}
{"level":"WARN","msg":"could not become a member; trying again","error":"connection refused","in":1}
{"level":"INFO","msg":"something"}
`
	if found := lastStatus([]byte(log)); found != "could not become a member; trying again: connection refused" {
		t.Errorf("expected the last warning, found %q", found)
	}
	if found := lastStatus([]byte(log + `{"level":"INFO","msg":"waiting","for":"the Secret"}`)); found != "it waits for the Secret" {
		t.Errorf("expected what the pod waits for, found %q", found)
	}
	if found := lastStatus([]byte(log + "federator: --region is missing\n")); found != "--region is missing" {
		t.Errorf("expected the fatal error, found %q", found)
	}
}

// join stores a new token in a Secret, and revokes the token if refused reports that the write failed. After a timeout or a lost
// response the Secret may exist, so the token must stay valid.
func TestTokenIsRevokedOnlyIfItsSecretWasDefinitelyRejected(t *testing.T) {
	secrets := corev1.Resource("secrets")
	for name, test := range map[string]struct {
		err  error
		want bool
	}{
		"already exists":      {apierrors.NewAlreadyExists(secrets, "x"), true},
		"forbidden":           {apierrors.NewForbidden(secrets, "x", nil), true},
		"the answer was lost": {io.ErrUnexpectedEOF, false},
		"timeout":             {apierrors.NewTimeoutError("x", 1), false},
		"created":             {nil, false},
	} {
		if found := refused(test.err); found != test.want {
			t.Errorf("%s: refused = %t, want %t", name, found, test.want)
		}
	}
}
