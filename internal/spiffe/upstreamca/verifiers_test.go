//go:build e2e

package upstreamca

import (
	"crypto"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/pemfile"
)

func openssl(dir, args string) error {
	cmd := exec.Command("openssl", strings.Fields(args)...)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("openssl: %w: %s", err, out)
	}
	return nil
}

// writeWorkload writes top.pem, and the svid.pem that shop/web would get if the chain were imported.
// It returns Go's verdict.
func writeWorkload(dir, trustDomain string, key crypto.Signer, given [][]byte) error {
	chain := must(order(identity.PublicKeyID(key.Public()), given))
	root := must(identity.NewRootLike(trustDomain, chain[0], key, time.Hour, time.Now()))
	regionKey := must(identity.NewKey())
	region := must(root.SignIntermediate("test", 1, regionKey.Public(), time.Now()))
	ca := must(identity.OpenIntermediate(region.Raw, root.Certificate.Raw, must(identity.MarshalKey(regionKey))))
	signed := must(ca.SignWorkload(identity.WorkloadRequest{Namespace: "shop", ServiceAccount: "web", PublicKey: key.Public()}, time.Now()))
	sent := append(signed[:2], identity.DER(chain[:len(chain)-1])...)
	must(0, os.WriteFile(filepath.Join(dir, "svid.pem"), identity.PEM(sent...), 0o600))
	must(0, os.WriteFile(filepath.Join(dir, "top.pem"), identity.PEM(given[top]), 0o600))
	return verifyTestChain(root, chain, time.Now())
}

// The table of constraints says what the import does. This test proves that the table is right.
func TestTheImportAgreesWithGoOpenSSLAndJava(t *testing.T) {
	key, java := must(identity.NewKey()), exec.Command("java", "testdata/Verify.java")
	var comparisons []func()
	eachConstrainedChain(key, func(name string, c constraintCase, chain [][]byte) {
		dir := t.TempDir()
		rejected := errors.Join(writeWorkload(dir, c.trustDomain, key, chain), openssl(dir, "verify -purpose sslclient -trusted top.pem -untrusted svid.pem svid.pem"))
		java.Args = append(java.Args, dir)
		comparisons = append(comparisons, func() {
			if verdict := must(os.ReadFile(filepath.Join(dir, "java.txt"))); len(verdict) > 0 {
				rejected = errors.Join(rejected, errors.New(string(verdict)))
			}
			if _, _, refused := Check(c.trustDomain, key, chain, time.Hour, time.Now()); (refused == nil) != (rejected == nil) && !(c.cautious && rejected == nil) {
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

func TestAnUnsupportedSignatureIsNotCalledAMissingParent(t *testing.T) {
	if _, err := exec.LookPath("openssl"); err != nil {
		t.Skip("needs OpenSSL")
	}
	dir, key := t.TempDir(), must(identity.NewKey())
	request := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: must(identity.NewRootRequest(prod, key))})
	const pss, ca = "-sigopt rsa_padding_mode:pss -sigopt rsa_pss_saltlen:", "basicConstraints=critical,CA:TRUE\nkeyUsage=keyCertSign\n"
	must(0, errors.Join(
		os.WriteFile(filepath.Join(dir, "root.csr"), request, 0o600), os.WriteFile(filepath.Join(dir, "ca.ext"), []byte(ca), 0o600),
		os.WriteFile(filepath.Join(dir, "odd.ext"), []byte(ca+"1.2.3.4=critical,ASN1:NULL\n"), 0o600),
		// Nobody verifies the signature of the top certificate, so its parameters do not matter.
		openssl(dir, "req -x509 -nodes -days 30 -subj /CN=rsa -newkey rsa:2048 -keyout rsa.key -out rsa.pem "+pss+"max"),
		openssl(dir, "req -x509 -nodes -days 30 -subj /CN=pss -newkey rsa-pss -keyout pss.key -out pss.pem"),
	))
	for _, tt := range []struct{ by, options, want string }{
		{"rsa", pss + "digest", "<nil>"},
		{"rsa", pss + "max", "rsa_pss_saltlen:digest"},
		{"rsa", pss + "digest -sigopt rsa_mgf1_md:sha1", "MGF1"},
		{"pss", pss + "digest", "restricted to RSA-PSS"},
		{"rsa", "-sha1", "signed with SHA1-RSA"},
		{"rsa", "-sha224", "the algorithm 1.2.840.113549.1.1.14"},
		{"rsa", "-extfile odd.ext", "critical extension 1.2.3.4"},
	} {
		must(0, openssl(dir, fmt.Sprintf("x509 -req -in root.csr -days 30 -out root.pem -CA %s.pem -CAkey %[1]s.key -extfile ca.ext %s", tt.by, tt.options)))
		var chain []*x509.Certificate
		for _, name := range []string{"root", tt.by} {
			chain = append(chain, must(pemfile.Certificates(must(os.ReadFile(filepath.Join(dir, name+".pem")))))...)
		}
		if _, _, err := Check(prod, key, identity.DER(chain), time.Hour, time.Now()); !strings.Contains(fmt.Sprint(err), tt.want) {
			t.Errorf("%s: expected %q, found %v", tt.options, tt.want, err)
		}
	}
}
