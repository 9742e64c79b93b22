package identity

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"net"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/federator/federator/test/support/must"
)

// A certificate that is signed an hour before its signer expires must expire with the signer.
func TestCertificateNeverOutlivesItsSigner(t *testing.T) {
	w := newWorld(t, start)
	late := w.west.Certificate.NotAfter.Add(-time.Hour)
	key := must.Get(NewKey())
	raw := must.Get(w.west.SignReplica(ReplicaRequest{Name: "a", PublicKey: key.Public()}, late))
	if got := must.Get(ParseCertificate(raw[0])).NotAfter; !got.Equal(w.west.Certificate.NotAfter) {
		t.Fatalf("the leaf is valid to %s, its signer to %s", got, w.west.Certificate.NotAfter)
	}
	cert := must.Get(w.root.SignIntermediate("us-west", 2, key.Public(), IntermediateTTL, w.root.Certificate.NotAfter.Add(-time.Hour)))
	if !cert.NotAfter.Equal(w.root.Certificate.NotAfter) {
		t.Fatalf("expected the intermediate to expire with the root, found %s", cert.NotAfter)
	}
	// A CA signs nothing outside its own validity period.
	for _, now := range []time.Time{w.west.Certificate.NotAfter.Add(time.Minute), w.west.Certificate.NotBefore.Add(-time.Minute)} {
		if _, err := w.west.SignReplica(ReplicaRequest{Name: "a", PublicKey: key.Public()}, now); err == nil {
			t.Fatalf("an intermediate that is not valid at %s signed", now)
		}
	}
	if _, err := w.root.SignIntermediate("us-west", 2, key.Public(), IntermediateTTL, w.root.Certificate.NotAfter.Add(time.Minute)); err == nil {
		t.Fatal("an expired root signed")
	}
}

func TestLeavesFollowTheSPIFFEProfile(t *testing.T) {
	w := newWorld(t, start)
	request := ReplicaRequest{
		Name:      "a",
		PublicKey: must.Get(NewKey()).Public(),
		DNSNames:  []string{"a.example"},
		IPs:       []net.IP{net.IPv4(127, 0, 0, 1).To4()},
		TTL:       7 * time.Second,
	}
	raw := must.Get(w.west.SignReplica(request, start)) // w.west is the intermediate CA of us-west
	leaf := must.Get(ParseCertificate(raw[0]))
	must.Get(checkLeaf(leaf))
	if got := leaf.KeyUsage; got != x509.KeyUsageDigitalSignature {
		t.Errorf("key usage: got %v, want %v", got, x509.KeyUsageDigitalSignature)
	}
	if got := len(leaf.ExtKeyUsage); got != 2 {
		t.Errorf("extended key usages (server and client): got %v, want 2", got)
	}
	if len(leaf.DNSNames) != 1 || len(leaf.IPAddresses) != 1 {
		t.Errorf("expected one DNS name and one address, found %v and %v", leaf.DNSNames, leaf.IPAddresses)
	}
	if !leaf.NotBefore.Equal(start.Add(-Backdate)) || !leaf.NotAfter.Equal(start.Add(7*time.Second)) {
		t.Fatalf("expected a backdated start and expiry after 7 s, found %s to %s", leaf.NotBefore, leaf.NotAfter)
	}
	if got := must.Get(authorityOf(w.west.Certificate)); got != td || !w.west.Certificate.MaxPathLenZero {
		t.Fatalf("expected an intermediate of %s that may sign no further CA, found one of %q", td, got)
	}
}

