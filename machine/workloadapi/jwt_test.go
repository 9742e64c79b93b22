package workloadapi

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	"github.com/spiffe/go-spiffe/v2/proto/spiffe/workload"
	"google.golang.org/grpc/codes"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/identity/jwtsvid"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/kinds/bundle"
	"github.com/federator/federator/test/support/must"
)

var signers = sync.OnceValue(func() []*jwtsvid.Signer {
	return []*jwtsvid.Signer{must.Get(jwtsvid.Open(must.Get(jwtsvid.NewKey()))), must.Get(jwtsvid.Open(must.Get(jwtsvid.NewKey())))}
})

func keysOf(s *jwtsvid.Signer) []bundle.JWTKey {
	return []bundle.JWTKey{{ID: identity.SPKIKeyID(s.Public).String(), Public: must.Get(x509.ParsePKIXPublicKey(s.Public))}}
}

// replicas sign with one of two keys, and know a partner that has the other. test/identities has the real ones.
type replicas struct {
	mu      sync.Mutex
	version uint64
	signer  int
	away    bool
	partner *pb.DomainBundle
}

func (r *replicas) change(do func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.version++
	do()
}

func (r *replicas) federate(workloads ...string) *x509.Certificate {
	root := must.Get(identity.NewRoot("partner.example", time.Now())).Certificate
	b := bundle.Bundle{Roots: []*x509.Certificate{root}, JWTKeys: keysOf(signers()[1])}
	r.change(func() {
		r.partner = &pb.DomainBundle{TrustDomain: "partner.example", Bundle: must.Get(b.MarshalJSON()), Workloads: workloads}
	})
	return root
}

func (r *replicas) agent() Agent {
	return Agent{
		Poll: 10 * time.Millisecond,
		IssueJWT: func(_ context.Context, req *pb.IssueJWTRequest) (*pb.IssueJWTResponse, error) {
			r.mu.Lock()
			defer r.mu.Unlock()
			if r.away {
				return nil, errors.New("the agent is away")
			}
			id := must.Get(identity.ParseID(must.Get(identity.ParseCertificate(req.GetProof().GetChain()[0])).URIs[0]))
			return &pb.IssueJWTResponse{Token: must.Get(signers()[r.signer].Sign(id, "", req.GetAudience(), time.Now(), time.Now().Add(time.Hour)))}, nil
		},
		GetBundles: func(context.Context, *pb.GetBundlesRequest) (*pb.GetBundlesResponse, error) {
			r.mu.Lock()
			defer r.mu.Unlock()
			own := bundle.Bundle{Sequence: r.version, JWTKeys: keysOf(signers()[r.signer])}
			answer := &pb.GetBundlesResponse{Version: fmt.Sprint(r.version), Bundles: []*pb.DomainBundle{{TrustDomain: trustDomain, Bundle: must.Get(own.MarshalJSON())}}}
			if r.partner != nil {
				answer.Bundles = append(answer.Bundles, r.partner)
			}
			return answer, nil
		},
	}
}

func (s *served) api() workload.SpiffeWorkloadAPIClient {
	return workload.NewSpiffeWorkloadAPIClient(s.conn)
}

func (s *served) tokens(id string, audience ...string) (*workload.JWTSVIDResponse, error) {
	return s.api().FetchJWTSVID(s.ctx, &workload.JWTSVIDRequest{SpiffeId: id, Audience: audience})
}

func (s *served) validate(token, audience string) (*workload.ValidateJWTSVIDResponse, error) {
	return s.api().ValidateJWTSVID(s.ctx, &workload.ValidateJWTSVIDRequest{Svid: token, Audience: audience})
}

