package upstreamca

import (
	"bytes"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/lists"
)

// Verifiers disagree about name constraints. Go ignores subjects, and lets a URI constraint cover
// subdomains. OpenSSL and Java match a URI constraint exactly unless it begins with a dot, check
// subjects, and read a common name as a DNS name. This file applies the strictest of these rules.

// The forms of a GeneralName, by their ASN.1 tag (RFC 5280, 4.2.1.6).
const (
	formEmail     = 1
	formDNS       = 2
	formDirectory = 4
	formURI       = 6
	formIP        = 7
)

var (
	oidNameConstraints = asn1.ObjectIdentifier{2, 5, 29, 30}
	oidCommonName      = asn1.ObjectIdentifier{2, 5, 4, 3}
	oidUnit            = asn1.ObjectIdentifier{2, 5, 4, 11}
	oidEmailAddress    = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 9, 1}

	// hostName matches what Java accepts as a host name.
	hostName = regexp.MustCompile(`(?i)^([a-z0-9][a-z0-9-]*\.)*[a-z][a-z0-9-]*$`)
	// regionName and workloadName match the OU of a region's CA and the CN of a workload.
	regionName   = regexp.MustCompile(`(?i)^[a-z0-9-]+$`)
	workloadName = regexp.MustCompile(`(?i)^[a-z0-9_-]+\.[a-z0-9-]+$`)
)

type subtree struct {
	Base    asn1.RawValue
	Minimum int `asn1:"optional,tag:0"`
	Maximum int `asn1:"optional,tag:1,default:-1"`
}

// nameConstraints is the whole extension. [x509.Certificate] has fields for only four of its forms.
type nameConstraints struct {
	Permitted []subtree `asn1:"optional,tag:0"`
	Excluded  []subtree `asn1:"optional,tag:1"`
}

func constraintsExtension(c *x509.Certificate) pkix.Extension {
	return lists.First(c.Extensions, func(e pkix.Extension) bool { return e.Id.Equal(oidNameConstraints) })
}

// Warning describes the name constraints of an imported chain under which OpenSSL or Java reject
// workloads. It is empty if there are none. It cannot see constraints of the top certificate,
// which an [identity.Upstream] does not keep.
func Warning(trustDomain string, up *identity.Upstream) string {
	chain, _ := identity.ParseCertificates(up.Chain) // parsed at the import
	var errs []error
	for i := range chain {
		errs = append(errs, checkConstraints(trustDomain, chain, i))
	}
	return brief.OneLine(errs...)
}

// alreadyImported reports whether the chain in use already suffers from the constraints of chain[i].
func alreadyImported(trustDomain string, chain []*x509.Certificate, i int, inUse *identity.Upstream) bool {
	if inUse == nil {
		return false
	}
	old, err := identity.ParseCertificates(inUse.Chain)
	if err != nil || len(old) == 0 {
		return false
	}
	if i == len(chain)-1 {
		return issued(chain[i], old[len(old)-1])
	}
	return Warning(trustDomain, inUse) != "" && slices.ContainsFunc(old, func(c *x509.Certificate) bool {
		return bytes.Equal(c.RawIssuer, chain[i].RawIssuer) && bytes.Equal(constraintsExtension(c).Value, constraintsExtension(chain[i]).Value)
	})
}

// checkConstraints checks the name constraints of chain[i] against the CAs below it, and against
// the certificates that the federation will issue. The chain begins with the federation's root.
func checkConstraints(trustDomain string, chain []*x509.Certificate, i int) error {
	c, below := chain[i], chain[:i]
	extension := constraintsExtension(c)
	if extension.Value == nil {
		return nil
	}
	var all nameConstraints
	_, err := asn1.Unmarshal(extension.Value, &all)
	if err == nil {
		err = errors.Join(
			checkForms(all, extension.Critical, chain, i), checkURIs(trustDomain, c, below), checkURIOrder(trustDomain, chain, i),
			checkDNS(c, below), checkEmail(c, below), checkDirectoryNames(all, below),
		)
	}
	if err != nil {
		return fmt.Errorf("the name constraints of %.200q %w", c.Subject, err)
	}
	return nil
}

