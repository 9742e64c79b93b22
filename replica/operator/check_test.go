package operator

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/replica/diagnose"
	"github.com/federator/federator/test/support/must"
)

var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// The region has only one replica. Because it runs in a StatefulSet, the advice is to scale that, and not to join machines.
func TestCheckAdvisesScalingSinglePod(t *testing.T) {
	f := newFixture(t)
	f.facts.pods = diagnose.Pods{Namespace: "federator-system", StatefulSet: "federator"}
	r, err := f.server.Check(f.localContext(), nil)
	must.OK(f.t, err)
	i := slices.IndexFunc(r.GetProblems(), func(p *pb.Problem) bool { return p.GetCode() == "few-replicas" })
	if i < 0 {
		t.Fatalf("expected the problem few-replicas, found %v", r.GetProblems())
	}
	if action := r.GetProblems()[i].GetAction(); !strings.HasPrefix(action,
		"kubectl -n federator-system scale statefulset federator --replicas=3") || strings.Contains(action, "token create") {
		t.Errorf("expected advice to scale the StatefulSet and none to create a token, found %q", action)
	}
}
