package operator

import (
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/test/support/must"
)

func cartWithIdentities(identities string) string {
	return "services: [{name: shop/cart, identities: [" + identities +
		"], ports: [{name: old, port: 80}, {name: tls, port: 443}], endpoints: [{address: 10.1.0.1, ports: {tls: 8443}}]}]"
}

// shop/cart, in cluster west-1, has the ports old (80) and tls (443). Its one endpoint serves tls on 8443.
func TestMTLSRequireAndDelete(t *testing.T) {
	f := newFixture(t)
	require := func(r *pb.RequireMTLSRequest) error {
		r.Service = "shop/cart"
		_, err := f.server.RequireMTLS(f.localContext(), r)
		return err
	}
	tls := []string{"tls"}
	oldToTLS := map[string]string{"old": "443"} // redirects the plaintext port
	shopOnly := []string{"shop/*"}              // restricts the callers

	// The servers need an identity in this trust domain.
	f.apply(cartWithIdentities("spiffe://other.example/ns/shop/sa/cart"))
	expectRefusal(t, require(&pb.RequireMTLSRequest{}), codes.FailedPrecondition, "NOT_OFFERED")

	// Invalid requests are refused: 8443 is not a port of the service, a redirect must lead from a plaintext port to an mTLS port
	// (without Ports, all require mTLS), and the callers are malformed or of an unknown trust domain.
	f.apply(cartWithIdentities("shop/cart"))
	for _, r := range []*pb.RequireMTLSRequest{
		{Ports: []string{"8443"}}, {Redirect: oldToTLS}, {Ports: tls, Redirect: map[string]string{"tls": "old"}},
		{Callers: []string{"*"}}, {Callers: []string{"shop/a*"}}, {Callers: []string{""}},
		{Callers: []string{"spiffe://other.example/ns/a/sa/b"}},
	} {
		expectRefusal(t, require(r), codes.InvalidArgument, "INVALID")
	}
	must.OK(f.t, require(&pb.RequireMTLSRequest{Ports: tls, Redirect: oldToTLS, Callers: shopOnly}))
	// Each request drops a restriction: the callers, the redirect, or the port.
	for _, r := range []*pb.RequireMTLSRequest{
		{Ports: tls, Redirect: oldToTLS},
		{Ports: tls, Callers: shopOnly},
		{Ports: []string{"old"}, Callers: shopOnly},
	} {
		expectRefusal(t, require(r), codes.FailedPrecondition, "LOOSENS")
	}
	must.OK(f.t, require(&pb.RequireMTLSRequest{Ports: tls, Loosen: true}))

	// The service loses its identities. The policy stays, and xDS clients get no endpoints for its mTLS port.
	f.apply(cartWithIdentities(""))
	must.OK(f.t, require(&pb.RequireMTLSRequest{Ports: tls, Callers: shopOnly}))
	if s := f.server.Catalog.Conditions().MTLS["shop/cart"].Servers; len(s.Identities) != 1 || !slices.Equal(s.Ports, []uint16{8443}) {
		t.Errorf("expected the policy to remember its servers, found %v", s)
	}
	resolved, err := f.server.Resolve(f.localContext(), &pb.ResolveRequest{Service: "shop/cart"})
	must.OK(f.t, err)
	if f.problems()["mtls-not-offered"] == nil || !strings.Contains(strings.Join(resolved.GetRemarks(), "\n"), "not sent to cluster west-1") {
		t.Errorf("expected check and resolve to name the cluster, found %v and %v", f.problemCodes(), resolved.GetRemarks())
	}
	for port, wantPriorities := range map[string]int{"old": 1, "tls": 0} {
		if r, err := f.server.Resolve(f.localContext(), &pb.ResolveRequest{Service: "shop/cart", Port: port}); err != nil ||
			len(r.GetPriorities()) != wantPriorities {
			t.Errorf("port %s: expected %d priorities for xDS clients, found %v, %v", port, wantPriorities, r, err)
		}
	}

	// Deleting the policy turns mTLS off.
	_, err = f.server.DeleteMTLS(f.localContext(), &pb.DeleteMTLSRequest{Service: "shop/cart"})
	must.OK(f.t, err)
	if left := f.server.Catalog.Conditions().MTLS; len(left) > 0 {
		t.Errorf("expected no policy, found %v", left)
	}
}

func TestSignSVIDAcceptsOnlyWorkloadsWithoutHostNames(t *testing.T) {
	f := newFixture(t)
	key, err := identity.NewKey()
	must.OK(f.t, err)
	sign := func(id identity.ID, ttl time.Duration, names ...string) error {
		csr, err := identity.NewRequest(key, id, names, nil)
		must.OK(f.t, err)
		_, err = f.server.SignSVID(f.localContext(), &pb.SignSVIDRequest{Csr: csr, Ttl: durationpb.New(ttl)})
		return err
	}
	const defaultTTL = 0
	td := f.server.TrustDomain
	id := identity.WorkloadID(td, "shop", "cart")
	for _, err := range []error{
		sign(identity.OperatorID(td, "eve"), defaultTTL),
		sign(identity.ReplicaID(td, "us-west", "a"), defaultTTL),
		sign(identity.WorkloadID("other.example", "shop", "cart"), defaultTTL),
		sign(id, defaultTTL, "xds.clusterset.local"),
		sign(id, 25*time.Hour), // longer than a day
	} {
		expectRefusal(t, err, codes.InvalidArgument, "INVALID")
	}
	must.OK(f.t, sign(id, defaultTTL))
	if lines := auditedAs(t, f, "sign-svid"); len(lines) != 1 {
		t.Errorf("expected one line in the audit trail, found %v", lines)
	}
}
