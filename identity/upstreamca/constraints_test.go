package upstreamca

import (
	"crypto"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/test/support/must"
)

const prod = "prod.acme.example"

// The CAs of a company's chain, from the top.
const (
	top = iota
	policyCA
	issuingCA
	ourRoot
)

// constraintCase lists constraints as +FORM:VALUE (permitted) or -FORM:VALUE (excluded).
type constraintCase struct {
	constraints string
	// want is a part of the error, or empty if the chain is accepted.
	want string
	// above are further constraints, of the CA above the one that has constraints.
	above string
	// only restricts the case to these CAs. By default it is tried at each.
	only []int
	// cautious marks a refusal of a chain under which the tested workload verifies.
	cautious    bool
	trustDomain string
}

func constraintCases() []constraintCase {
	parents, middle := []int{top, policyCA, issuingCA}, []int{issuingCA, ourRoot}
	return []constraintCase{
		{constraints: "+URI:prod.acme.example"},
		{constraints: "+URI:PROD.Acme.example"},
		{constraints: "+URI:.acme.example"},
		{constraints: "+URI:other.example +URI:prod.acme.example"},
		{constraints: "-URI:other.example -URI:.prod.acme.example"},
		{constraints: "+URI:acme.example", want: "allow the URI domain " + prod},
		{constraints: "+URI:.prod.acme.example", want: "allow the URI domain " + prod},
		{constraints: "+URI:", want: "not a host name"},
		{constraints: "-URI:.acme.example", want: "exclude the URI domain"},
		{constraints: "-URI:acme.example", want: "exclude the URI domain"},
		{constraints: "+URI:spiffe://prod.acme.example", want: "not a host name"},
		{constraints: "critical +URI:prod.acme.example +URI:spiffe://prod.acme.example", want: "not a host name"},
		{constraints: "+URI:.acme.example", trustDomain: "my_prod.acme.example", want: "Java cannot check", only: middle},
		{constraints: "+URI:prod.acme.example +URI:dev.acme.example", above: "+URI:.acme.example", only: middle},
		{constraints: "+URI:dev.acme.example +URI:prod.acme.example", above: "+URI:.acme.example", only: []int{policyCA}},
		{constraints: "+URI:dev.acme.example +URI:prod.acme.example", above: "+URI:.acme.example", want: "the other order", only: middle},
		{constraints: "+URI:prod.acme.example", above: "+IP:10 -DNS:other.example", only: middle},

		{constraints: "-DNS:company.example -DNS:.other.example"},
		{constraints: "+DNS:company.example", want: "common name"},
		{constraints: "critical +DNS:.company.example +URI:prod.acme.example", want: "common name"},
		{constraints: "+DNS:prod.acme.example", want: "common name"},
		{constraints: "+DNS:shop", want: "common name", cautious: true}, // other namespaces fail
		{constraints: "-DNS:", want: "whole namespace"},
		{constraints: "-DNS:shop", want: "whole namespace"},
		{constraints: "-DNS:.shop", want: "whole namespace"},
		{constraints: "-DNS:pki.example", want: "name of a CA below", only: []int{policyCA, issuingCA}},

		{constraints: "critical +IP:10 +email:company.example"},
		{constraints: "-IP:0 -email:other.example"},
		{constraints: "+email:other.example", only: []int{ourRoot}},
		{constraints: "+email:other.example", want: "email address", only: parents},
		{constraints: "+email:.company.example", want: "email address", only: parents},
		{constraints: "-email:pki@company.example", want: "email address", only: parents},

		{constraints: "-dirName:O=Other"},
		{constraints: "+dirName:O=Company", want: "permit only subjects"},
		{constraints: "critical +dirName:O=Company", want: "permit only subjects"},
		{constraints: "critical -dirName:O=Other", want: "Go does not support"},
		{constraints: "-dirName:O=company", want: "exclude the dirName", only: parents},
		{constraints: "-dirName:OU=test", want: "exclude the dirName"},
		{constraints: "-dirName:CN=web.shop", want: "exclude the dirName"},

		{constraints: "+otherName:company.example"},
		{constraints: "+registeredID: +URI:prod.acme.example"},
		{constraints: "critical +otherName:company.example", want: "Go does not support"},
		{constraints: "+otherName:a.company.example", above: "+otherName:company.example", want: "Java cannot always combine", only: middle},
		{constraints: "+URImin:prod.acme.example", want: "minimum or maximum"},
	}
}

func generalSubtree(form, value string) subtree {
	s := subtree{Base: asn1.RawValue{Class: asn1.ClassContextSpecific, Bytes: []byte(value)}, Maximum: -1}
	switch base := &s.Base; form {
	case "URImin":
		base.Tag, s.Minimum = formURI, 1
	case "IP":
		base.Tag, base.Bytes = formIP, map[string][]byte{"0": make([]byte, 8), "10": {10, 0, 0, 0, 255, 0, 0, 0}}[value]
	case "dirName":
		kind, text, _ := strings.Cut(value, "=")
		oid := map[string]asn1.ObjectIdentifier{"O": {2, 5, 4, 10}, "OU": oidUnit, "CN": oidCommonName}[kind]
		base.Tag, base.IsCompound, base.Bytes = formDirectory, true, must.Get(asn1.Marshal(pkix.RDNSequence{{{Type: oid, Value: text}}}))
	case "otherName": // a user principal name, as Active Directory has them
		oid := must.Get(asn1.Marshal(asn1.ObjectIdentifier{1, 3, 6, 1, 4, 1, 311, 20, 2, 3}))
		base.IsCompound, base.Bytes = true, append(oid, must.Get(asn1.MarshalWithParams(value, "explicit,tag:0,utf8"))...)
	case "registeredID":
		base.Tag, base.Bytes = 8, []byte{42, 3}
	default:
		base.Tag = map[string]int{"email": formEmail, "DNS": formDNS, "URI": formURI}[form]
	}
	return s
}

