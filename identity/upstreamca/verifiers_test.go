//go:build e2e

package upstreamca

import (
	"crypto"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/test/support/must"
)

// writeWorkload writes top.pem, and the svid.pem that shop/web would get if the chain were imported.
// It returns Go's verdict.
func writeWorkload(dir, trustDomain string, key crypto.Signer, given [][]byte) error {
	chain := must.Get(order(identity.PublicKeyID(key.Public()), given))
	root := must.Get(identity.NewRootLike(trustDomain, chain[0], key, time.Hour, time.Now()))
	regionKey := must.Get(identity.NewKey())
	region := must.Get(root.SignIntermediate("test", 1, regionKey.Public(), identity.IntermediateTTL, time.Now()))
	ca := must.Get(identity.OpenIntermediate(region.Raw, root.Certificate.Raw, must.Get(identity.MarshalKey(regionKey))))
	signed := must.Get(ca.SignWorkload(identity.WorkloadRequest{Namespace: "shop", ServiceAccount: "web", PublicKey: key.Public()}, time.Now()))
	sent := append(signed[:2], identity.DER(chain[:len(chain)-1])...)
	must.Get(0, os.WriteFile(filepath.Join(dir, "svid.pem"), identity.PEM(sent...), 0o600))
	must.Get(0, os.WriteFile(filepath.Join(dir, "top.pem"), identity.PEM(given[top]), 0o600))
	return verifyTestChain(root, chain, time.Now())
}

// The table of constraints says what the import does. This test proves that the table is right.
func TestTheImportAgreesWithGoOpenSSLAndJava(t *testing.T) {
	key, java := must.Get(identity.NewKey()), exec.Command("java", "testdata/Verify.java")
	var comparisons []func()
	eachConstrainedChain(key, func(name string, c constraintCase, chain [][]byte) {
		dir := t.TempDir()
		rejected := errors.Join(writeWorkload(dir, c.trustDomain, key, chain), openssl(dir, "verify -purpose sslclient -trusted top.pem -untrusted svid.pem svid.pem"))
		java.Args = append(java.Args, dir)
		comparisons = append(comparisons, func() {
			if verdict := must.Get(os.ReadFile(filepath.Join(dir, "java.txt"))); len(verdict) > 0 {
				rejected = errors.Join(rejected, errors.New(string(verdict)))
			}
			if _, _, refused := checkFirst(c.trustDomain, key, chain, time.Hour, time.Now()); (refused == nil) != (rejected == nil) && !(c.cautious && rejected == nil) {
				t.Errorf("%s:\nthe import says %v\nthe verifiers say %v", name, refused, rejected)
			}
		})
	})
	if out, err := java.CombinedOutput(); err != nil {
		t.Fatalf("java: %v: %s", err, out)
	}
	for _, compare := range comparisons {
		compare()
	}
	t.Logf("compared %d chains", len(comparisons))
}
