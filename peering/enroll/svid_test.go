package enroll_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/test/support/peertest"
)

// podRequest returns a pod's request for the identity shop/web at the given addresses.
func podRequest(t *testing.T, w *world, addresses ...string) enroll.SVIDRequest {
	t.Helper()
	return enroll.SVIDRequest{
		ID: identity.WorkloadID(peertest.TrustDomain, "shop", "web"), Region: "us-west", Cluster: "west-1",
		Pins: w.domain.Pins(), Addresses: addresses, Token: "for shop/web", Key: key(t),
	}
}

// The pod's token is "for shop/web", which the test backend accepts as that service account. The pod's first address is a closed
// port.
func TestPodGetsTheCertificateOfItsServiceAccount(t *testing.T) {
	w := newWorld(t)
	got, err := joiner().FetchSVID(t.Context(), podRequest(t, w, closedPort(t), w.address))
	if err != nil {
		t.Fatal(err)
	}
	id, err := identity.ParseID(got.Leaf.URIs[0])
	if err != nil || id != identity.WorkloadID(peertest.TrustDomain, "shop", "web") {
		t.Errorf("expected the identity shop/web, found %s, %v", id, err)
	}
	if len(got.Chain) != 3 || len(got.Roots) != 1 { // the chain is the leaf, the region's CA and the root
		t.Errorf("expected a chain of 3 certificates and 1 root, found %d and %d", len(got.Chain), len(got.Roots))
	}
	if got.Address != w.address {
		t.Errorf("expected the certificate to come from %s, found %s", w.address, got.Address)
	}
	if strings.Contains(w.log.String(), "for shop") {
		t.Error("the token is in the log")
	}
}

// The server is in cluster west-1 of us-west. In each case it is not the server that the pod expects, so the pod must not send
// its service account token.
func TestFetchSVIDSendsTokenOnlyToOwnCluster(t *testing.T) {
	w, evil := newWorld(t), newWorld(t)
	for name, tt := range map[string]struct {
		change    func(*enroll.SVIDRequest)
		wantError string
	}{
		"another federation": {change: func(r *enroll.SVIDRequest) { r.Addresses = []string{evil.address} }, wantError: "pinned"},
		"another pin":        {change: func(r *enroll.SVIDRequest) { r.Pins = []identity.KeyID{{1}} }, wantError: "pinned"},
		"no pin":             {change: func(r *enroll.SVIDRequest) { r.Pins = nil }, wantError: "without a pin"},
		"another region":     {change: func(r *enroll.SVIDRequest) { r.Region = "eu-central" }, wantError: "eu-central"},
		"another cluster": {
			change:    func(r *enroll.SVIDRequest) { r.Cluster = "west-2" },
			wantError: `expected a replica of cluster west-2, found one of "west-1"`,
		},
		"no cluster":           {change: func(r *enroll.SVIDRequest) { r.Cluster = "" }, wantError: "expected a replica of cluster"},
		"another trust domain": {change: func(r *enroll.SVIDRequest) { r.ID.TrustDomain = "b.example" }, wantError: "b.example"},
	} {
		r := podRequest(t, w, w.address)
		tt.change(&r)
		_, err := joiner().FetchSVID(t.Context(), r)
		if !errors.Is(err, enroll.ErrNotOurs) || !strings.Contains(err.Error(), tt.wantError) ||
			!strings.Contains(err.Error(), "token was not sent") {
			t.Errorf("%s: expected an error with %q, found %v", name, tt.wantError, err)
		}
	}
	if n := len(w.tokensSeen) + len(evil.tokensSeen); n > 0 {
		t.Errorf("%d tokens were sent", n)
	}
}

// A token that the server rejects is sent only once. A temporary failure is retried.
func TestFetchSVIDRetriesOutageButNotRefusal(t *testing.T) {
	w := newWorld(t)
	r := podRequest(t, w, w.address)
	r.Token = "stolen"
	_, err := joiner().FetchSVID(t.Context(), r)
	if !errors.Is(err, enroll.ErrNotAttested) || !strings.Contains(err.Error(), "does not know it") {
		t.Errorf("expected ErrNotAttested with the backend's reason, found %v", err)
	}
	if len(w.tokensSeen) != 1 {
		t.Errorf("a refused token was sent %d times", len(w.tokensSeen))
	}
	w.failSVID = fmt.Errorf("%w: the API server is away", enroll.ErrUnavailable)
	w.tokensSeen = nil
	if _, err := joiner().FetchSVID(t.Context(), podRequest(t, w, w.address)); !errors.Is(err, enroll.ErrUnavailable) || len(w.tokensSeen) < 2 {
		t.Errorf("expected it to be tried again, found %d attempts, %v", len(w.tokensSeen), err)
	}
	// A replica that cannot attest pods makes the pod try its next address, which here belongs to another federation.
	w.failSVID = enroll.ErrNoCluster
	other := newWorld(t)
	if _, err := joiner().FetchSVID(t.Context(), podRequest(t, w, w.address, other.address)); !errors.Is(err, enroll.ErrNoCluster) ||
		!errors.Is(err, enroll.ErrNotOurs) {
		t.Errorf("expected each address to say why, found %v", err)
	}
}

