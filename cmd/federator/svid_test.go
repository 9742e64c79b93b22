package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

const somePin = "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"

func TestSVIDTrustIsPrintedAsConfigMap(t *testing.T) {
	socket := serve(t, &fakeAgent{})
	out, errOut, code := runCLI(t, noStdin, "svid", "trust", "--socket", socket)
	if code != exitOK {
		t.Fatal(errOut)
	}
	golden(t, "svid-trust", out)
	out, _, _ = runCLI(t, noStdin, "svid", "trust", "--namespace", "shop", "--socket", socket)
	if !strings.Contains(out, "  namespace: \"shop\"\n") {
		t.Errorf("expected the namespace shop, found %s", out)
	}
}

// "svid fetch" needs a valid trust domain, region, cluster and pin (the hash of a root) to authenticate the agent. If any of
// them is missing or malformed, it stops with a usage error that names the command that prints them.
func TestSVIDFetchSendsNothingWithoutTrustSettings(t *testing.T) {
	for name, args := range map[string]string{
		"nothing":        "",
		"no pin":         "--trust-domain acme.example --region us-west --cluster west-1",
		"half a pin":     "--trust-domain acme.example --region us-west --cluster west-1 --pin aaaa",
		"no domain":      "--region us-west --cluster west-1 --pin " + somePin,
		"no region":      "--trust-domain acme.example --cluster west-1 --pin " + somePin,
		"no cluster":     "--trust-domain acme.example --region us-west --pin " + somePin,
		"a domain's URL": "--trust-domain spiffe://acme.example --region us-west --cluster west-1 --pin " + somePin,
	} {
		dir := filepath.Join(t.TempDir(), "out")
		_, errOut, code := runCLI(t, noStdin, append([]string{"svid", "fetch", "--out", dir}, strings.Fields(args)...)...)
		if code != exitUsage || !strings.Contains(errOut, "federator svid trust") {
			t.Errorf("%s: expected a usage error that suggests svid trust, found %d, %s", name, code, errOut)
		}
	}
	if _, errOut, code := runCLI(t, noStdin, "svid", "fetch"); code != exitUsage || !strings.Contains(errOut, "--out is missing") {
		t.Errorf("expected a usage error about --out, found %d, %s", code, errOut)
	}
}

// A pod sends its service account token only if it is well-formed, current, and has federator's audience. Nothing listens at the
// agent's address, so "connection refused" shows that the command tried to send the token. No error may reveal the token's
// claims.
func TestSVIDFetchDoesNotSendForeignToken(t *testing.T) {
	inAnHour := time.Now().Add(time.Hour)
	for name, tt := range map[string]struct{ token, wantError string }{
		"for the API server": {podToken("https://kubernetes.default.svc", inAnHour), "not sent to anybody"},
		"expired":            {podToken("federator.acme.example", time.Now().Add(-time.Hour)), "it expired"},
		"nothing":            {"", "three parts"},
		"good":               {podToken("federator.acme.example", inAnHour), "connection refused"},
	} {
		file := filepath.Join(t.TempDir(), "token")
		if err := os.WriteFile(file, []byte(tt.token+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		_, errOut, code := runCLI(t, noStdin, "svid", "fetch", "--out", t.TempDir(), "--token-file", file, "--agent", "127.0.0.1:1",
			"--trust-domain", "acme.example", "--region", "us-west", "--cluster", "west-1", "--pin", somePin)
		leaksClaims := tt.token != "" && strings.Contains(errOut, strings.Split(tt.token, ".")[1])
		if code != exitFailed || !strings.Contains(errOut, tt.wantError) || leaksClaims {
			t.Errorf("%s: expected an error with %q, found %d, %s", name, tt.wantError, code, errOut)
		}
	}
	_, errOut, code := runCLI(t, noStdin, "svid", "fetch", "--out", t.TempDir(), "--token-file", "/nowhere", "--agent", "127.0.0.1:1",
		"--trust-domain", "acme.example", "--region", "us-west", "--cluster", "west-1", "--pin", somePin)
	if code != exitFailed || !strings.Contains(errOut, "serviceAccountToken of audience federator.acme.example") {
		t.Errorf("without a token file, expected advice on mounting one, found %d, %s", code, errOut)
	}
}

// The socket "none" does not exist, so a usage error shows that the flags were checked before the command tried to connect.
func TestSVIDFlagsAreValidatedBeforeAnyRequest(t *testing.T) {
	t.Chdir(t.TempDir())
	// --owner accepts a user without a group, so "app:app" is reported as a name that /etc/passwd lacks.
	for args, want := range map[string]string{
		"serve": "expected --file",
		"serve -f none --listen tcp://127.0.0.1:1":           "Unix socket",
		"issue shop/web --owner app:app":                     "/etc/passwd",
		"issue shop/web --reload true --reload-pid-file pid": "found both",
	} {
		if _, errOut, code := runCLI(t, noStdin, strings.Fields("svid "+args+" --socket none")...); code != exitUsage ||
			!strings.Contains(errOut, want) {
			t.Errorf("%s: expected %q, found %d, %s", args, want, code, errOut)
		}
	}
}
