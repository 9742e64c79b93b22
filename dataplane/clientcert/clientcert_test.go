package clientcert

import (
	"bytes"
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/federator/federator/test/support/must"
)

func pairOf(t *testing.T, key crypto.Signer) (chain, private string) {
	template := &x509.Certificate{NotAfter: time.Now().Add(time.Hour)}
	der, certificateErr := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	encoded, keyErr := x509.MarshalPKCS8PrivateKey(key)
	must.OK(t, errors.Join(certificateErr, keyErr))
	text := func(kind string, der []byte) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
	}
	return text("CERTIFICATE", der), text("PRIVATE KEY", encoded)
}

func newPair(t *testing.T) (chain, private string) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must.OK(t, err)
	return pairOf(t, key)
}

func save(t *testing.T, dir, chain, key string) {
	must.OK(t, errors.Join(os.WriteFile(filepath.Join(dir, CertificateFile), []byte(chain), 0o600), os.WriteFile(filepath.Join(dir, KeyFile), []byte(key), 0o600)))
}

// has reports whether Envoy's file has exactly a pair.
func has(dir, chain, key string) bool {
	content, _ := os.ReadFile(filepath.Join(dir, "envoy-client-partner.json"))
	quoted := func(text string) []byte { return []byte(`"` + base64.StdEncoding.EncodeToString([]byte(text)) + `"`) }
	return bytes.Contains(content, quoted(chain)) && bytes.Contains(content, quoted(key))
}

func TestOnlyAUsablePairIsPassedOn(t *testing.T) {
	chain, key := newPair(t)
	_, otherKey := newPair(t)
	edChain, edKey := pairOf(t, ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)))
	windows := func(text string) string { return "\ufeff" + strings.ReplaceAll(text, "\n", "\r\n") }
	for name, test := range map[string]struct{ chain, key, want string }{
		"clean":            {chain, key, ""},
		"saved on Windows": {windows(chain), windows(key), ""},
		"both in each":     {"Bag Attributes\n" + key + chain, chain + key, ""},
		"another key":      {chain, otherKey, "does not match"},
		"empty":            {"", key, "not a certificate and its key"},
		"Ed25519":          {edChain, edKey, "expected an RSA key"},
		"too long":         {strings.Repeat(chain, 200), key, "at most 65536 bytes"},
	} {
		from, to := t.TempDir(), t.TempDir()
		save(t, from, test.chain, test.key)
		err := Sources{"partner": from}.Write(to)
		if (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) || has(to, chain, key) != (err == nil) {
			t.Errorf("%s: expected the error %q, found %v", name, test.want, err)
		}
	}
}

func TestARenewalIsPassedOnWhenBothFilesAreThere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		from, to := t.TempDir(), t.TempDir()
		chain, key := newPair(t)
		nextChain, nextKey := newPair(t)
		save(t, from, chain, key)
		sources := Sources{"partner": from}
		must.OK(t, sources.Write(to))
		var log bytes.Buffer
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { sources.Keep(ctx, to, slog.New(slog.NewTextHandler(&log, nil))) })

		save(t, from, nextChain, key)
		time.Sleep(time.Minute + time.Second)
		if !has(to, chain, key) {
			t.Error("half of a renewal has replaced the certificate")
		}
		save(t, from, nextChain, nextKey)
		time.Sleep(readEvery)
		if !has(to, nextChain, nextKey) {
			t.Error("the renewed certificate is not passed on")
		}
		stop()
		running.Wait()
		if n := strings.Count(log.String(), "keeps the previous one"); n != 1 {
			t.Errorf("expected one warning, found %d", n)
		}
	})
}