func TestIssuerRefusesBadRequests(t *testing.T) {
	w := newWorld(t, start)
	p256 := must.Get(NewKey()).Public()
	p384 := must.Get(ecdsa.GenerateKey(elliptic.P384(), rand.Reader)).Public()
	for name, r := range map[string]ReplicaRequest{
		"no name":         {PublicKey: p256},
		"a path":          {Name: "a/b", PublicKey: p256},
		"upper case":      {Name: "A", PublicKey: p256},
		"no key":          {Name: "a"},
		"another curve":   {Name: "a", PublicKey: p384},
		"a bad DNS name":  {Name: "a", PublicKey: p256, DNSNames: []string{"*.example"}},
		"a bad address":   {Name: "a", PublicKey: p256, IPs: []net.IP{{1}}},
		"too many names":  {Name: "a", PublicKey: p256, DNSNames: slices.Repeat([]string{"a"}, 17)}, // the limit is 16
		"a long DNS name": {Name: "a", PublicKey: p256, DNSNames: []string{strings.Repeat("a.", 127) + "a"}},
	} {
		if _, err := w.west.SignReplica(r, start); err == nil {
			t.Errorf("%s: signed", name)
		}
	}
	// SignRequest accepts only replicas of the CA's own region (us-west) and trust domain (td).
	for _, id := range []ID{{}, OperatorID(td, "jo"), ReplicaID(td, "asia-east", "a"), ReplicaID("b.example", "us-west", "a")} {
		if _, err := w.west.SignRequest(&Request{ID: id, PublicKey: p256}, defaultTTL, start); err == nil {
			t.Errorf("request for %s: signed", id)
		}
	}
	if _, err := w.west.SignOperator(OperatorRequest{Name: "a b", PublicKey: p256}, start); err == nil {
		t.Error("an operator with a space: signed")
	}
	// A region's name must be one DNS label in lower case.
	for _, region := range []string{"", "US", "a.b"} {
		if _, err := w.root.SignIntermediate(region, 1, p256, IntermediateTTL, start); err == nil {
			t.Errorf("region %q: signed", region)
		}
	}
	if _, err := NewRoot("Acme Example", start); err == nil {
		t.Error("a bad trust domain: accepted")
	}
}

func TestParseRequest(t *testing.T) {
	s := must.Get(NewSource())
	id := ReplicaID(td, "us-west", "a")
	der := must.Get(s.Request(id, []string{"a.example"}, []net.IP{net.IPv4(10, 0, 0, 1)}))
	r := must.Get(ParseRequest(der))
	spki := must.Get(s.SPKI())
	if got := r.ID; got != id {
		t.Errorf("ID: got %v, want %v", got, id)
	}
	if !bytes.Equal(r.SPKI, spki) || r.KeyID() != SPKIKeyID(spki) {
		t.Errorf("expected the public key of the source, found %+v", r)
	}
	if len(r.DNSNames) != 1 || len(r.IPs) != 1 {
		t.Errorf("expected one DNS name and one address, found %v and %v", r.DNSNames, r.IPs)
	}

	// Malformed requests, and those with unsupported keys or names, are rejected.
	altered := bytes.Clone(der)
	altered[len(altered)-1] ^= 1
	uri := &url.URL{Scheme: "https", Host: "x"}
	rsaKey := must.Get(rsa.GenerateKey(rand.Reader, 2048))
	for name, bad := range map[string][]byte{
		"nothing":     nil,
		"too large":   make([]byte, maxRequest+1),
		"altered":     altered,
		"trailing":    append(bytes.Clone(der), 0),
		"RSA":         must.Get(x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, rsaKey)),
		"no SPIFFE":   must.Get(x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{URIs: []*url.URL{uri}}, s.key)),
		"two URIs":    must.Get(x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{URIs: []*url.URL{id.URL(), uri}}, s.key)),
		"an e-mail":   must.Get(x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{EmailAddresses: []string{"a@b"}}, s.key)),
		"a wild card": must.Get(x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{DNSNames: []string{"*.b"}}, s.key)),
	} {
		if _, err := ParseRequest(bad); err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}

// OpenRoot and OpenIntermediate pair a stored certificate with its private key. They reject a key or an issuer that does not
// match.
func TestAuthoritiesOpenOnlyWithTheirOwnKey(t *testing.T) {
	w := newWorld(t, start)
	rootKey, westKey := must.Get(w.root.MarshalKey()), must.Get(w.west.MarshalKey())
	root := must.Get(OpenRoot(w.root.Certificate.Raw, rootKey))
	if root.TrustDomain() != td || root.KeyID() != w.root.KeyID() {
		t.Fatal("the reopened root has another trust domain or key")
	}
	if w.west.TrustDomain() != td || w.west.Region != "us-west" || w.west.Epoch != 1 {
		t.Fatalf("expected the intermediate of us-west in epoch 1, found %+v", w.west)
	}
	other := newWorld(t, start)
	for name, open := range map[string]func() error{
		"a root with an intermediate's key": func() error { _, err := OpenRoot(w.root.Certificate.Raw, westKey); return err },
		"a root with garbage":               func() error { _, err := OpenRoot(w.root.Certificate.Raw, []byte("x")); return err },
		"an intermediate as root":           func() error { _, err := OpenRoot(w.west.Certificate.Raw, westKey); return err },
		"an intermediate, root's key": func() error {
			_, err := OpenIntermediate(w.west.Certificate.Raw, w.root.Certificate.Raw, rootKey)
			return err
		},
		"an intermediate of another root": func() error {
			_, err := OpenIntermediate(w.west.Certificate.Raw, other.root.Certificate.Raw, westKey)
			return err
		},
	} {
		if open() == nil {
			t.Errorf("%s: opened", name)
		}
	}
}

