package kinds

import (
	"strconv"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/traffic/egress"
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
		Read: func(d *Document) (p egress.Policy) {
			d.decodeKubernetes(&p)
			return p
		},
		Columns: []Column[egress.Policy]{
			{"ALLOW RULES", func(p egress.Policy) string { return strconv.Itoa(len(p.Allow)) }},
			{"DRY RUN", func(p egress.Policy) string { return strconv.FormatBool(p.DryRun) }},
		},
	})
}
