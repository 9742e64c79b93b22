package upstreamca

import (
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
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/suite"
)

func openssl(dir, args string) error {
	cmd := exec.Command("openssl", strings.Fields(args)...)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("openssl: %w: %s", err, out)
	}
	return nil
}

func TestAnUnsupportedSignatureIsNotCalledAMissingParent(t *testing.T) {
	suite.Full.Require(t)
	if _, err := exec.LookPath("openssl"); err != nil {
		t.Skip("needs OpenSSL")
	}
	dir, key := t.TempDir(), must.Get(identity.NewKey())
	request := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: must.Get(identity.NewRootRequest(prod, key))})
	const pss, ca = "-sigopt rsa_padding_mode:pss -sigopt rsa_pss_saltlen:", "basicConstraints=critical,CA:TRUE\nkeyUsage=keyCertSign\n"
	must.Get(0, errors.Join(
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
		must.Get(0, openssl(dir, fmt.Sprintf("x509 -req -in root.csr -days 30 -out root.pem -CA %s.pem -CAkey %[1]s.key -extfile ca.ext %s", tt.by, tt.options)))
		var chain []*x509.Certificate
		for _, name := range []string{"root", tt.by} {
			chain = append(chain, must.Get(pemfile.Certificates(must.Get(os.ReadFile(filepath.Join(dir, name+".pem")))))...)
		}
		if _, _, err := checkFirst(prod, key, identity.DER(chain), time.Hour, time.Now()); !strings.Contains(fmt.Sprint(err), tt.want) {
			t.Errorf("%s: expected %q, found %v", tt.options, tt.want, err)
		}
	}
}
