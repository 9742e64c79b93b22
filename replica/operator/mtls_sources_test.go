package operator

import (
	"slices"
	"testing"

	"google.golang.org/grpc/codes"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/test/support/must"
)

// Both an admin and a Kubernetes object in a cluster can require mTLS for a service. DeleteMTLS removes the cluster's requirement
// only once that object is gone.
func TestClustersMTLSRequirementIsLiftedOnlyAfterItsObjectIsDeleted(t *testing.T) {
	f := newFixture(t)
	f.apply(cartWithIdentities("shop/cart"))
	_, err := f.server.Store.Propose(f.localContext(), &state.RaiseProtocol{Protocol: state.Protocol})
	must.OK(f.t, err)
	const objectExists, objectDeleted = false, true
	fromCluster := func(removed bool) {
		stored := traffic.FromCluster[access.StoredMTLS]{Spec: access.StoredMTLS{Required: true, Ports: []uint16{80}, Removed: removed}}
		_, err := f.server.Store.Write(f.localContext(), catalog.ObjectKey{
			Kind: catalog.KindClusterMTLS,
			Name: "west-1/shop/cart",
		}, stored)
		must.OK(f.t, err)
	}
	listed := func() []*pb.MTLSInfo {
		r, err := f.server.ListMTLS(f.localContext(), &pb.ListMTLSRequest{})
		must.OK(f.t, err)
		return r.GetPolicies()
	}
	request := &pb.DeleteMTLSRequest{Service: "shop/cart"}

	// The cluster requires mTLS on port 80, and an admin on port 443.
	fromCluster(objectExists)
	must.OK(f.t, f.requireMTLS(&pb.RequireMTLSRequest{Service: "shop/cart", Ports: []string{"tls"}}))
	policies := listed()
	if len(policies) != 1 || !slices.Equal(policies[0].GetPorts(), []uint32{80, 443}) {
		t.Fatalf("got %v, want one policy with both ports", policies)
	}
	if len(policies[0].GetClusters()) != 1 || policies[0].GetMeta() == nil {
		t.Errorf("got %v, want both sources: one cluster, and the metadata of the admin's policy", policies)
	}

	// The first deletion removes only the admin's policy. The second has nothing that it may remove.
	if r, err := f.server.DeleteMTLS(f.localContext(), request); err != nil || !slices.Equal(r.GetRequiredBy(), []string{"west-1"}) {
		t.Errorf("got %v and %v, want the cluster that still requires mTLS", r, err)
	}
	_, err = f.server.DeleteMTLS(f.localContext(), request)
	expectRefusal(t, err, codes.FailedPrecondition, "REQUIRED_BY_CLUSTER")

	// After the Kubernetes object is deleted, its requirement stays until the admin lifts it.
	fromCluster(objectDeleted)
	if got := listed(); len(got) != 1 || !got[0].GetClusters()[0].GetRemoved() {
		t.Errorf("got %v, want the requirement of the deleted object", got)
	}
	_, err = f.server.DeleteMTLS(f.localContext(), request)
	must.OK(f.t, err)
	if len(listed()) > 0 || len(f.server.Catalog.Conditions().MTLS) > 0 {
		t.Errorf("mTLS is still required: %v", listed())
	}
}