// Each case corrupts the response of an authenticated server. The pod must reject it as invalid (ErrAnswer).
func TestPodVerifiesItsCertificateAgainstThePins(t *testing.T) {
	other := peertest.New(t)
	other.Region("us-west")
	foreignChain := func(namespace string) [][]byte {
		chain, err := other.Region("us-west").SignWorkload(identity.WorkloadRequest{
			Namespace:      namespace,
			ServiceAccount: "web",
			PublicKey:      key(t).Public(),
		}, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		return chain
	}
	for name, change := range map[string]func(*world, *pb.IssueSVIDResponse){
		"no chain":                        func(_ *world, r *pb.IssueSVIDResponse) { r.SvidChain = nil },
		"no trust list":                   func(_ *world, r *pb.IssueSVIDResponse) { r.TrustList = nil },
		"another federation's trust list": func(_ *world, r *pb.IssueSVIDResponse) { r.TrustList = other.List() },
		"another federation's signature":  func(_ *world, r *pb.IssueSVIDResponse) { r.SvidChain = foreignChain("shop") },
		"a replica's certificate": func(w *world, r *pb.IssueSVIDResponse) {
			r.SvidChain = w.domain.Replica("us-west", "b", time.Now()).Source.Chain()
		},
		"another key": func(w *world, r *pb.IssueSVIDResponse) {
			r.SvidChain, _ = w.domain.Region("us-west").SignWorkload(identity.WorkloadRequest{
				Namespace:      "shop",
				ServiceAccount: "web",
				PublicKey:      key(t).Public(),
			}, time.Now())
		},
	} {
		w := newWorld(t)
		w.answerSVID = func(r *pb.IssueSVIDResponse) { change(w, r) }
		if _, err := joiner().FetchSVID(t.Context(), podRequest(t, w, w.address)); !errors.Is(err, enroll.ErrAnswer) {
			t.Errorf("%s: expected ErrAnswer, found %v", name, err)
		}
	}
}

// A malformed request is refused before its token reaches the backend. "for shop/web" is a valid token for that service account.
func TestIssueSVIDRejectsInvalidRequestsEarly(t *testing.T) {
	w := newWorld(t)
	c := w.client(t)
	csr := func(id identity.ID) []byte {
		der, err := identity.NewRequest(key(t), id, nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		return der
	}
	for name, req := range map[string]*pb.IssueSVIDRequest{
		"nothing":         {},
		"no token":        {Csr: csr(identity.ID{})},
		"a huge token":    {Csr: csr(identity.ID{}), Token: strings.Repeat("a", enroll.MaxPodToken+1)},
		"no CSR":          {Token: "for shop/web"},
		"a garbage CSR":   {Token: "for shop/web", Csr: []byte{1}},
		"a truncated CSR": {Token: "for shop/web", Csr: append(csr(identity.ID{})[:100], 1)},
		"for a replica":   {Token: "for shop/web", Csr: csr(identity.ReplicaID(peertest.TrustDomain, "us-west", "first"))},
		"for an operator": {Token: "for shop/web", Csr: csr(identity.OperatorID(peertest.TrustDomain, "jo"))},
	} {
		if _, err := c.IssueSVID(t.Context(), req); !errors.Is(enroll.FromStatus(err), enroll.ErrInvalid) {
			t.Errorf("%s: expected ErrInvalid, found %v", name, err)
		}
	}
	if len(w.tokensSeen) > 0 {
		t.Errorf("%d tokens were looked at", len(w.tokensSeen))
	}
	otherAccount := &pb.IssueSVIDRequest{Token: "for shop/web", Csr: csr(identity.WorkloadID(peertest.TrustDomain, "bank", "vault"))}
	if _, err := c.IssueSVID(t.Context(), otherAccount); !errors.Is(enroll.FromStatus(err), enroll.ErrInvalid) {
		t.Errorf("another account than the token's: expected ErrInvalid, found %v", err)
	}
}