func constrain(template *x509.Certificate, text string) {
	var all nameConstraints
	text, critical := strings.CutPrefix(text, "critical ")
	for entry := range strings.FieldsSeq(text) {
		form, value, _ := strings.Cut(entry[1:], ":")
		if entry[0] == '+' {
			all.Permitted = append(all.Permitted, generalSubtree(form, value))
		} else {
			all.Excluded = append(all.Excluded, generalSubtree(form, value))
		}
	}
	if text != "" {
		template.ExtraExtensions = []pkix.Extension{{Id: oidNameConstraints, Critical: critical, Value: must.Get(asn1.Marshal(all))}}
	}
}

// company has the keys of the three CAs above the federation's root.
type company []crypto.Signer

func newCompany() company {
	return company{must.Get(identity.NewKey()), must.Get(identity.NewKey()), must.Get(identity.NewKey())}
}

// certify returns the chain of a key from the top down, with constraints by CA.
func (c company) certify(key crypto.Signer, constraints map[int]string) (chain [][]byte) {
	var parent *x509.Certificate
	for i, own := range append(slices.Clone(c), key) {
		template := caTemplate(-1, 365*brief.Day, time.Now())
		template.Subject = pkix.Name{Organization: []string{"Company"}, CommonName: fmt.Sprint("Company ", i)}
		if i == ourRoot {
			template.Subject.CommonName = "federator.pki.example"
			template.Subject.ExtraNames = []pkix.AttributeTypeAndValue{{Type: oidEmailAddress, Value: asn1.RawValue{Tag: asn1.TagIA5String, Bytes: []byte("pki@company.example")}}}
		}
		if constrain(template, constraints[i]); i == top {
			parent = template
		}
		chain = append(chain, must.Get(x509.CreateCertificate(rand.Reader, template, parent, own.Public(), c[max(i-1, 0)])))
		parent = must.Get(x509.ParseCertificate(chain[i]))
	}
	return chain
}

// eachConstrainedChain calls try for every case at every CA that it applies to.
func eachConstrainedChain(key crypto.Signer, verifyTestChain func(name string, c constraintCase, chain [][]byte)) {
	for _, c := range constraintCases() {
		if c.trustDomain == "" {
			c.trustDomain = prod
		}
		for at := top; at <= ourRoot; at++ {
			if c.only == nil || slices.Contains(c.only, at) {
				verifyTestChain(fmt.Sprintf("%q at depth %d below %q", c.constraints, at, c.above), c, newCompany().certify(key, map[int]string{at: c.constraints, at - 1: c.above}))
			}
		}
	}
}

func TestNameConstraintsThatAVerifierRejectsAreRefused(t *testing.T) {
	key := must.Get(identity.NewKey())
	eachConstrainedChain(key, func(name string, c constraintCase, chain [][]byte) {
		if _, _, err := checkFirst(c.trustDomain, key, chain, time.Hour, time.Now()); (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: expected %q, found %v", name, c.want, err)
		}
	})
}

func TestAnImportedChainKeepsRenewingWithAWarning(t *testing.T) {
	key := must.Get(identity.NewKey())
	for at := top; at <= ourRoot; at++ {
		acme, constraints := newCompany(), map[int]string{at: "+DNS:company.example"}
		old := acme.certify(must.Get(identity.NewKey()), constraints)
		inUse := &identity.Upstream{Chain: [][]byte{old[ourRoot], old[issuingCA], old[policyCA]}}
		if warning := Warning(prod, inUse); at != top && !strings.Contains(warning, "company.example") {
			t.Errorf("depth %d: expected a warning about the stored chain, found %q", at, warning)
		}
		renewed, err := Check(prod, key, acme.certify(key, constraints), inUse, time.Hour, time.Now())
		if err != nil || !strings.Contains(renewed.Warning, "company.example") {
			t.Errorf("depth %d: expected a renewal with a warning, found %q, %v", at, renewed.Warning, err)
		}
		if _, err := Check(prod, key, newCompany().certify(key, map[int]string{at: "+DNS:other.example"}), inUse, time.Hour, time.Now()); err == nil {
			t.Errorf("depth %d: the constraints of another chain were accepted", at)
		}
		if fixed, err := Check(prod, key, acme.certify(key, nil), inUse, time.Hour, time.Now()); err != nil || fixed.Warning != "" {
			t.Errorf("depth %d: expected no warning without constraints, found %q, %v", at, fixed.Warning, err)
		}
	}
}