// checkForms refuses constraints that a verifier does not implement.
func checkForms(all nameConstraints, critical bool, chain []*x509.Certificate, i int) error {
	exotic := 0
	for _, s := range slices.Concat(all.Permitted, all.Excluded) {
		switch form := s.Base.Tag; {
		case s.Minimum != 0 || s.Maximum != -1:
			return errors.New("have a minimum or maximum, which OpenSSL and Java reject; ask for constraints without them")
		case form == formEmail || form == formDNS || form == formURI || form == formIP:
		case critical:
			return errors.New("are critical and include a dirName, otherName or another form that Go does not support; ask for URI, DNS, email and IP constraints only")
		case form != formDirectory:
			exotic++
		}
	}
	// Java compares constraints with each other when it combines those of two CAs.
	if exotic > 0 && !issued(chain[i], chain[i]) && slices.ContainsFunc(chain, func(c *x509.Certificate) bool {
		return c != chain[i] && !issued(c, c) && constraintsExtension(c).Value != nil
	}) {
		return errors.New("include an otherName or a similar form, which Java cannot always combine with the constraints of another CA in the chain; ask for URI, DNS, email and IP constraints only")
	}
	return nil
}

// hostMatches is the rule of RFC 5280 for URIs and email: a constraint is one host, or with a
// leading dot all hosts below a domain.
func hostMatches(constraint, host string) bool {
	constraint, host = strings.ToLower(constraint), strings.ToLower(host)
	return host == constraint || strings.HasPrefix(constraint, ".") && strings.HasSuffix(host, constraint)
}

// domainMatches is the rule for DNS names: a constraint also covers all names below it.
func domainMatches(constraint, name string) bool {
	return constraint == "" || hostMatches(constraint, name) || hostMatches("."+constraint, name)
}

func firstMatch(constraints []string, name string, matches func(constraint, name string) bool) int {
	return slices.IndexFunc(constraints, func(constraint string) bool { return matches(constraint, name) })
}

func checkURIs(trustDomain string, c *x509.Certificate, below []*x509.Certificate) error {
	all := slices.Concat(c.PermittedURIDomains, c.ExcludedURIDomains)
	for _, constraint := range all {
		if !hostName.MatchString(strings.TrimPrefix(constraint, ".")) {
			return fmt.Errorf("have the URI constraint %.200q, which is not a host name, so Java rejects it; ask for permitted;URI:%s", constraint, trustDomain)
		}
	}
	if len(all) > 0 && !hostName.MatchString(trustDomain) {
		return fmt.Errorf("restrict URIs, which Java cannot check because the trust domain %s is not a host name; ask for no URI constraints", trustDomain)
	}
	hosts := []string{trustDomain}
	for _, ca := range below {
		for _, uri := range ca.URIs {
			hosts = append(hosts, uri.Hostname())
		}
	}
	for _, host := range hosts {
		if len(c.PermittedURIDomains) > 0 && firstMatch(c.PermittedURIDomains, host, hostMatches) < 0 {
			return fmt.Errorf("permit only the URI domains %.200q (without a leading dot, that covers no subdomain); ask for constraints that allow the URI domain %s", c.PermittedURIDomains, host)
		}
		if i := firstMatch(c.ExcludedURIDomains, host, domainMatches); i >= 0 {
			return fmt.Errorf("exclude the URI domain %.200q; ask for constraints that allow the URI domain %s", c.ExcludedURIDomains[i], host)
		}
	}
	return nil
}

// checkURIOrder covers a defect of Java. When a CA narrows a domain that a higher CA permits, Java
// keeps only the first of the narrower entries. It ignores the constraints of its trust anchor.
func checkURIOrder(trustDomain string, chain []*x509.Certificate, i int) error {
	own := chain[i].PermittedURIDomains
	needed := firstMatch(own, trustDomain, hostMatches)
	for _, higher := range chain[i+1:] {
		wide := firstMatch(higher.PermittedURIDomains, trustDomain, hostMatches)
		if needed < 0 || wide < 0 || issued(higher, higher) {
			continue
		}
		for _, earlier := range own[:needed] {
			if hostMatches(higher.PermittedURIDomains[wide], earlier) && !hostMatches(own[needed], earlier) {
				return fmt.Errorf("list the URI domain %.200q before %.200q, and Java keeps only the first entry within a domain that a higher CA permits; ask for the other order", earlier, own[needed])
			}
		}
	}
	return nil
}

