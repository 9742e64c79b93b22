//go:build e2e

package identities

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/must"
)

const subordinate = "basicConstraints=critical,CA:TRUE\nkeyUsage=critical,keyCertSign\n"

// company makes NAME.pem and NAME.key with OpenSSL, self-signed.
func (s site) company(name string, key ...string) string {
	s.tool("openssl", append([]string{"req", "-x509", "-nodes", "-days", "3650", "-subj", "/O=Company/CN=" + name, "-keyout", name + ".key", "-out", name + ".pem", "-newkey"}, key...)...)
	return s.path(name + ".pem")
}

// certify answers a request as a company does: with a subject of its own, and without the URI.
func (s site) certify(request, by, name, extensions string) string {
	s.tool("openssl", "x509", "-req", "-in", request, "-CA", by+".pem", "-CAkey", by+".key", "-days", "400", "-subj", "/C=DE/O=Company/CN="+name,
		"-extfile", s.Write("extensions", extensions), "-out", name+".pem")
	return s.path(name + ".pem")
}

// beneath waits until the workloads of a replica lead to another CA, and to their own bundle, and to both.
func (s site) beneath(r *fleet.Replica, ca string) {
	s.Helper()
	s.Await("a workload of "+r.String()+" beneath "+ca, func() error {
		dir := s.issue(r, "probe")
		own := filepath.Join(dir, "bundle.pem")
		both := s.Write("both.pem", string(must.Get(os.ReadFile(ca)))+string(must.Get(os.ReadFile(own))))
		return errors.Join(s.accepted(dir, ca), s.accepted(dir, own), s.accepted(dir, both))
	})
}

