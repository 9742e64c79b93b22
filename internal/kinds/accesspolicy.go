package kinds

import (
	"strconv"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/traffic/access"
)

func accessPolicy() *Kind {
	return Declare(Declaration[access.Policy]{
		Info: Info{
			Name: string(access.AccessPolicy), Plural: "accesspolicies", Aliases: []string{"ap"}, Namespaced: true, DottedNames: true,
			StoredAs: catalog.KindAccessPolicy, Role: catalog.RoleAdmin, Protocol: catalog.TrafficProtocol,
		},
		Validate: func(_ string, p access.Policy) []error { return p.Validate() },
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
