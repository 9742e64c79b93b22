package install

import (
	"errors"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/kube/installed"
)

// Each case changes a healthy member with three ready, up-to-date replicas, and checks what install then waits for.
func TestInstallationProgress(t *testing.T) {
	for name, test := range map[string]struct {
		change func(*Facts)
		want   string // a part of what install waits for, or "" if it is done
	}{
		"running": {func(*Facts) {}, ""},
		// Only join can provide a token, so install is done.
		"waiting for a token": {func(f *Facts) { *f = *waitingCluster("b") }, ""},
		"paused": {func(f *Facts) {
			*f = *cluster("b")
			f.Replicas = 0
			f.Ready = 0
		}, ""},
		"paused, with terminating pods": {func(f *Facts) {
			*f = *cluster("b")
			f.Replicas = 0
			f.Pods = []Pod{{Trouble: installed.Terminating}}
		}, ""},
		"deleted":                    {func(f *Facts) { *f = Facts{} }, "replicas to be ready"},
		"API server unreachable":     {func(f *Facts) { *f = Facts{Unreachable: "refused"} }, "the API server: refused"},
		"a pod is missing":           {func(f *Facts) { f.Ready = 2 }, "2 are"},
		"a pod has the old revision": {func(f *Facts) { f.Current, f.Revision = 2, "r2" }, "1 still have the previous configuration"},
		"no replica is ready":        {func(f *Facts) { f.Agent.Ready = false }, "replicas to be ready"},
		"trust domain not created yet": {func(f *Facts) {
			*f = *waitingCluster("b")
			f.Founding = "acme.example" // the first pod is to create this trust domain, so it needs no token
		}, "replicas to be ready"},
	} {
		f := member("b")
		f.Current = 3 // the number of pods with the newest revision
		test.change(f)
		if found := f.awaited(); !strings.Contains(found, test.want) || (found == "") != (test.want == "") {
			t.Errorf("%s: expected %q, found %q", name, test.want, found)
		}
	}
}

// A new installation overrides the fields that the user has passed, even if another client has scaled the pods.
func TestInstallForcesOnlyExplicitFields(t *testing.T) {
	conflict := func(fields ...string) error {
		var causes []metav1.StatusCause
		for _, f := range fields {
			causes = append(causes, metav1.StatusCause{Type: metav1.CauseTypeFieldManagerConflict, Field: f})
		}
		return apierrors.NewApplyConflict(causes, "conflict")
	}
	const replicas, image = ".spec.replicas", ".spec.template.spec.containers"
	for name, test := range map[string]struct {
		err      error
		explicit []string
		want     bool // whether the apply is repeated with force
	}{
		"replicas passed explicitly":  {err: conflict(replicas), explicit: []string{replicas}, want: true},
		"two managers of that field":  {err: conflict(replicas, replicas), explicit: []string{replicas}, want: true},
		"another field conflicts too": {err: conflict(replicas, image), explicit: []string{replicas}, want: false},
		"no explicit fields":          {err: conflict(replicas), explicit: nil, want: false},
		"a conflict without fields":   {err: conflict(), explicit: []string{replicas}, want: false},
		"another error":               {err: errors.New("x"), explicit: []string{replicas}, want: false},
		"an update that came in between": {
			err:      apierrors.NewConflict(appsv1.Resource("statefulsets"), "federator", errors.New("x")),
			explicit: []string{replicas},
			want:     false,
		},
	} {
		if found := conflictsOnlyOn(test.err, test.explicit); found != test.want {
			t.Errorf("%s: conflictsOnlyOn = %t, want %t", name, found, test.want)
		}
	}
}

func TestInstallWaitsUntilAnUpgradeIsRecorded(t *testing.T) {
	member := func(name, cluster string, protocol uint32) *pb.Member {
		return &pb.Member{Replica: &pb.Replica{Name: name, Cluster: cluster, MaxProtocol: protocol}}
	}
	f := Facts{Agent: &pb.StatusResponse{Self: &pb.Replica{Cluster: "west-1"}, Build: &pb.VersionResponse{MaxProtocol: 20}}}
	f.members = []*pb.Member{member("upgraded", "west-1", 20), member("elsewhere", "east-1", 19)}
	if name := f.unrecordedUpgrade(); name != "" {
		t.Errorf("it waits for %s, although the cluster's own replicas are recorded", name)
	}
	f.members = append(f.members, member("restarted", "west-1", 19))
	if name := f.unrecordedUpgrade(); name != "restarted" {
		t.Errorf("got %q, want the replica whose record is old", name)
	}
}
