package acme

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"

	"github.com/federator/federator/catalog/policy/publiczone"
	"github.com/federator/federator/ingress/zonerecords"
)

// maxPerHost limits the values of one key for one name, so that an answer stays small.
const maxPerHost = 8

// edit is one record of an update. A deletion without a value removes all values that the key has for the host.
type edit struct {
	zonerecords.Challenge
	deletes bool
}

// rcodeError is an error that has its own response code. Any other one is REFUSED.
type rcodeError struct {
	rcode int
	error
}

// readUpdate returns the edits of a message with one zone (RFC 2136, section 3.4).
func readUpdate(m *dns.Msg, zone string) (edits []edit, err error) {
	switch q := m.Question[0]; {
	case q.Qtype != dns.TypeSOA || q.Qclass != dns.ClassINET:
		return nil, rcodeError{dns.RcodeFormatError, errors.New("the zone section is invalid")}
	case publiczone.Canonical(q.Name) != zone:
		return nil, rcodeError{dns.RcodeNotAuth, fmt.Errorf("expected the zone %s, found %.100q; check the delegation", zone, q.Name)}
	case len(m.Answer) > 0:
		return nil, rcodeError{dns.RcodeNotImplemented, errors.New("prerequisites are not supported")}
	}
	for _, record := range m.Ns {
		e, err := readEdit(record, zone)
		if err != nil {
			return nil, err
		}
		edits = append(edits, e)
	}
	return edits, nil
}

func readEdit(record dns.RR, zone string) (e edit, err error) {
	h := record.Header()
	relative, inZone := publiczone.Relative(publiczone.Canonical(h.Name), zone)
	if !inZone {
		return e, rcodeError{dns.RcodeNotZone, fmt.Errorf("%.100q is not in the zone %s", h.Name, zone)}
	}
	first, host, _ := strings.Cut(relative, ".")
	deletesAll := h.Class == dns.ClassANY && (h.Rrtype == dns.TypeTXT || h.Rrtype == dns.TypeANY)
	txt, isTXT := record.(*dns.TXT)
	e.Host = host
	e.deletes = h.Class != dns.ClassINET
	switch {
	case first != zonerecords.ChallengeLabel || strings.Contains(host, "*") || !isTXT && !deletesAll:
		return e, fmt.Errorf("expected a TXT record at %s.HOST, found %s at %.100q", zonerecords.ChallengeLabel, dns.Type(h.Rrtype), h.Name)
	case deletesAll:
		return e, nil
	case h.Class != dns.ClassINET && h.Class != dns.ClassNONE:
		return e, rcodeError{dns.RcodeFormatError, fmt.Errorf("a record has the class %s", dns.Class(h.Class))}
	}
	e.Value = strings.Join(txt.Txt, "")
	return e, e.Validate()
}

// applyEdits returns the next values of a key. Beyond a limit, the oldest gives way: a client that has crashed leaves its values.
func applyEdits(values []zonerecords.Challenge, edits []edit, now time.Time) []zonerecords.Challenge {
	values = slices.Clone(values)
	for _, e := range edits {
		values = slices.DeleteFunc(values, func(c zonerecords.Challenge) bool { return c.Host == e.Host && (e.Value == "" || c.Value == e.Value) })
		if e.deletes {
			continue
		}
		var ofHost []int
		for i, c := range values {
			if c.Host == e.Host {
				ofHost = append(ofHost, i)
			}
		}
		switch {
		case len(ofHost) >= maxPerHost:
			values = slices.Delete(values, ofHost[0], ofHost[0]+1)
		case len(values) >= zonerecords.MaxChallenges:
			values = values[1:]
		}
		e.Expires = now.Add(zonerecords.Lifetime).UTC().Truncate(time.Second)
		values = append(values, e.Challenge)
	}
	return values
}
