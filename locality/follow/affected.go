package follow

import (
	"maps"
	"reflect"
	"slices"

	"github.com/federator/federator/catalog"
)

// Affected returns the services whose own resolution, mTLS or access policy differs between two conditions. If all is true,
// something that services share differs too, by the judgment of alike, and any service can be affected. before may be nil.
//
// No service depends on the policies of another. The backends of a route are resolved under the policy of its parent, and the
// catalog reports the parent as changed if the mTLS or access policy of a backend matters to it.
func Affected(before, after *catalog.Conditions, alike func(a, b *catalog.Conditions) bool) (services []catalog.ServiceName, all bool) {
	if before == nil || before == after {
		return nil, before == nil
	}
	targets, all := after.Access.ChangedTargets(before.Access)
	for _, target := range targets {
		services = append(services, catalog.ServiceName(target))
	}
	names := slices.AppendSeq(changedMTLS(before.MTLS, after.MTLS), after.Policies.Changed(before.Policies))
	for _, written := range slices.AppendSeq(names, after.PolicyOrigins.Changed(before.PolicyOrigins)) {
		all = all || written == catalog.DefaultPolicy
		if name, err := catalog.ParseServiceName(written); err == nil {
			services = append(services, name)
		}
	}
	slices.SortFunc(services, catalog.ServiceName.Compare)
	shared := *after
	shared.Policies = before.Policies
	shared.PolicyOrigins = before.PolicyOrigins
	shared.Spreads = before.Spreads // a new value matters only to the services whose policy has changed
	shared.MTLS = before.MTLS
	shared.Access = before.Access
	return slices.Compact(services), all || !alike(before, &shared)
}

func changedMTLS(before, after map[string]*catalog.MTLS) (names []string) {
	if reflect.ValueOf(before).UnsafePointer() == reflect.ValueOf(after).UnsafePointer() {
		return nil // the catalog keeps the map until an mTLS policy changes
	}
	for _, name := range slices.AppendSeq(slices.Collect(maps.Keys(before)), maps.Keys(after)) {
		if !reflect.DeepEqual(before[name], after[name]) {
			names = append(names, name)
		}
	}
	return names
}
