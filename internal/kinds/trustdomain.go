package kinds

import (
	"errors"
	"fmt"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/pemfile"
	"github.com/federator/federator/internal/spiffe/bundle"
	"github.com/federator/federator/strictyaml"
)

// TrustDomain is the spec of a foreign SPIFFE trust domain. The object has the domain's name.
type TrustDomain struct {
	// URL is the bundle endpoint. Without it, the bundle is never refreshed.
	URL string `json:"url,omitempty"`
	// EndpointID is the SPIFFE ID of an https_spiffe endpoint.
	EndpointID string `json:"endpointID,omitempty"`
	// Workloads get the bundle: NAMESPACE/ACCOUNT or NAMESPACE/*. None means every workload.
	Workloads []string `json:"workloads,omitempty"`
	// WebCA holds the PEM certificates that verify an https_web endpoint.
	WebCA string `json:"webCA,omitempty"`
	// Bundle is the current bundle, as SPIFFE JSON or as PEM certificates. If you omit it, federator keeps the one that it
	// has.
	Bundle string `json:"bundle,omitempty"`
}

func trustDomain() *Kind {
	return Declare(Declaration[TrustDomain]{
		Info:     Info{Name: KindTrustDomain, Plural: "trustdomains", StoredAs: bundle.KindTrustDomain, Role: catalog.RoleAdmin},
		Validate: validateTrustDomain,
		Read:     readTrustDomain,
		Columns: []Column[TrustDomain]{
			{"PROFILE", func(t TrustDomain) string { return bundle.Endpoint{URL: t.URL, ID: t.EndpointID}.Profile() }},
			{"URL", func(t TrustDomain) string { return t.URL }},
			{"WORKLOADS", func(t TrustDomain) string { return commas(t.Workloads, "every workload") }},
		},
	})
}

func readTrustDomain(d *Document) (t TrustDomain) {
	d.Fields(d.Spec, "spec", []strictyaml.Field{
		strictyaml.Optional("url", func(n *yaml.Node, at string) { t.URL = d.longText(n, at) }),
		strictyaml.Optional("endpointID", func(n *yaml.Node, at string) { t.EndpointID = d.Text(n, at) }),
		strictyaml.Optional("workloads", func(n *yaml.Node, at string) { d.Decode(n, at, &t.Workloads) }),
		strictyaml.Optional("webCA", func(n *yaml.Node, at string) { t.WebCA = d.longText(n, at) }),
		strictyaml.Optional("bundle", func(n *yaml.Node, at string) { t.Bundle = d.longText(n, at) }),
	})
	return t
}

func validateTrustDomain(name string, t TrustDomain) []error {
	errs := split(identity.ValidateTrustDomain(name))
	if t.URL == "" && t.Bundle == "" {
		errs = append(errs, errors.New("expected a url or a bundle, found neither"))
	}
	endpoint := bundle.Endpoint{URL: t.URL, ID: t.EndpointID}
	if t.WebCA != "" {
		roots, err := pemfile.Certificates([]byte(t.WebCA))
		errs, endpoint.WebRoots = append(errs, inField("webCA", err)...), identity.DER(roots)
	}
	errs = append(errs, split(endpoint.Validate())...)
	if t.Bundle != "" {
		_, err := bundle.Parse([]byte(t.Bundle))
		errs = append(errs, inField("bundle", err)...)
	}
	if t.Workloads != nil && len(t.Workloads) == 0 {
		errs = append(errs, inField("workloads", errors.New("the list is empty; name the workloads, or remove the field to give the bundle to all"))...)
	}
	for _, w := range t.Workloads {
		if catalog.ValidateCaller(w) != nil || strings.Count(w, "/") != 1 {
			errs = append(errs, inField("workloads", fmt.Errorf("expected NAMESPACE/ACCOUNT or NAMESPACE/*, found %.100q", w))...)
		}
	}
	return errs
}