func checkDNS(c *x509.Certificate, below []*x509.Certificate) error {
	const why = "OpenSSL and Java read a workload's common name ACCOUNT.NAMESPACE as a DNS name"
	if len(c.PermittedDNSDomains) > 0 {
		return fmt.Errorf("permit only the DNS names %.200q, and %s; ask for a chain without permitted DNS names", c.PermittedDNSDomains, why)
	}
	for _, constraint := range c.ExcludedDNSDomains {
		if !strings.Contains(strings.TrimPrefix(constraint, "."), ".") {
			return fmt.Errorf("exclude the DNS name %.200q, which covers at least a whole namespace because %s; ask for a chain without that entry", constraint, why)
		}
	}
	for _, ca := range below {
		names := ca.DNSNames
		if len(names) == 0 && hostName.MatchString(ca.Subject.CommonName) {
			names = []string{ca.Subject.CommonName}
		}
		for _, name := range names {
			if firstMatch(c.ExcludedDNSDomains, name, domainMatches) >= 0 {
				return fmt.Errorf("exclude the DNS name %.200q, which is the name of a CA below it; ask for another name for that CA", name)
			}
		}
	}
	return nil
}

// checkEmail concerns only CAs. The federation's certificates have no email address.
func checkEmail(c *x509.Certificate, below []*x509.Certificate) error {
	matches := func(constraint, address string) bool {
		return strings.EqualFold(constraint, address) || hostMatches(constraint, address[strings.LastIndex(address, "@")+1:])
	}
	for _, ca := range below {
		addresses := slices.Clone(ca.EmailAddresses)
		for _, attribute := range ca.Subject.Names {
			if attribute.Type.Equal(oidEmailAddress) {
				addresses = append(addresses, fmt.Sprint(attribute.Value))
			}
		}
		for _, address := range addresses {
			if len(c.PermittedEmailAddresses) > 0 && firstMatch(c.PermittedEmailAddresses, address, matches) < 0 || firstMatch(c.ExcludedEmailAddresses, address, matches) >= 0 {
				return fmt.Errorf("do not allow the email address %.200q of a CA below it; ask for that CA without the address", address)
			}
		}
	}
	return nil
}

func checkDirectoryNames(all nameConstraints, below []*x509.Certificate) error {
	if permitted := directoryNames(all.Permitted); len(permitted) > 0 {
		return fmt.Errorf("permit only subjects below the dirName %.200q, so OpenSSL and Java reject the regions' CAs and all workloads; ask for a chain without a permitted dirName", permitted[0])
	}
	for _, excluded := range directoryNames(all.Excluded) {
		if coversOwnSubjects(excluded) || slices.ContainsFunc(below, func(ca *x509.Certificate) bool { return isPrefix(excluded, parseName(ca.RawSubject)) }) {
			return fmt.Errorf("exclude the dirName %.200q, which covers a CA below it or a subject that the federation may issue; ask for a chain without that entry", excluded)
		}
	}
	return nil
}

func directoryNames(subtrees []subtree) (names []pkix.RDNSequence) {
	for _, s := range subtrees {
		if s.Base.Tag == formDirectory {
			names = append(names, parseName(s.Base.Bytes))
		}
	}
	return names
}

// parseName returns an empty name, which covers every subject, if it cannot parse one.
func parseName(der []byte) (name pkix.RDNSequence) {
	if _, err := asn1.Unmarshal(der, &name); err != nil {
		return nil
	}
	return name
}

// coversOwnSubjects reports whether a name can be a prefix of the subject of a region's CA or of a workload.
func coversOwnSubjects(name pkix.RDNSequence) bool {
	if len(name) != 1 || len(name[0]) != 1 {
		return len(name) == 0
	}
	first, value := name[0][0].Type, fmt.Sprint(name[0][0].Value)
	return first.Equal(oidUnit) && regionName.MatchString(value) || first.Equal(oidCommonName) && workloadName.MatchString(value)
}

// isPrefix compares names without regard to case and repeated spaces (RFC 5280, 7.1).
func isPrefix(prefix, name pkix.RDNSequence) bool {
	normal := func(name pkix.RDNSequence) string {
		return strings.ToLower(strings.Join(strings.Fields(name.String()), " "))
	}
	return len(prefix) <= len(name) && normal(prefix) == normal(name[:len(prefix)])
}
