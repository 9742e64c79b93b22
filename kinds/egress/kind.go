package egress

import (
	"strconv"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/kindindex"
	"github.com/federator/federator/catalog/raftprotocol"
	"github.com/federator/federator/internal/yamlfile"
	"github.com/federator/federator/kinds"
)

// Declaration declares the kind. Operators apply the policies of machines. Those of pods stay in their cluster.
func Declaration() *kinds.Kind {
	return kinds.Declare(kinds.Declaration[Policy]{
		Info: kinds.Info{
			Name:        string(Kind),
			Plural:      "egresspolicies",
			Aliases:     []string{"egrpol"},
			Namespaced:  true,
			DottedNames: true,
			Role:        catalog.RoleAdmin,
			Protocol:    raftprotocol.Machines,
			Kubernetes:  kinds.Resource{Component: kindindex.Sidecars},
		},
		Validate: func(_ string, p Policy) []error { return p.Validate() },
		Read:     readDocument,
		Columns: []kinds.Column[Policy]{
			{Heading: "ALLOW RULES", Value: func(p Policy) string { return strconv.Itoa(len(p.Allow)) }},
			{Heading: "DRY RUN", Value: func(p Policy) string { return strconv.FormatBool(p.DryRun) }},
		},
	})
}

// readDocument refuses a key without a value if the policy would then allow more. Such a key remains when its last
// entry is commented out.
func readDocument(d *kinds.Document) (p Policy) {
	if d.DecodeKubernetes(&p); !d.OK() {
		return p
	}
	for _, key := range []string{"allow", "defaultDeny"} {
		if n := yamlfile.ValueOf(d.Spec, key); n != nil && yamlfile.IsNull(n) && !p.DefaultDeny && p.Allow == nil {
			d.Fail(n, `spec.%s is empty, so the policy would allow everything; write "defaultDeny: true" to allow nothing, or delete the policy`, key)
		}
	}
	for i := range p.Allow {
		rule := yamlfile.ValueOf(d.Spec, "allow").Content[i]
		if n := yamlfile.ValueOf(rule, "ports"); n != nil && kinds.IsBlank(n) {
			d.Fail(n, "spec.allow[%d].ports is empty, so the rule would allow every port; list the ports, or remove the key", i)
		}
	}
	return p
}

// Validate returns the first problem of a policy that an operator applies.
func (p *Policy) Validate() []error {
	if _, err := p.exceptions(); err != nil {
		return []error{err}
	}
	return nil
}
