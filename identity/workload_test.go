package identity

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/spiffe/go-spiffe/v2/bundle/x509bundle"
	"github.com/spiffe/go-spiffe/v2/spiffeid"
	"github.com/spiffe/go-spiffe/v2/svid/x509svid"

	"github.com/federator/federator/test/support/must"
)

func TestWorkloadCertificateNamesOnlyItsServiceAccount(t *testing.T) {
	w := newWorld(t, start)
	key := must.Get(NewKey())
	raw := must.Get(w.west.SignWorkload(WorkloadRequest{Namespace: "shop", ServiceAccount: "web.front", PublicKey: key.Public()}, start))
	leaf := must.Get(ParseCertificate(raw[0]))
	if got := must.Get(checkLeaf(leaf)); got != WorkloadID(td, "shop", "web.front") {
		t.Errorf("expected shop/web.front, found %s", got)
	}
	if len(leaf.DNSNames)+len(leaf.IPAddresses)+len(leaf.EmailAddresses) > 0 || len(leaf.URIs) != 1 || leaf.IsCA {
		t.Errorf("expected one URI and nothing else, found %v %v %v", leaf.DNSNames, leaf.IPAddresses, leaf.URIs)
	}
	if got := leaf.KeyUsage; got != x509.KeyUsageDigitalSignature {
		t.Errorf("key usage: got %v, want %v", got, x509.KeyUsageDigitalSignature)
	}
	if got := len(leaf.ExtKeyUsage); got != 2 {
		t.Errorf("extended key usages (server and client): got %v, want 2", got)
	}
	if !key.PublicKey.Equal(leaf.PublicKey) {
		t.Error("the certificate is not for the requested key")
	}
	if life := leaf.NotAfter.Sub(start); life != time.Hour {
		t.Errorf("expected the default lifetime of an hour, found %s", life)
	}
}

func TestGoSPIFFEAcceptsAWorkloadOfAnyRegion(t *testing.T) {
	w := newWorld(t, time.Now())
	bundle := x509bundle.FromX509Authorities(spiffeid.RequireTrustDomainFromString(td), w.verifier.Roots())
	for _, ca := range []*Intermediate{w.west, w.east} {
		raw := must.Get(ca.SignWorkload(WorkloadRequest{
			Namespace:      "shop",
			ServiceAccount: "web",
			PublicKey:      must.Get(NewKey()).Public(),
		}, w.now))
		leafAndIntermediate := raw[:2]
		got, _, err := x509svid.ParseAndVerify(leafAndIntermediate, bundle, x509svid.WithTime(w.now))
		must.OK(t, err)
		if got.String() != "spiffe://acme.example/ns/shop/sa/web" {
			t.Errorf("expected the ID of shop/web, found %s", got)
		}
		if id := must.Get(w.verifier.VerifyChain(raw, w.now)); id != WorkloadID(td, "shop", "web") {
			t.Errorf("expected the ID of shop/web, found %s", id)
		}
	}
}

// A workload's certificate passes for neither a replica nor an operator, even if it names federator's own service account.
func TestWorkloadIsNotAuthorisedOnPeerPorts(t *testing.T) {
	web := WorkloadID(td, "federator-system", "federator")
	for _, admits := range map[string]Authoriser{
		"replicas": AllowReplica(td), "a region": AllowRegion(td, "us-west"), "operators": AllowOperator(td),
		"either": AllowAny(AllowReplica(td), AllowOperator(td)),
	} {
		wantIs(t, admits(web), ErrNotAuthorised)
	}
}

