package external

import (
	"errors"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/dataplane/clientcert"
	"github.com/federator/federator/internal/pemfile"
	"github.com/federator/federator/kinds/egress"
	"github.com/federator/federator/source/hostnames"
)

const (
	maxHosts, maxPorts, maxNetworks = 16, 8, 64
	maxAuthorityBytes               = 16 << 10
)

// IsWildcard reports whether a host stands for all names below a domain.
func IsWildcard(host string) bool { return strings.HasPrefix(host, "*.") }

// Validate returns everything that is wrong with a spec. Every reader calls it, so that no sidecar gets a value that
// it would reject.
func (s *Spec) Validate() []error {
	errs := slices.Concat(s.validateHosts(), s.validatePorts(), s.Timeouts.validate(), s.validateVia())
	if _, err := s.networks(); err != nil {
		errs = append(errs, err)
	}
	settings := s.Settings()
	if s.Retry != nil || s.CircuitBreaker != nil || s.OutlierDetection != nil || s.Fault != nil || settings.Timeouts != nil {
		asPolicy := traffic.Policy{TargetRefs: []traffic.TargetRef{{Kind: "Service", Name: "external"}}, Settings: settings}
		errs = append(errs, asPolicy.Validate()...)
	}
	return errs
}

// Warnings returns the settings that have no effect.
func (s *Spec) Warnings() (warnings []error) {
	if s.has(HTTP) {
		return nil
	}
	ignored := func(field string) {
		const reason = "has no effect, because no port has the protocol HTTP; sidecars cannot see other requests"
		warnings = append(warnings, traffic.FieldErrorf(field, reason))
	}
	if s.Settings().Timeouts != nil {
		ignored("timeouts.request")
	}
	if s.Retry != nil && len(s.Retry.Codes)+len(s.Retry.GRPCCodes) > 0 {
		ignored("retry.codes")
	}
	if s.OutlierDetection != nil {
		ignored("outlierDetection")
	}
	if s.Fault != nil {
		ignored("fault")
	}
	if s.CircuitBreaker != nil && s.CircuitBreaker.MaxRequestsPerConnection != nil {
		ignored("circuitBreaker.maxRequestsPerConnection")
	}
	return warnings
}

func (s *Spec) has(protocol Protocol) bool {
	return slices.ContainsFunc(s.Ports, func(p Port) bool { return p.Protocol == protocol })
}

func (s *Spec) validateHosts() (errs []error) {
	if len(s.Hosts) == 0 || len(s.Hosts) > maxHosts {
		return []error{traffic.FieldErrorf("hosts", "expected 1 to %d host names, found %d", maxHosts, len(s.Hosts))}
	}
	for i, host := range s.Hosts {
		err := checkHost(host)
		switch {
		case err != nil:
		case slices.Contains(s.Hosts[:i], host):
			err = fmt.Errorf("%s is given twice", host)
		case IsWildcard(host) && (s.has(HTTP) || s.has(TCP)):
			err = errors.New("a wildcard requires that every port has the protocol TLS, which is only passed through; list the names instead")
		}
		if err != nil {
			errs = append(errs, traffic.FieldErrorf(fmt.Sprintf("hosts[%d]", i), "%v", err))
		}
	}
	return errs
}

func checkHost(host string) error {
	name := strings.TrimPrefix(host, "*.")
	parsed, err := hostnames.Parse(name)
	if err != nil || parsed != name || !strings.Contains(name, ".") {
		return fmt.Errorf("expected a full host name in lower case, such as api.payments.example or *.storage.example, found %.100q", host)
	}
	for _, domain := range []string{"cluster.local", "clusterset.local", "svc", "localhost"} {
		if isIn(host, domain) {
			return fmt.Errorf("%s is not outside the federation; use a route or a TrafficPolicy for a service", host)
		}
	}
	return nil
}

func isIn(host, domain string) bool { return strings.HasSuffix("."+host, "."+domain) }

func (s *Spec) validatePorts() (errs []error) {
	if len(s.Ports) == 0 || len(s.Ports) > maxPorts {
		return []error{traffic.FieldErrorf("ports", "expected 1 to %d ports, found %d", maxPorts, len(s.Ports))}
	}
	for i, p := range s.Ports {
		at := fmt.Sprintf("ports[%d]", i)
		if err := p.validate(at); err != nil {
			errs = append(errs, err)
		} else if slices.ContainsFunc(s.Ports[:i], p.overlaps) {
			errs = append(errs, traffic.FieldErrorf(at+".port", "%d is given twice; only HTTP and TLS can share a port", p.Port))
		}
	}
	return errs
}

// overlaps reports whether a sidecar cannot tell the connections of two ports apart.
func (p Port) overlaps(other Port) bool {
	return p.Port == other.Port && (p.Protocol == other.Protocol || p.Protocol == TCP || other.Protocol == TCP)
}

func (p Port) validate(at string) error {
	switch {
	case p.Port < 1 || p.Port > math.MaxUint16:
		return traffic.FieldErrorf(at+".port", "expected a number from 1 to 65535, found %d", p.Port)
	case p.Protocol != HTTP && p.Protocol != TLS && p.Protocol != TCP:
		return traffic.FieldErrorf(at+".protocol", "expected HTTP, TLS or TCP, found %.40q; use TLS for a program that speaks HTTPS", p.Protocol)
	case p.TLS == nil:
		return nil
	case p.Protocol != HTTP:
		return traffic.FieldErrorf(at+".tls", "requires the protocol HTTP, found %s", p.Protocol)
	case p.TLS.Port < 0 || p.TLS.Port > math.MaxUint16:
		return traffic.FieldErrorf(at+".tls.port", "expected a number from 1 to 65535, found %d", p.TLS.Port)
	}
	if _, err := p.TLS.Authorities(); err != nil {
		return traffic.FieldErrorf(at+".tls.caCertificates", "%v", err)
	}
	if ref := p.TLS.ClientCertificateRef; ref != nil {
		if err := clientcert.ValidateNames(ref.Name); err != nil {
			return traffic.FieldErrorf(at+".tls.clientCertificateRef.name", "%v", err)
		}
	}
	return nil
}

// Authorities returns only the certificates of CACertificates, because Envoy rejects other text.
func (o *Origination) Authorities() (string, error) {
	return pemfile.Plain(o.CACertificates, maxAuthorityBytes)
}

func (t *Timeouts) validate() (errs []error) {
	check := func(field string, d *traffic.Duration, longest time.Duration) {
		if d != nil && (time.Duration(*d) < time.Millisecond || time.Duration(*d) > longest) {
			errs = append(errs, traffic.FieldErrorf(field, "expected a duration from 1ms to %s, found %s", longest, d))
		}
	}
	if t != nil {
		check("timeouts.connect", t.Connect, 2*time.Minute)
		check("timeouts.idle", t.Idle, 24*time.Hour)
	}
	return errs
}

func (s *Spec) networks() (all []netip.Prefix, err error) {
	if len(s.Networks) > maxNetworks {
		return nil, traffic.FieldErrorf("networks", "expected at most %d entries, found %d", maxNetworks, len(s.Networks))
	}
	for i, written := range s.Networks {
		network, err := egress.ParseNetwork(fmt.Sprintf("networks[%d]", i), written)
		if err != nil {
			return nil, err
		}
		all = append(all, network)
	}
	return all, nil
}
