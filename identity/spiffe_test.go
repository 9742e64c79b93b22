package identity

import (
	"testing"
	"time"

	"github.com/spiffe/go-spiffe/v2/bundle/x509bundle"
	"github.com/spiffe/go-spiffe/v2/spiffeid"
	"github.com/spiffe/go-spiffe/v2/svid/x509svid"

	"github.com/federator/federator/test/support/must"
)

// Other SPIFFE implementations must accept what this one issues.
func TestGoSPIFFEAcceptsOurCertificates(t *testing.T) {
	w := newWorld(t, time.Now())
	domain := spiffeid.RequireTrustDomainFromString(td)
	bundle := x509bundle.FromX509Authorities(domain, w.verifier.Roots())
	operator := must.Get(w.east.SignOperator(OperatorRequest{Name: "jo", PublicKey: must.Get(NewKey()).Public()}, w.now))
	for want, raw := range map[ID][][]byte{
		ReplicaID(td, "us-west", "a"): w.replica(w.west, "a", defaultTTL).Chain(),
		OperatorID(td, "jo"):          operator,
	} {
		got, _, err := x509svid.ParseAndVerify(raw[:2], bundle, x509svid.WithTime(w.now)) // the leaf and its region's CA, without the root
		must.OK(t, err)
		if got.String() != want.String() {
			t.Errorf("expected %s, found %s", want, got)
		}
	}
}
