package jwtsvid

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/test/support/must"
)

func TestOnlyAWorkloadsOwnKeyProvesItsRequest(t *testing.T) {
	now, key := time.Now(), must.Get(identity.NewKey())
	root := must.Get(identity.NewRoot("acme.example", now))
	ca, unlisted := must.Get(root.TestCA(now)), must.Get(root.TestCA(now))
	trust := identity.NewVerifier("acme.example", root.Certificate)
	must.Get(trust.Update(must.Get(root.SignList(identity.List{
		TrustDomain: "acme.example", Sequence: 1, Roots: [][]byte{root.Certificate.Raw}, Intermediates: []identity.ListedIntermediate{{Region: "test", Epoch: 1, KeyID: ca.KeyID()}},
	}))))
	workload := identity.WorkloadRequest{Namespace: "shop", ServiceAccount: "web", PublicKey: key.Public()}
	web := Holder{must.Get(ca.SignWorkload(workload, now)), key}
	ask := func(h Holder, at time.Time, change func(*pb.IssueJWTRequest)) *pb.IssueJWTRequest {
		r := must.Get(h.AskToken([]string{"ab", "c"}, time.Minute, at))
		change(r)
		return r
	}
	same := func(*pb.IssueJWTRequest) {}
	for name, c := range map[string]struct {
		request *pb.IssueJWTRequest
		want    string
	}{
		"its own":           {ask(web, now, same), "/ns/shop/sa/web <nil>"},
		"another key":       {ask(Holder{web.Chain, must.Get(identity.NewKey())}, now, same), "signature"},
		"another audience":  {ask(web, now, func(r *pb.IssueJWTRequest) { r.Audience = []string{"a", "bc"} }), "signature"},
		"a longer life":     {ask(web, now, func(r *pb.IssueJWTRequest) { r.Ttl = durationpb.New(time.Hour) }), "signature"},
		"one for bundles":   {ask(web, now, func(r *pb.IssueJWTRequest) { r.Proof = must.Get(web.AskBundles("", now)).GetProof() }), "signature"},
		"an old one":        {ask(web, now.Add(-time.Hour), same), "clocks"},
		"an old one, dated": {ask(web, now.Add(-time.Hour), func(r *pb.IssueJWTRequest) { r.Proof.Time = timestamppb.New(now) }), "signature"},
		"no proof":          {&pb.IssueJWTRequest{}, "chain of 0"},
		"an unlisted CA":    {ask(Holder{must.Get(unlisted.SignWorkload(workload, now)), key}, now, same), "not in the trust list"},
		"an operator":       {ask(Holder{must.Get(ca.SignOperator(identity.OperatorRequest{Name: "jo", PublicKey: key.Public()}, now)), key}, now, same), "expected a workload"},
	} {
		id, _, err := Prove(trust, c.request.GetProof(), c.request, now)
		if got := fmt.Sprint(id, " ", err); !strings.Contains(got, c.want) {
			t.Errorf("%s: expected %q, found %q", name, c.want, got)
		}
	}
}
