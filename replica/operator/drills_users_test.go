package operator

import (
	"strings"
	"testing"

	"google.golang.org/grpc/codes"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/drill"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/test/support/must"
)

// A user's drill comes from a Drill object in Kubernetes. An operator's drill replaces it, and then blocks further drills of both
// kinds.
func TestStartDrillStopsOverlappingUserDrills(t *testing.T) {
	f := newDrillFixture(t)
	userDrill := evacuating("us-west")
	userDrill.ID = "kube-1"
	userDrill.Region = "us-west"
	userDrill.Actor = "kubernetes:west-1/shop/practice"
	userDrill.Scope.Service = catalog.ServiceName{Namespace: "shop", Name: "checkout"}
	f.commit(&state.StartDrill{Drill: userDrill})
	operatorDrill, err := f.startDrill(evacuating("us-west"))
	must.OK(f.t, err)
	replaced, err := f.server.GetDrill(f.localContext(), &pb.GetDrillRequest{Id: "kube-1"})
	must.OK(f.t, err)
	if replaced.GetOutcome() != "interrupted" ||
		replaced.GetDetail() != "drill "+operatorDrill.GetId()+", started by an operator, replaces it" ||
		operatorDrill.GetState() != "pending" {
		t.Errorf("expected the user's drill to be interrupted and the operator's to be pending, found %v and %v", replaced, operatorDrill)
	}
	userDrill.ID = "kube-2"
	if unsafe := drill.Unsafe(drill.Check(f.server.Drills.World(), userDrill)); len(unsafe) != 1 ||
		!strings.Contains(unsafe[0], operatorDrill.GetId()) {
		t.Errorf("expected the operator's drill to block a new drill of the user, found %q", unsafe)
	}
	_, err = f.startDrill(evacuating("us-west"))
	expectRefusal(t, err, codes.FailedPrecondition, "UNSAFE")
}
