package zonerecords

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/publiczone"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/catalog/raftprotocol"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/kinds"
)

const (
	staticKind catalog.ObjectKind = "dnsrecord"

	maxValues, maxText, maxName = 16, 1024, 253
)

// Static is the spec of a DNSRecord. It has a cname, or else txt, caa or both.
type Static struct {
	// Name is the full name in the public zone, such as _acme-challenge.www.app.example.com.
	Name string `json:"name"`
	// TXT has up to 16 texts, each of at most 1,024 printable ASCII characters and without added quotes.
	TXT []string `json:"txt,omitempty"`
	// CAA has up to 16 records, which say who may issue certificates for the name and for those below it.
	CAA []CAA `json:"caa,omitempty"`
	// CNAME makes the name an alias of another.
	CNAME string `json:"cname,omitempty"`
}

// CAA is a record of RFC 8659.
type CAA struct {
	// Tag is the property, such as issue, issuewild or iodef. One that IANA has not registered must be critical.
	Tag string `json:"tag"`
	// Value is its value, such as letsencrypt.org. A semicolon alone allows no authority.
	Value string `json:"value"`
	// Critical forbids an authority that does not know the tag to issue.
	Critical bool `json:"critical,omitempty"`
}

// Declaration declares the kind. Only admins write it, because a record can get a certificate for a name.
func Declaration() *kinds.Kind {
	return kinds.Declare(kinds.Declaration[Static]{
		Info: kinds.Info{
			Name: "DNSRecord", Plural: "dnsrecords", StoredAs: staticKind, Role: catalog.RoleAdmin, Protocol: raftprotocol.Defaults,
		},
		Required: []string{"name"},
		Validate: func(name string, s Static) []error {
			return append(kinds.SplitErrors(catalog.ValidateLabel("name", name)), s.validate()...)
		},
		Columns: []kinds.Column[Static]{
			{Heading: "DNS NAME", Value: func(s Static) string { return s.Name }},
			{Heading: "RECORDS", Value: Static.summary},
		},
	})
}

var (
	validName = regexp.MustCompile(`^([a-z0-9_]([-a-z0-9_]{0,61}[a-z0-9_])?\.)+[a-z]([-a-z0-9]{0,61}[a-z0-9])?$`)
	validTag  = regexp.MustCompile(`^[a-z0-9]{1,15}$`)
	printable = regexp.MustCompile(`^[ -~]+$`)
)

// knownTags are those in IANA's registry of CAA properties.
var knownTags = []string{"issue", "issuewild", "issuemail", "issuevmc", "iodef", "contactemail", "contactphone"}

func isName(name string) bool { return len(name) <= maxName && validName.MatchString(name) }

func (s Static) validate() (errs []error) {
	name := func(field, value string) {
		if !isName(publiczone.Canonical(value)) {
			errs = append(errs, traffic.FieldErrorf(field, "expected a full name without a wildcard, such as www.app.example.com, found %.100q", value))
		}
	}
	text := func(field, value string) {
		switch {
		case len(value) > maxText || !printable.MatchString(value):
			errs = append(errs, traffic.FieldErrorf(field, "expected 1 to %d printable ASCII characters, found %.100q", maxText, value))
		case strings.HasPrefix(value, `"`) && strings.HasSuffix(value, `"`):
			errs = append(errs, traffic.FieldErrorf(field, "the quotes of a zone file would become a part of the value; remove them"))
		}
	}
	name("name", s.Name)
	switch values := len(s.TXT) + len(s.CAA); {
	case len(s.TXT) > maxValues || len(s.CAA) > maxValues:
		return append(errs, fmt.Errorf("expected at most %d values of txt and of caa", maxValues))
	case s.CNAME == "" && values == 0:
		errs = append(errs, errors.New("expected txt, caa or cname"))
	case s.CNAME != "" && values > 0:
		errs = append(errs, traffic.FieldErrorf("cname", "an alias cannot have other records; remove txt and caa"))
	case s.CNAME != "" && publiczone.Canonical(s.CNAME) == publiczone.Canonical(s.Name):
		errs = append(errs, traffic.FieldErrorf("cname", "a name cannot be an alias of itself"))
	case s.CNAME != "":
		name("cname", s.CNAME)
	}
	for i, value := range s.TXT {
		text(fmt.Sprintf("txt[%d]", i), value)
	}
	for i, caa := range s.CAA {
		if !validTag.MatchString(caa.Tag) {
			errs = append(errs, traffic.FieldErrorf(fmt.Sprintf("caa[%d].tag", i), "expected a tag such as issue or issuewild, found %.40q", caa.Tag))
		} else if !caa.Critical && !slices.Contains(knownTags, caa.Tag) {
			errs = append(errs, traffic.FieldErrorf(fmt.Sprintf("caa[%d].tag", i),
				"authorities would ignore the tag %q; expected one of %s", caa.Tag, strings.Join(knownTags, ", ")))
		}
		text(fmt.Sprintf("caa[%d].value", i), caa.Value)
	}
	return errs
}

// records returns those of a valid spec.
func (s Static) records() (all []publiczone.Record) {
	if s.CNAME != "" {
		return []publiczone.Record{publiczone.CNAME(publiczone.Canonical(s.CNAME))}
	}
	all = lists.Map(s.TXT, publiczone.TXT)
	for _, caa := range s.CAA {
		flags := uint8(0)
		if caa.Critical {
			flags = 128
		}
		all = append(all, publiczone.CAA(flags, caa.Tag, caa.Value))
	}
	return all
}

func (s Static) summary() string {
	if s.CNAME != "" {
		return "CNAME " + s.CNAME
	}
	return fmt.Sprintf("%d TXT, %d CAA", len(s.TXT), len(s.CAA))
}