// A secret is sealed (encrypted) to the keys a and b. Both can unseal it, c cannot, and an altered blob is rejected.
func TestUnsealRequiresARecipientKey(t *testing.T) {
	a, b, c := must.Get(NewSealKey()), must.Get(NewSealKey()), must.Get(NewSealKey())
	secret := []byte("the root key")
	blob := must.Get(Seal(secret, a.Recipient(), b.Recipient(), a.Recipient()))
	if bytes.Contains(blob, secret) {
		t.Fatal("the secret is in plaintext")
	}
	typedByHand := " " + strings.ToLower(b.Secret())[:20] + "\n" + b.Secret()[20:] + "\n" // case and white space do not matter
	for _, k := range []*SealKey{a, must.Get(ParseSealKey(typedByHand))} {
		if got := must.Get(Unseal(blob, k)); !bytes.Equal(got, secret) {
			t.Fatalf("expected %q, found %q", secret, got)
		}
	}
	_, err := Unseal(blob, c)
	wantIs(t, err, ErrNotRecipient)
	blob[len(blob)-1] ^= 1
	if _, err := Unseal(blob, a); err == nil || !strings.Contains(err.Error(), "damaged") {
		t.Fatalf("expected an altered blob to be reported as damaged, found %v", err)
	}
	if strings.Contains(a.String(), "SECRET") || ValidateRecipient(a.String()) != nil {
		t.Fatal("String must return the public recipient, and not the secret")
	}
}

func TestSealingIsBounded(t *testing.T) {
	k := must.Get(NewSealKey())
	large := must.Get(encrypt(make([]byte, maxSecret+1), []age.Recipient{must.Get(parseRecipient(k.Recipient()))}))
	for name, err := range map[string]error{
		"a large secret":      errorOf(Seal(make([]byte, maxSecret+1), k.Recipient())),
		"no recipient":        errorOf(Seal(nil)),
		"a bad recipient":     errorOf(Seal(nil, "age1x")),
		"a large blob":        errorOf(Unseal(make([]byte, maxSealed+1), k)),
		"a large plaintext":   errorOf(Unseal(large, k)),
		"a mistyped key":      errorOf(ParseSealKey(k.Secret()[:40])),
		"an oversized key":    errorOf(ParseSealKey(strings.Repeat("A", 2000))),
		"a recipient for key": errorOf(ParseSealKey(k.Recipient())),
	} {
		if err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
	// A secret of exactly the limit is accepted.
	must.Get(Unseal(must.Get(Seal(make([]byte, maxSecret), k.Recipient())), k))
}

func errorOf[T any](_ T, err error) error { return err }

// A replica proves that it has its region's CA key by signing a nonce. The proof is valid only for that nonce, CA and purpose.
func TestUnsealProofRequiresTheKey(t *testing.T) {
	w := newWorld(t, start)
	nonce := bytes.Repeat([]byte{7}, 32)
	proof := must.Get(ProveUnseal(nonce, w.west.Signer()))
	must.OK(t, CheckProof(nonce, proof, w.west.Certificate))
	forOtherPurpose := must.Get(signDomain(domainList, nonce, w.west.Signer()))
	for name, err := range map[string]error{
		"another nonce":        CheckProof(bytes.Repeat([]byte{8}, 32), proof, w.west.Certificate),
		"another intermediate": CheckProof(nonce, proof, w.east.Certificate),
		"another purpose":      CheckProof(nonce, forOtherPurpose, w.west.Certificate),
		"no proof":             CheckProof(nonce, nil, w.west.Certificate),
		"a short nonce":        CheckProof(nonce[:4], proof, w.west.Certificate),
		"a long nonce":         errorOf(ProveUnseal(make([]byte, 300), w.west.Signer())),
	} {
		if err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}