// A namespace must be a DNS label, and an account a DNS name of at most 253 bytes. The key must use P-256, and the lifetime must be
// from 5 minutes to 24 hours.
func TestIssuerRefusesBadWorkloads(t *testing.T) {
	w := newWorld(t, start)
	p256 := must.Get(NewKey()).Public()
	for name, tt := range map[string]struct {
		namespace, account string
		key                crypto.PublicKey
		ttl                time.Duration
	}{
		"no namespace":       {account: "web", key: p256},
		"no account":         {namespace: "shop", key: p256},
		"a path":             {namespace: "shop", account: "web/../../operator", key: p256},
		"another namespace":  {namespace: "shop/sa/web/ns/x", account: "web", key: p256},
		"a dotted namespace": {namespace: "shop.x", account: "web", key: p256},
		"upper case":         {namespace: "shop", account: "Web", key: p256},
		"an empty part":      {namespace: "shop", account: "web..x", key: p256},
		"a hyphen in front":  {namespace: "shop", account: "-web", key: p256},
		"a colon":            {namespace: "shop", account: "web:x", key: p256},
		"a long account":     {namespace: "shop", account: strings.Repeat("a", 254), key: p256},
		"a long namespace":   {namespace: strings.Repeat("a", 64), account: "web", key: p256},
		"no key":             {namespace: "shop", account: "web"},
		"another curve": {
			namespace: "shop",
			account:   "web",
			key:       must.Get(ecdsa.GenerateKey(elliptic.P384(), rand.Reader)).Public(),
		},
		"a life too short": {namespace: "shop", account: "web", key: p256, ttl: time.Minute},
		"a life too long":  {namespace: "shop", account: "web", key: p256, ttl: 25 * time.Hour},
	} {
		if _, err := w.west.SignWorkload(WorkloadRequest{tt.namespace, tt.account, tt.key, tt.ttl}, start); err == nil {
			t.Errorf("%s: signed", name)
		}
	}
	// The longest account name and the shortest lifetime are accepted.
	must.Get(w.west.SignWorkload(WorkloadRequest{"shop", strings.Repeat("a", 253), p256, MinWorkloadTTL}, start))
}

// The caller is authenticated as shop/web. Its certificate request may name that identity or none, and no DNS name or address.
func TestCheckWorkloadRejectsOtherIdentities(t *testing.T) {
	web := WorkloadID(td, "shop", "web")
	for name, tt := range map[string]struct {
		requestedID ID
		names       []string
		ips         []net.IP
		accepted    bool
	}{
		"nothing":           {accepted: true},
		"itself":            {requestedID: web, accepted: true},
		"another account":   {requestedID: WorkloadID(td, "shop", "api")},
		"another namespace": {requestedID: WorkloadID(td, "bank", "web")},
		"another domain":    {requestedID: WorkloadID("b.example", "shop", "web")},
		"a replica":         {requestedID: ReplicaID(td, "us-west", "a")},
		"an operator":       {requestedID: OperatorID(td, "jo")},
		"a DNS name":        {names: []string{"web.shop"}},
		"an address":        {ips: []net.IP{net.IPv4(10, 0, 0, 1).To4()}},
	} {
		der := must.Get(NewRequest(must.Get(NewKey()), tt.requestedID, tt.names, tt.ips))
		if err := must.Get(ParseRequest(der)).CheckWorkload(web); (err == nil) != tt.accepted {
			t.Errorf("%s: expected accepted=%v, found %v", name, tt.accepted, err)
		}
	}
	// The authenticated identity must itself be a valid workload.
	for _, id := range []ID{{}, ReplicaID(td, "us-west", "a"), OperatorID(td, "jo"), WorkloadID(td, "shop", "")} {
		if err := (&Request{}).CheckWorkload(id); err == nil {
			t.Errorf("%s: accepted", id)
		}
	}
}

// A workload's common name is ACCOUNT.NAMESPACE. Dots in the account become underscores, so that it cannot imitate a longer
// host name.
func TestCommonNameTellsWorkloadsApart(t *testing.T) {
	long := strings.Repeat("a", 59) // with ".shop" it has the limit of 64 characters; a longer name is replaced by its SHA-256
	for account, want := range map[string]string{
		"web":       "web.shop",
		"www.other": "www_other.shop",
		long:        long + ".shop",
		long + "a":  "1f251494080588c4ef5b4e393e56bd08138797e20a7437c630c78a275464f1a2",
	} {
		if got := leafTemplate(WorkloadID("acme.example", "shop", account), nil, nil, start, time.Hour).Subject.CommonName; got != want {
			t.Errorf("%s: expected %s, found %s", account, want, got)
		}
	}
}
