package operator

import (
	"strings"
	"testing"

	"google.golang.org/grpc/codes"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/federation/drill"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/test/must"
	"github.com/federator/federator/peering/pb"
)

// A user's drill comes from a Drill object in Kubernetes. An operator's drill replaces it, and then blocks further drills of both
// kinds.
func TestStartDrillStopsOverlappingUserDrills(t *testing.T) {
	f := newDrillFixture(t)
	users := evacuating("us-west")
	users.ID, users.Region, users.Actor = "kube-1", "us-west", "kubernetes:west-1/shop/practice"
	users.Scope.Service = catalog.ServiceName{Namespace: "shop", Name: "checkout"}
	f.commit(&state.StartDrill{Drill: users})
	d, err := f.start(evacuating("us-west"))
	must.OK(f.t, err)
	old, err := f.server.GetDrill(f.localContext(), &pb.GetDrillRequest{Id: "kube-1"})
	must.OK(f.t, err)
	if old.GetOutcome() != "interrupted" || old.GetDetail() != "drill "+d.GetId()+", started by an operator, replaces it" || d.GetState() != "pending" {
		t.Errorf("expected the users' drill to give way, found %v and %v", old, d)
	}
	users.ID = "kube-2"
	if unsafe := drill.Unsafe(drill.Check(f.server.drills().World(), users)); len(unsafe) != 1 || !strings.Contains(unsafe[0], d.GetId()) {
		t.Errorf("expected an operator's drill to be in the users' way, found %q", unsafe)
	}
	_, err = f.start(evacuating("us-west"))
	expectRefusal(t, err, codes.FailedPrecondition, "UNSAFE")
}
