package policykinds

import (
	"cmp"
	"errors"
	"strconv"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/kindindex"
	"github.com/federator/federator/catalog/policy/defaults"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/catalog/raftprotocol"
	"github.com/federator/federator/kinds"
	"github.com/federator/federator/kinds/egress"
)

// FederationSpec is the spec of a FederationPolicy. It has at least one of the sections mtls, access, egress, telemetry and traffic.
type FederationSpec struct {
	defaults.Federation `json:",inline"`
	// Egress is an EgressPolicy for the pods and machines of every namespace.
	// +optional
	Egress *egress.Policy `json:"egress,omitempty"`
}

// FederationPolicyKind declares the kind FederationPolicy. It has no namespace, so no permission within one can write it.
func FederationPolicyKind() *kinds.Kind {
	return kinds.Declare(kinds.Declaration[FederationSpec]{
		Info: kinds.Info{
			Name:       string(defaults.FederationPolicy),
			Plural:     "federationpolicies",
			Aliases:    []string{"fedpol"},
			Role:       catalog.RoleAdmin,
			Protocol:   raftprotocol.Defaults,
			Kubernetes: kinds.Resource{Component: kindindex.Core, CopiedAs: copiedAs(defaults.FederationPolicy)},
		},
		Validate: validateFederationPolicy,
		Columns: []kinds.Column[FederationSpec]{
			{Heading: "SECTIONS", Value: func(f FederationSpec) string { return kinds.Commas(f.sections(), "") }},
			{Heading: "REGIONS", Value: func(f FederationSpec) string { return kinds.Commas(f.Regions, "all") }},
			{Heading: "EXCEPT", Value: func(f FederationSpec) string { return kinds.Commas(f.ExceptNamespaces, "") }},
			{Heading: "FINAL", Value: func(f FederationSpec) string { return strconv.FormatBool(f.Final) }},
		},
	})
}

func validateFederationPolicy(name string, f FederationSpec) []error {
	errs := f.Validate()
	if !traffic.IsSubdomain(name) {
		errs = append(errs, errors.New("expected a name of lower-case letters, digits, '-' and '.'"))
	}
	if len(f.sections()) == 0 {
		errs = append(errs, errors.New("the policy has no section; add mtls, access, egress, telemetry or traffic"))
	}
	if e := f.Egress; e != nil {
		errs = append(errs, defaults.InSection("egress", e.Validate())...)
		if !e.DefaultDeny && e.Allow == nil {
			errs = append(errs, traffic.FieldErrorf("egress", `expected allow rules or "defaultDeny: true", found none`))
		}
	}
	return errs
}

func (f *FederationSpec) sections() (names []string) {
	add := func(name string, present bool) {
		if present {
			names = append(names, name)
		}
	}
	add("mtls", f.MTLS != nil)
	add("access", f.Access != nil)
	add("egress", f.Egress != nil)
	add("telemetry", f.Telemetry != nil)
	add("traffic", f.Traffic != nil)
	return names
}

// NamespacePolicyKind declares the kind NamespacePolicy.
func NamespacePolicyKind() *kinds.Kind {
	return kinds.Declare(kinds.Declaration[defaults.Namespace]{
		Info: kinds.Info{
			Name:        string(defaults.NamespacePolicy),
			Plural:      "namespacepolicies",
			Aliases:     []string{"nspol"},
			Namespaced:  true,
			DottedNames: true,
			Role:        catalog.RoleAdmin,
			Protocol:    raftprotocol.Defaults,
			Kubernetes:  kinds.Resource{Component: kindindex.Core, CopiedAs: copiedAs(defaults.NamespacePolicy)},
		},
		Required: []string{"mtls"},
		Validate: func(_ string, n defaults.Namespace) []error { return n.Validate() },
		Columns: []kinds.Column[defaults.Namespace]{
			{Heading: "MTLS", Value: func(n defaults.Namespace) string { return cmp.Or(string(n.MTLS.Mode), "inherited") }},
			{Heading: "EXEMPTIONS", Value: func(n defaults.Namespace) string { return strconv.Itoa(len(n.MTLS.Exempt)) }},
			{Heading: "FINAL", Value: func(n defaults.Namespace) string { return strconv.FormatBool(n.Final) }},
		},
	})
}
