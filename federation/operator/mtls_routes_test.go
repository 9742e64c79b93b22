package operator

import (
	"testing"

	"google.golang.org/grpc/codes"

	"github.com/federator/federator/peering/pb"
)

// worldWithCanary routes a part of shop/cart to shop/cart-v2, which has the given identities.
func worldWithCanary(t *testing.T, identities string) *world {
	w := newWorld(t)
	w.applyDocuments(shopObject("StaticService", "cart", "{identities: [shop/cart], ports: [{port: 80}], endpoints: [{address: 10.1.0.1}]}")+
		shopObject("StaticService", "cart-v2", "{identities: "+identities+", ports: [{port: 80}], endpoints: [{address: 10.1.0.2}]}")+
		shopRoute("cart", "[{backendRefs: [{name: cart}, {name: cart-v2}]}]"), false)
	return w
}

func TestMTLSNeedsNoForceForACanaryWithTheParentsIdentity(t *testing.T) {
	w := worldWithCanary(t, "[shop/cart]")
	w.must(w.requireMTLS(&pb.RequireMTLSRequest{Service: "shop/cart"}))
	if p := w.problems()["mtls-shared-servers"]; p != nil {
		t.Errorf("check reports the canary as another service: %v", p)
	}
	w.must(w.requireMTLS(&pb.RequireMTLSRequest{Service: "shop/cart-v2"}))
}

func TestMTLSIsRefusedIfItWouldBreakARoute(t *testing.T) {
	wants(t, worldWithCanary(t, "[]").requireMTLS(&pb.RequireMTLSRequest{Service: "shop/cart"}), codes.FailedPrecondition, "NOT_OFFERED")
	wants(t, worldWithCanary(t, "[shop/v2]").requireMTLS(&pb.RequireMTLSRequest{Service: "shop/cart-v2"}), codes.FailedPrecondition, "SHARED_SERVERS")
}