func TestACompanysRootStandsAboveARunningFederation(t *testing.T) {
	s := newSite(t)
	top := s.company("top", "rsa:2048")
	s.tool("openssl", "req", "-new", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=x", "-keyout", "issuing.key", "-out", "issuing.csr")
	issuing := s.certify("issuing.csr", "top", "issuing", subordinate)
	west := s.found("acme.example", "west")
	east := s.Join(west, "east", "east-0")
	s.says(west, "", "ca", "set", "--workload", "16s", "--yes")
	s.says(east, "workload 16s", "ca", "status")
	web, db := s.serve(west, "web"), s.serve(east, "db")

	west.CLI("ca", "import", top, "--yes").Fails(t, 2, "expected an open request")
	east.CLI("ca", "csr").Fails(t, 1, "authority region west")
	request := s.Write("root.csr", west.CLI("ca", "csr").OK(t).Out)
	if text := s.tool("openssl", "req", "-in", request, "-noout", "-text"); !strings.Contains(text, "CA:TRUE, pathlen:1") || !strings.Contains(text, "URI:spiffe://acme.example") {
		t.Errorf("expected a request for a CA of the trust domain, found %s", text)
	}
	refused := func(words string, files ...string) {
		t.Helper()
		west.CLI(append([]string{"ca", "import", "--yes"}, files...)...).Fails(t, 2, words)
	}
	good := s.certify(request, "issuing", "good", subordinate)
	refused("path length of 1 or more, found 0", s.certify(request, "issuing", "short", strings.Replace(subordinate, "TRUE", "TRUE,pathlen:0", 1)), issuing, top)
	refused("both serverAuth and clientAuth", s.certify(request, "issuing", "server", subordinate+"extendedKeyUsage=serverAuth\n"), issuing, top)
	refused("common name", s.certify(request, "issuing", "constrained", subordinate+"nameConstraints=permitted;DNS:company.example\n"), issuing, top)
	refused("expected the parents", good)
	refused("found only other keys", s.certify("issuing.csr", "top", "other", subordinate), top)

	west.CLI("ca", "csr").OK(t) // asking again voids nothing
	s.tool("openssl", "crl2pkcs7", "-nocrl", "-certfile", top, "-certfile", good, "-certfile", issuing, "-outform", "DER", "-out", "answer.p7b")
	west.CLI("ca", "import", s.path("answer.p7b"), "--yes").OK(t)
	calls := 0
	s.Await("both workloads to send the company's chain", func() error {
		client, server := web.party(), db.party()
		must.OK(s, handshake(client, server))
		calls++
		if len(client.svid.Certificates) != 4 || len(server.svid.Certificates) != 4 {
			return errors.New("found a shorter one")
		}
		return nil
	})
	t.Logf("%d handshakes meanwhile, none failed", calls)
	s.beneath(east, top)
	must.OK(s, s.askToken(east, web.party().svid))
	s.Join(east, "south", "south-0")

	west.CLI("ca", "taint", "intermediate", "--region", "east").Fails(t, 1, `Ask "CN=issuing,O=Company,C=DE" to revoke its certificate with serial number`, "federator ca csr")
	s.says(west, "", "ca", "rotate", "root", "--yes")
	s.says(east, "root-unsigned(?s:.*)federator ca csr", "check")
}

func TestAnOfflineRootCertifiesEachRoot(t *testing.T) {
	s := newSite(t)
	west := s.found("acme.example", "west")
	key, dir := s.path("offline.key"), s.path("offline")
	s.Run("recovery-key", key).OK(t)
	s.Run("ca", "offline-root", dir, "--name", "Acme Root", "--key-file", key).OK(t)
	s.Run("ca", "offline-root", dir, "--name", "Acme Root", "--key-file", key).Fails(t, 1, "without a root")
	certify := func() {
		request := s.Write("root.csr", s.says(west, "REQUEST", "ca", "csr"))
		s.Run("ca", "sign", request, "--root", dir, "--key-file", s.path("acme.example.key")).Fails(t, 1, "expected the key that the root")
		west.CLI("ca", "import", s.Write("chain.pem", s.Run("ca", "sign", request, "--root", dir, "--key-file", key).OK(t).Out), "--yes").OK(t)
		s.says(west, "", "ca", "rotate", "root", "--without-workloads", "--yes")
	}
	certify()
	s.beneath(west, filepath.Join(dir, "root.pem"))

	// The spare has no second certificate, and the federation goes on without one.
	s.says(west, "", "ca", "taint", "root", "--key-file", s.path("acme.example.key"), "--without-workloads", "--yes")
	s.says(west, "root-unsigned(?s:.*)has none either", "check")
	must.OK(s, s.accepted(s.issue(west, "web"), s.path("web/bundle.pem")))
	certify()
	s.beneath(west, filepath.Join(dir, "root.pem"))
}

// hsm is a SoftHSM token, and federator-pkcs11 for it.
type hsm struct {
	site
	program string
}

func (s site) hsm() hsm {
	dir := root + "/cmd/federator-pkcs11"
	must.Get(os.ReadDir(dir)) // so that go test runs this again after a change there
	build := exec.Command("go", "build", "-C", dir, "-o", s.path("federator-pkcs11"))
	build.Env = append(os.Environ(), "CGO_ENABLED=1")
	if out, err := build.CombinedOutput(); err != nil {
		s.Fatalf("build: %v\n%s", err, out)
	}
	must.OK(s, os.Mkdir(s.path("tokens"), 0o700))
	s.Write("softhsm2.conf", "directories.tokendir = "+s.path("tokens")+"\n")
	s.Write("pin", "123456\r\n")
	s.tool("softhsm2-util", "--init-token", "--free", "--label", "ca", "--pin", "123456", "--so-pin", "654321")
	return hsm{s, s.path("federator-pkcs11")}
}

// put imports NAME.key, under the same label and id as all others.
func (h hsm) put(name string) {
	h.tool("softhsm2-util", "--import", name+".key", "--token", "ca", "--label", "root", "--id", "01", "--pin", "123456", "--force")
}

func (h hsm) signer(name string) *exec.Cmd { return h.signerWith(name, "pin", name+".sock") }

// startSigner returns when the signer listens, which it does after its first login. SoftHSM rewrites the
// token's file at each login, and another process that reads the file meanwhile finds no valid token.
func (h hsm) startSigner(name string) {
	h.Helper()
	h.start(name+"-signer", h.signer(name))
	h.Await("the socket of the signer "+name, world.Listening(h.path(name+".sock")))
}

func (h hsm) signerWith(name, pinFile, socket string) *exec.Cmd {
	return h.command(h.program, "--module", "/usr/lib/softhsm/libsofthsm2.so", "--token", "ca", "--key", "root",
		"--pin-file", pinFile, "--certificate", name+".pem", "--listen", h.path(socket))
}

func TestAKeyInAnHSMSurvivesSilenceAbsenceAndANamesake(t *testing.T) {
	s := newSite(t)
	h := s.hsm()
	curve := []string{"ec", "-pkeyopt", "ec_paramgen_curve:P-384"}
	top, rsa := s.company("top", curve...), s.company("rsa", "rsa:2048")
	s.company("namesake", curve...)
	s.company("absent", curve...)
	for _, name := range []string{"namesake", "top", "rsa"} {
		h.put(name)
	}
	refuses := func(words string, cmd *exec.Cmd) {
		t.Helper()
		if out, err := cmd.CombinedOutput(); err == nil || !strings.Contains(string(out), words) {
			t.Errorf("expected it to end with %q, found %v: %s", words, err, out)
		}
	}
	refuses("found 3 others", h.signer("absent"))
	refuses("refuses the PIN", h.signerWith("top", s.Write("wrong", "000000"), "top.sock"))
	h.startSigner("top")
	h.startSigner("rsa")

	// The signer is at a replica that neither leads nor votes.
	west := s.found("acme.example", "west")
	standby := s.Join(west, "west", "west-1")
	standby.Stop()
	standby.Start(s.config("standby", "signer: %q", s.path("top.sock"))...)
	rootNow := func() string {
		return strings.Fields(strings.SplitN(s.says(west, oneRoot, "ca", "status"), "\nroot", 2)[1])[0]
	}
	s.says(west, `is certified by "CN=top`, "ca", "status")
	first, silentSince := rootNow(), time.Now()

	request := s.Write("root.csr", s.says(west, "REQUEST", "ca", "csr"))
	s.Write("by-rsa.pem", s.Run("ca", "sign", request, "--signer", s.path("rsa.sock")).OK(t).Out)
	s.tool("openssl", "verify", "-trusted", rsa, "by-rsa.pem")

	wait.For(t.Context(), time.Until(silentSince.Add(time.Minute)))
	s.says(west, "", "ca", "rotate", "root", "--yes")
	second := rootNow()

	must.OK(s, errors.Join(os.Rename(s.path("tokens"), s.path("unplugged")), os.Mkdir(s.path("tokens"), 0o700)))
	s.says(west, "", "ca", "rotate", "root", "--yes")
	s.fails("the token is not there", func() error { return errors.New(standby.Log(20)) })
	s.says(west, "root-unsigned", "check")
	must.OK(s, errors.Join(os.Remove(s.path("tokens")), os.Rename(s.path("unplugged"), s.path("tokens"))))
	if third := rootNow(); first == second || second == third {
		t.Errorf("expected three roots, found %s", fmt.Sprint(first, second, third))
	}
	s.beneath(west, top)

	h.put("top")
	refuses("found it 2 times", h.signerWith("top", "pin", "second.sock"))
}
