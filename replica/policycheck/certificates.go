package policycheck

import (
	"crypto/x509"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/problem"
)

var codeWorkloadCertificateInvalid = problem.Trust.Declare("workload-certificate-invalid", problem.Error,
	"Server's certificate is invalid", problem.Has(problem.HurtsAsError))

// Verifier checks a certificate chain; see [identity.Verifier].
type Verifier interface {
	VerifyChain(raw [][]byte, now time.Time) (identity.ID, error)
}

// Verdict is what is wrong with the certificate of a server. The zero value means nothing.
type Verdict struct {
	// Workload is the identity that the certificate claims. It may be empty.
	Workload string
	// Invalid says why clients reject it.
	Invalid string
	// Overdue is when it expires, if it is valid and should have been renewed.
	Overdue time.Time
}

// judgeCertificate applies the rules of the server's clients, which accept the listed identities. verifier may be nil.
func judgeCertificate(chain []*x509.Certificate, identities []string, verifier Verifier, now time.Time) Verdict {
	leaf := chain[0]
	var v Verdict
	if len(leaf.URIs) == 1 {
		v.Workload = brief.Clip(leaf.URIs[0].String(), 200, "...")
	}
	var untrusted error
	if verifier != nil {
		var raw [][]byte
		for _, c := range chain {
			raw = append(raw, c.Raw)
		}
		_, untrusted = verifier.VerifyChain(raw, now)
	}
	switch {
	case now.After(leaf.NotAfter):
		v.Invalid = "expired at " + leaf.NotAfter.UTC().Format(time.RFC3339)
	case untrusted != nil:
		v.Invalid = fmt.Sprintf("is not trusted (%.300q)", untrusted.Error())
	case verifier != nil && len(identities) > 0 && !slices.Contains(identities, v.Workload):
		v.Invalid = "is not for an identity of the service (" + brief.List(identities, 3) + ")"
	case now.After(feature.RenewalOverdueAt(leaf)):
		v.Overdue = leaf.NotAfter
	default:
		return Verdict{}
	}
	return v
}

// checkCertificates reports the servers whose certificates are rejected by clients, or soon will be.
func (ports *Ports) checkCertificates() (out []feature.Problem) {
	type finding struct {
		subject string
		invalid bool
	}
	found := map[finding][]Handshake{}
	for _, h := range ports.Handshakes {
		if h.Certificate != (Verdict{}) {
			f := finding{fmt.Sprintf("service %s in cluster %s", h.Set.Service, h.Set.Cluster), h.Certificate.Invalid != ""}
			found[f] = append(found[f], h)
		}
	}
	for _, f := range slices.SortedFunc(maps.Keys(found), func(a, b finding) int { return strings.Compare(a.subject, b.subject) }) {
		servers := found[f]
		slices.SortFunc(servers, func(a, b Handshake) int { return a.Address.Compare(b.Address) })
		first := servers[0]
		holder := fmt.Sprintf("%q at %s", first.Certificate.Workload, first.Address)
		p := feature.OverdueCertificate(holder, first.Certificate.Overdue)
		if f.invalid {
			p.Severity = feature.Error
			p.Code = codeWorkloadCertificateInvalid
			p.Expected = "its servers present a certificate that clients accept"
			p.Found = fmt.Sprintf("the certificate of %s %s, so its clients fail their TLS handshake", holder, first.Certificate.Invalid)
		}
		if len(servers) > 1 {
			p.Found += fmt.Sprintf("; %d more servers or ports have such a certificate", len(servers)-1)
		}
		p.Subject = f.subject
		p.Affects = feature.OfService(first.Set.Service)
		out = append(out, p)
	}
	return out
}
