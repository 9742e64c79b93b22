package operator

import (
	"testing"

	"google.golang.org/grpc/codes"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/test/support/must"
)

// newCanaryFixture routes a part of shop/cart to shop/cart-v2, which has the given identities.
func newCanaryFixture(t *testing.T, identities string) *fixture {
	f := newFixture(t)
	f.applyDocuments(shopObject("StaticService", "cart", "{identities: [shop/cart], ports: [{port: 80}], endpoints: [{address: 10.1.0.1}]}") +
		shopObject("StaticService", "cart-v2", "{identities: "+identities+", ports: [{port: 80}], endpoints: [{address: 10.1.0.2}]}") +
		shopRoute("cart", "[{backendRefs: [{name: cart}, {name: cart-v2}]}]"))
	return f
}

// Requiring mTLS normally needs force if another service has the same identity and port. A canary that the service routes to is
// exempt.
func TestMTLSNeedsNoForceForACanaryWithTheParentsIdentity(t *testing.T) {
	f := newCanaryFixture(t, "[shop/cart]") // the identities of the canary shop/cart-v2
	must.OK(f.t, f.requireMTLS(&pb.RequireMTLSRequest{Service: "shop/cart"}))
	if p := f.problems()["mtls-shared-servers"]; p != nil {
		t.Errorf("check reports the canary as another service: %v", p)
	}
	must.OK(f.t, f.requireMTLS(&pb.RequireMTLSRequest{Service: "shop/cart-v2"}))
}

// shop/cart routes a part of its calls to the canary shop/cart-v2. The argument of newCanaryFixture lists the canary's identities.
func TestMTLSIsRefusedIfItWouldBreakARoute(t *testing.T) {
	// The canary has no identity, so it cannot serve the mTLS calls that are routed to it.
	expectRefusal(t, newCanaryFixture(t, "[]").requireMTLS(&pb.RequireMTLSRequest{Service: "shop/cart"}), codes.FailedPrecondition,
		"NOT_OFFERED")
	// The canary would reject the plaintext calls that shop/cart routes to it.
	expectRefusal(t, newCanaryFixture(t, "[shop/v2]").requireMTLS(&pb.RequireMTLSRequest{Service: "shop/cart-v2"}),
		codes.FailedPrecondition, "SHARED_SERVERS")
}
