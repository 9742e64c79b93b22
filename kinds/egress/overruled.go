package egress

import (
	"fmt"
	"slices"
	"strings"

	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/defaults"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/dataplane/sidecar"
)

// Overruled returns a warning for each destination that a policy allows, and of which the final defaults allow nothing in one of
// the regions.
func (d Defaults) Overruled(o *Object, namespace string, regions []string) (warnings []traffic.Condition) {
	var reported []string
	for _, region := range regions {
		finals := slices.DeleteFunc(slices.Clone(d), func(r ruleSet) bool { return !r.reach.Final || r.dryRun || !r.reach.Covers(region, namespace) })
		if len(finals) == 0 {
			continue
		}
		final := finals.combine(nil)
		warn := func(destination string) {
			if !slices.Contains(reported, destination) {
				reported = append(reported, destination)
				warnings = append(warnings, traffic.Condition{Reason: traffic.Conflicted, Message: fmt.Sprintf(
					"the rule for %s has no effect in region %s, because %s is final and does not allow it",
					destination, region, strings.Join(final.Policies, " and "))})
			}
		}
		for _, name := range o.services {
			// A rule for networks may allow an external service too, depending on its addresses.
			if len(final.Allow) == 0 && !final.AllowsService(name) && (name != "*" || len(final.Services) == 0) {
				warn("the external service " + name)
			}
		}
		for _, own := range o.allow {
			if len(intersect(&sidecar.EgressRules{Allow: []sidecar.EgressException{own}}, final).Allow) == 0 {
				warn(own.Network.String())
			}
		}
	}
	return warnings
}

// DefaultStatuses is [defaults.Set.Statuses] with the warnings for the sections egress, which that package cannot read.
func DefaultStatuses(set *defaults.Set, regions []string, clusters map[string]string) []access.Status {
	statuses := set.Statuses(regions, clusters)
	sections := NewDefaults(set)
	for i, o := range set.All() {
		if o.Egress != nil && !o.Final {
			covered := slices.DeleteFunc(slices.Clone(regions), func(region string) bool { return !o.Covers(region, "") })
			statuses[i].Warnings = append(statuses[i].Warnings, sections.Overruled(Decode(o.Name, o.Egress), "", covered)...)
		}
	}
	return statuses
}
