package upstreamca

import (
	"crypto"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/test/support/must"
)

// answer is a company's root, its issuing CA and our root beneath, after a change of the one at a depth.
func answer(key crypto.Signer, depth int, change func(*x509.Certificate)) (chain [][]byte) {
	var parent *x509.Certificate
	var signer crypto.Signer
	for i, own := range []crypto.Signer{must.Get(identity.NewKey()), must.Get(identity.NewKey()), key} {
		template := caTemplate(-1, 365*brief.Day, time.Now())
		template.Subject, template.SubjectKeyId = pkix.Name{CommonName: fmt.Sprint("Company ", i)}, []byte{byte(i + 1)}
		if i == depth {
			change(template)
		}
		if i == 0 {
			parent, signer = template, own
		}
		chain = append(chain, must.Get(x509.CreateCertificate(rand.Reader, template, parent, own.Public(), signer)))
		parent, signer = template, own
	}
	return chain
}

func TestAnswersThatCannotWorkAreRefusedByName(t *testing.T) {
	key := must.Get(identity.NewKey())
	good := answer(key, -1, nil)
	pathLength := func(n int) func(*x509.Certificate) {
		return func(c *x509.Certificate) { c.MaxPathLen, c.MaxPathLenZero = n, n == 0 }
	}
	serverOnly := func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth} }
	for name, c := range map[string]struct {
		chain [][]byte
		want  string
	}{
		"good":                   {good, "<nil>"},
		"twice, with a stranger": {slices.Concat(good, good, answer(must.Get(identity.NewKey()), -1, nil)), "<nil>"},
		"path length 1":          {answer(key, 2, pathLength(1)), "<nil>"},
		"path length 0":          {answer(key, 2, pathLength(0)), `2": expected a path length of 1 or more, found 0`},
		"path length 1 above":    {answer(key, 1, pathLength(1)), `1": expected a path length of 2`},
		"path length 2 on top":   {answer(key, 0, pathLength(2)), `0": expected a path length of 3`},
		"serverAuth only":        {answer(key, 2, serverOnly), "both serverAuth and clientAuth"},
		"serverAuth only above":  {answer(key, 1, serverOnly), `1": expected an extended key usage`},
		"a leaf":                 {answer(key, 2, func(c *x509.Certificate) { c.IsCA = false }), "CA:FALSE"},
		"no key usage":           {answer(key, 2, func(c *x509.Certificate) { c.KeyUsage = 0 }), "keyCertSign"},
		"a parent that ends":     {answer(key, 1, func(c *x509.Certificate) { c.NotAfter = time.Now().Add(time.Hour) }), "at least a day"},
		"not valid yet":          {answer(key, 2, func(c *x509.Certificate) { c.NotBefore = time.Now().Add(time.Hour) }), "becomes valid at"},
		"name constraints":       {answer(key, 1, func(c *x509.Certificate) { c.PermittedURIDomains = []string{"company.example"} }), "allow the URI domain acme.example"},
		"without its parents":    {good[2:], `found no "CN=Company 1"`},
		"without the top":        {good[1:], `found no "CN=Company 0"`},
		"parents of that name":   {append(answer(key, -1, nil)[:2], good[2]), `found no "CN=Company 1"`},
		"another key's":          {answer(must.Get(identity.NewKey()), -1, nil), "found only other keys"},
		"too many":               {slices.Repeat(good, 6), "at most 16"},
	} {
		if _, _, err := checkFirst("acme.example", key, c.chain, time.Hour, time.Now()); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: expected %q, found %v", name, c.want, err)
		}
	}
}

func TestTheChainEndsWithItsFirstCertificateToEnd(t *testing.T) {
	key, end := must.Get(identity.NewKey()), time.Now().Add(30*brief.Day).Truncate(time.Second)
	given := answer(key, 0, func(c *x509.Certificate) { c.NotAfter = end })
	root, second, err := checkFirst("acme.example", key, given, time.Hour, time.Now())
	if err != nil || !second.NotAfter.Equal(end) || len(second.Chain) != 2 || root.Certificate.Subject.CommonName != "Company 2" || root.Certificate.SubjectKeyId[0] != 3 {
		t.Fatalf("expected the company's subject and key id, and two certificates until %s; found %v, %v", end, second, err)
	}
}

// checkFirst checks the first chain of a federation.
func checkFirst(trustDomain string, key crypto.Signer, given [][]byte, ttl time.Duration, now time.Time) (*identity.Root, *identity.Upstream, error) {
	checked, err := Check(trustDomain, key, given, nil, ttl, now)
	return checked.Root, checked.Upstream, err
}
