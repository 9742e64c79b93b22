package defaults

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"

	"github.com/federator/federator/catalog/policy/traffic"
)

// The limits of a policy. The markers of its fields repeat them.
const (
	maxRegions    = 64
	maxNamespaces = 256
	maxExemptions = 256
	maxPorts      = 16
)

const label = `[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?`

var (
	nameForm    = regexp.MustCompile(`^` + label + `$`)
	serviceForm = regexp.MustCompile(`^` + label + `/` + label + `$`)
)

// sectionError is an error within one section of a spec.
type sectionError struct {
	section string
	error
}

func (e sectionError) Error() string {
	if len(e.FieldPath()) == 1 {
		return e.section + ": " + e.error.Error()
	}
	return e.section + "." + e.error.Error()
}

// FieldPath returns the keys and list indexes that lead to the field.
func (e sectionError) FieldPath() []string {
	var inner interface{ FieldPath() []string }
	if errors.As(e.error, &inner) {
		return append([]string{e.section}, inner.FieldPath()...)
	}
	return []string{e.section}
}

// InSection attributes errors to a section of a spec.
func InSection(section string, errs []error) (out []error) {
	for _, err := range errs {
		out = append(out, sectionError{section, err})
	}
	return out
}

// Validate returns everything that is wrong with the fields that are set.
func (f *Federation) Validate() []error {
	errs := validateNames("regions", f.Regions, maxRegions)
	errs = append(errs, validateNames("exceptNamespaces", f.ExceptNamespaces, maxNamespaces)...)
	if f.Regions != nil && len(f.Regions) == 0 {
		errs = append(errs, traffic.FieldErrorf("regions", "the list is empty; name the regions, or remove the field to select all"))
	}
	if f.MTLS != nil {
		errs = append(errs, InSection("mtls", f.MTLS.validate(serviceForm, "NAMESPACE/NAME"))...)
		if f.MTLS.Mode == Permissive || f.MTLS.Mode == "" {
			errs = append(errs, traffic.FieldErrorf("mtls.mode", "expected Strict; a federation is permissive without this section"))
		}
	}
	if f.Access != nil {
		errs = append(errs, InSection("access", f.Access.Validate())...)
		if f.Access.TargetRefs != nil {
			errs = append(errs, traffic.FieldErrorf("access.targetRefs", "a default applies to every service; for some, write an AccessPolicy"))
		}
	}
	if f.Telemetry != nil {
		errs = append(errs, InSection("telemetry", (&traffic.Telemetry{TelemetrySettings: *f.Telemetry}).Validate())...)
	}
	if f.Traffic != nil {
		errs = append(errs, InSection("traffic", f.Traffic.validate())...)
	}
	return errs
}

func (t *Traffic) validate() []error {
	if *t == (Traffic{}) {
		return []error{errors.New("expected loadBalancer, outlierDetection, circuitBreaker, retry, timeouts or objective, found none")}
	}
	policy := t.policy()
	policy.TargetRefs = []traffic.TargetRef{{Kind: "Service", Name: "any"}}
	return policy.Validate()
}

// Warnings returns the settings of a valid spec that are probably mistakes.
func (f *Federation) Warnings() []error {
	if f.Access == nil {
		return nil
	}
	return InSection("access", f.Access.Warnings())
}

// Limitations lists the settings that some clients do not obey.
func (f *Federation) Limitations() (all traffic.Limitations) {
	add := func(section string, found traffic.Limitations) {
		for _, l := range found {
			l.Field = strings.Replace(l.Field, "spec.", "spec."+section+".", 1)
			all = append(all, l)
		}
	}
	if f.Telemetry != nil {
		add("telemetry", f.Telemetry.Limitations())
	}
	if f.Traffic != nil {
		add("traffic", f.Traffic.policy().Limitations())
	}
	return all
}

// Validate returns everything that is wrong with a spec.
func (n *Namespace) Validate() []error {
	errs := InSection("mtls", n.MTLS.validate(nameForm, "the name of a service in the namespace"))
	if n.MTLS.Mode == "" && len(n.MTLS.Exempt) == 0 {
		errs = append(errs, traffic.FieldErrorf("mtls", "expected a mode or exempt, found neither"))
	}
	if n.Final && n.MTLS.Mode != Strict {
		errs = append(errs, traffic.FieldErrorf("final", "it forbids exemptions, so it requires the mode Strict"))
	}
	return errs
}

func (m *MTLS) validate(form *regexp.Regexp, expected string) (errs []error) {
	if m.Mode != "" && m.Mode != Strict && m.Mode != Permissive {
		errs = append(errs, traffic.FieldErrorf("mode", "expected Strict or Permissive, found %.100q", string(m.Mode)))
	}
	if len(m.Exempt) > maxExemptions {
		return append(errs, traffic.FieldErrorf("exempt", "expected at most %d entries, found %d", maxExemptions, len(m.Exempt)))
	}
	for i, e := range m.Exempt {
		switch at := fmt.Sprintf("exempt[%d]", i); {
		case e.Service == "" && e.Ports == nil:
			errs = append(errs, traffic.FieldErrorf(at, "expected a service, ports or both"))
		case e.Service != "" && !form.MatchString(e.Service):
			errs = append(errs, traffic.FieldErrorf(at+".service", "expected %s, found %.130q", expected, e.Service))
		case e.Ports != nil && (len(e.Ports) == 0 || len(e.Ports) > maxPorts):
			errs = append(errs, traffic.FieldErrorf(at+".ports", "expected 1 to %d ports, found %d", maxPorts, len(e.Ports)))
		case slices.ContainsFunc(e.Ports, func(port uint32) bool { return port == 0 || port > math.MaxUint16 }):
			errs = append(errs, traffic.FieldErrorf(at+".ports", "expected numbers from 1 to %d", math.MaxUint16))
		}
	}
	return errs
}

func validateNames(field string, names []string, most int) (errs []error) {
	if len(names) > most {
		return []error{traffic.FieldErrorf(field, "expected at most %d entries, found %d", most, len(names))}
	}
	for i, name := range names {
		if !nameForm.MatchString(name) {
			at := fmt.Sprintf("%s[%d]", field, i)
			errs = append(errs, traffic.FieldErrorf(at, "expected a name of at most 63 lower-case letters, digits and hyphens, found %.100q", name))
		}
	}
	return errs
}