func TestTokensKeepTheRulesOfTheSpecification(t *testing.T) {
	const admin = "spiffe://acme.example/ns/shop/sa/admin"
	s := serve(t, mine("web"), anothers("db"), mine("admin"))
	if all := must.Get(s.tokens("", "a")).GetSvids(); len(all) != 2 || all[1].GetSpiffeId() != admin {
		t.Fatalf("expected a token of each identity, found %v", all)
	}
	one := must.Get(s.tokens(admin, "a", "b")).GetSvids()
	token := one[0].GetSvid()
	if valid := must.Get(s.validate(token, "b")); len(one) != 1 || valid.GetSpiffeId() != admin || valid.GetClaims().GetFields()["exp"] == nil {
		t.Errorf("expected only %s, with its claims, found %v", admin, valid)
	}
	s.ends(codes.InvalidArgument, "audiences")(s.tokens(""))
	s.ends(codes.InvalidArgument, "audience of")(s.tokens("", ""))
	s.ends(codes.InvalidArgument, "SPIFFE ID")(s.tokens("shop/web", "a"))
	s.ends(codes.PermissionDenied, "not an identity of")(s.tokens("spiffe://acme.example/ns/shop/sa/db", "a"))
	s.ends(codes.InvalidArgument, header)(s.api().FetchJWTSVID(t.Context(), &workload.JWTSVIDRequest{Audience: []string{"a"}}))
	s.ends(codes.Unimplemented, "")(must.Get(s.api().FetchWITSVID(s.ctx, &workload.WITSVIDRequest{})).Recv())

	id, now := identity.WorkloadID(trustDomain, "shop", "web"), time.Now()
	unsigned := base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"none"}`)) + "." + strings.Split(token, ".")[1] + "."
	s.ends(codes.InvalidArgument, "expected audience")(s.validate(token, "c"))
	s.ends(codes.InvalidArgument, "expected an audience")(s.validate(token, ""))
	s.ends(codes.InvalidArgument, "parse")(s.validate(unsigned, "a"))
	s.ends(codes.InvalidArgument, "expired")(s.validate(must.Get(signers()[0].Sign(id, "", []string{"a"}, now.Add(-time.Hour), now.Add(-10*time.Minute))), "a"))
	s.ends(codes.InvalidArgument, "no JWT authority")(s.validate(must.Get(signers()[1].Sign(id, "", []string{"a"}, now, now.Add(time.Hour))), "a"))
}

func TestATokenIsKeptUntilItsKeyLeavesTheBundle(t *testing.T) {
	s := serve(t, mine("web"))
	stream := must.Get(s.api().FetchJWTBundles(s.ctx, &workload.JWTBundlesRequest{}))
	must.Get(stream.Recv())
	token := func() string { return must.Get(s.tokens("", "a")).GetSvids()[0].GetSvid() }
	first := token()
	s.replicas.change(func() { s.replicas.away = true })
	if token() != first {
		t.Error("expected the same token while the agent is away")
	}
	s.ends(codes.Unavailable, "away")(s.tokens("", "b"))
	s.replicas.change(func() { s.replicas.away, s.replicas.signer = false, 1 })
	must.Get(stream.Recv())
	s.ends(codes.InvalidArgument, "no JWT authority")(s.validate(first, "a"))
	must.Get(s.validate(token(), "a"))
}

func TestForeignBundlesStayApartAndGoToWhomTheyAreFor(t *testing.T) {
	const partner = "spiffe://partner.example"
	s := serve(t, mine("web"))
	svids, sds := s.svids(s.ctx), s.secrets(partner)
	trusted := func() []byte {
		var secret tlsv3.Secret
		must.OK(t, must.Get(sds.Recv()).GetResources()[0].UnmarshalTo(&secret))
		return secret.GetValidationContext().GetTrustedCa().GetInlineBytes()
	}
	must.Get(svids.Recv())
	denyAllRoot := trusted()

	root := s.replicas.federate("shop/*")
	if got := must.Get(svids.Recv()); !bytes.Equal(got.GetFederatedBundles()[partner], root.Raw) || !bytes.Equal(got.GetSvids()[0].GetBundle(), s.ca.Root.Raw) {
		t.Errorf("expected each root under its own name, found %v", got)
	}
	if !bytes.Equal(trusted(), identity.PEM(root.Raw)) {
		t.Error("expected Envoy to get the partner's root")
	}
	theirs := func(domain string) string {
		return must.Get(signers()[1].Sign(identity.WorkloadID(domain, "shop", "web"), "", []string{"a"}, time.Now(), time.Now().Add(time.Hour)))
	}
	must.Get(s.validate(theirs("partner.example"), "a"))
	s.ends(codes.InvalidArgument, "no JWT authority")(s.validate(theirs(trustDomain), "a"))

	s.replicas.federate("bank/*", "shop/other")
	if got := must.Get(svids.Recv()).GetFederatedBundles(); len(got) > 0 {
		t.Errorf("expected no foreign bundle, found %d", len(got))
	}
	if len(denyAllRoot) == 0 || !bytes.Equal(trusted(), denyAllRoot) {
		t.Error("expected Envoy to get a root of nobody in its place")
	}
	s.ends(codes.InvalidArgument, "no bundle")(s.validate(theirs("partner.example"), "a"))
}
