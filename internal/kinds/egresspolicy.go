package kinds

import (
	"strconv"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/egress"
	"github.com/federator/federator/strictyaml"
)

// egressPolicy is the policy for machines. That of pods is an object of their cluster.
func egressPolicy() *Kind {
	return Declare(Declaration[egress.Policy]{
		Info: Info{
			Name:        string(egress.Kind),
			Plural:      "egresspolicies",
			Aliases:     []string{"egrpol"},
			Namespaced:  true,
			DottedNames: true,
			Role:        catalog.RoleAdmin,
		},
		Validate: func(_ string, p egress.Policy) []error { return p.Validate() },
		Read:     readEgressPolicy,
		Columns: []Column[egress.Policy]{
			{"ALLOW RULES", func(p egress.Policy) string { return strconv.Itoa(len(p.Allow)) }},
			{"DRY RUN", func(p egress.Policy) string { return strconv.FormatBool(p.DryRun) }},
		},
	})
}

// readEgressPolicy refuses a key without a value if the policy would then allow more. Such a key remains when its last
// entry is commented out.
func readEgressPolicy(d *Document) (p egress.Policy) {
	if d.decodeKubernetes(&p); !d.OK() {
		return p
	}
	for _, key := range []string{"allow", "defaultDeny"} {
		if n := strictyaml.ValueOf(d.Spec, key); n != nil && strictyaml.IsNull(n) && !p.DefaultDeny && p.Allow == nil {
			d.Fail(n, `spec.%s is empty, so the policy would allow everything; write "defaultDeny: true" to allow nothing, or delete the policy`, key)
		}
	}
	for i := range p.Allow {
		rule := strictyaml.ValueOf(d.Spec, "allow").Content[i]
		if n := strictyaml.ValueOf(rule, "ports"); n != nil && isBlank(n) {
			d.Fail(n, "spec.allow[%d].ports is empty, so the rule would allow every port; list the ports, or remove the key", i)
		}
	}
	return p
}
