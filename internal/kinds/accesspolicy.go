package kinds

import (
	"strconv"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/policy/access"
	"github.com/federator/federator/strictyaml"
)

func accessPolicy() *Kind {
	return Declare(Declaration[access.Policy]{
		Info: Info{
			Name: string(access.AccessPolicy), Plural: "accesspolicies", Aliases: []string{"ap"}, Namespaced: true, DottedNames: true,
			StoredAs: catalog.KindAccessPolicy, Role: catalog.RoleAdmin,
		},
		Validate: func(_ string, p access.Policy) []error { return p.Validate() },
		Read:     readAccessPolicy,
		Columns: []Column[access.Policy]{
			{"SERVICES", func(p access.Policy) string {
				var names []string
				for _, t := range p.TargetRefs {
					names = append(names, t.Name)
				}
				return commas(names, "all")
			}},
			{"DEFAULT", func(p access.Policy) string {
				if p.DefaultDeny || p.Allow != nil {
					return "deny"
				}
				return "allow"
			}},
			{"ALLOW RULES", func(p access.Policy) string { return strconv.Itoa(len(p.Allow)) }},
			{"DENY RULES", func(p access.Policy) string { return strconv.Itoa(len(p.Deny)) }},
			{"DRY RUN", func(p access.Policy) string { return strconv.FormatBool(p.DryRun) }},
		},
	})
}

// readAccessPolicy refuses a policy that would be enforced although its author meant a dry run.
func readAccessPolicy(d *Document) (p access.Policy) {
	if d.Decode(d.Spec, "spec", &p); d.annotations == nil || p.DryRun {
		return p
	}
	if n := strictyaml.ValueOf(d.annotations, access.IstioDryRunAnnotation); n != nil {
		if dryRun, err := strconv.ParseBool(n.Value); dryRun || err != nil {
			d.Fail(n, `metadata.annotations: %s is not stored, so the policy would be enforced; set "dryRun: true" in the spec, or remove the annotation`, access.IstioDryRunAnnotation)
		}
	}
	return p
}
