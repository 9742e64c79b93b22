package objectsync

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/gatewayapi"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/kinds/egress"
	"github.com/federator/federator/kinds/egress/external"
	"github.com/federator/federator/mesh/localcatalog"
)

// Local is the catalog of the cluster's sidecars; see [localcatalog.Catalog].
type Local interface {
	SetObjects(localcatalog.Objects)
	TrafficStatuses() []traffic.Status
	AccessStatuses(trustDomain string) []access.Status
}

// localItem is an object as the cluster's sidecars get it. Unless there is a problem, the field of its kind is set.
// With a problem, they get the version that the federation has stored, if any.
type localItem struct {
	traffic  *traffic.Object
	access   *access.Object
	mtls     *access.MTLS
	egress   *egress.Object
	external *external.Object
	// denyAll replaces access if it exceeds a limit.
	denyAll  *access.Object
	size     int
	problem  *problem
	warnings []string
}

// localParent returns a route's reference to a Service, or nil if it names something else.
func localParent(result *gatewayapi.Result, ref int) *traffic.Parent {
	if i := slices.Index(result.ParentRefs, ref); i >= 0 && !result.Route.Parents[i].Import {
		return &result.Route.Parents[i]
	}
	if i := slices.IndexFunc(result.Refused, func(r gatewayapi.RefusedParent) bool { return r.Index == ref }); i >= 0 {
		return result.Refused[i].Consumer
	}
	return nil
}

func localRoute(it *item, route traffic.Route, warnings []error, rejection *problem) *localItem {
	if rejection != nil {
		return &localItem{problem: rejection}
	}
	spec := encode(it.created, route)
	decoded := traffic.Decode(traffic.Stored{Kind: string(it.kind.copiedAs), Name: it.key.Name, WrittenAt: time.Now(), Spec: spec})
	if decoded.Invalid != "" {
		return &localItem{problem: &problem{traffic.UnsupportedValue, decoded.Invalid}}
	}
	local := &localItem{traffic: decoded, size: len(spec)}
	for _, w := range warnings {
		local.warnings = append(local.warnings, w.Error())
	}
	return local
}

// localizeTraffic leaves routes alone, because [converter.route] knows their local parents.
func localizeTraffic(it *item) {
	if !it.kind.isRoute() && it.claimed() {
		it.local = &localItem{traffic: it.decoded, size: len(it.spec), problem: it.problem}
	}
}

func localizeAccess(it *item) {
	it.local = &localItem{access: access.Decode(it.origin, it.spec), denyAll: access.Decode(it.origin, it.denyAll), size: len(it.spec)}
}

// localizeMTLS keeps as much of an unreadable policy as can be read, so that its ports stay strict.
func localizeMTLS(it *item) {
	spec, err := readSpec[access.MTLS](it.object)
	it.local = &localItem{mtls: &spec}
	if err != nil {
		it.local.problem = invalid(err)
	}
}

func localizeEgress(it *item) {
	spec, err := readSpec[egress.Policy](it.object)
	it.local = &localItem{egress: egress.NewObject(it.object.GetName(), spec, err)}
}

// applyLocally gives the objects to the sidecars. The limits are those of stored objects, and the oldest come first.
// MTLSPolicies are not counted, because there is one for each Service. EgressPolicies and ExternalServices have
// limits of their own.
func (s *Syncer) applyLocally(in *input) {
	objects := localcatalog.Objects{MTLS: map[catalog.ServiceName]access.MTLS{}}
	in.local.overLimit = map[traffic.Origin]*problem{}
	egressItems := map[string][]*item{}
	var externals []*external.Object
	for _, k := range s.kinds {
		used := localUsage{}
		for _, it := range oldestLocalItems(in.items[k]) {
			local, namespace := it.local, it.origin.Namespace
			switch {
			case local.mtls != nil:
				objects.MTLS[catalog.ServiceName{Namespace: namespace, Name: it.origin.Name}] = *local.mtls
			case local.egress != nil:
				egressItems[namespace] = append(egressItems[namespace], it)
			case local.external != nil:
				externals = append(externals, local.external)
			case local.problem != nil:
				if previous := in.stored[it.key]; previous.exists() && previous.decoded != nil {
					objects.Traffic = append(objects.Traffic, previous.decoded)
				}
			case !used.admit(namespace, local.size):
				if local.denyAll != nil {
					objects.Access = append(objects.Access, local.denyAll)
				} else {
					in.local.overLimit[it.origin] = overLimit(k)
				}
			case local.access != nil:
				objects.Access = append(objects.Access, local.access)
			default:
				objects.Traffic = append(objects.Traffic, local.traffic)
			}
		}
	}
	objects.Egress, objects.EgressPolicies, in.local.egress = combineEgress(egressItems)
	in.local.overruled = s.overruledEgress(egressItems)
	s.applyExternal(externals, objects.Egress, in.local.egress) // first, because the other objects make the sidecars ready
	s.Local.SetObjects(objects)
}

func oldestLocalItems(items []*item) []*item {
	items = slices.DeleteFunc(slices.Clone(items), func(it *item) bool { return it.local == nil })
	slices.SortFunc(items, func(a, b *item) int {
		return cmp.Or(a.created.Compare(b.created), strings.Compare(a.key.Name, b.key.Name))
	})
	return items
}

// localUsage holds the usage of each namespace, and that of the cluster under "".
type localUsage map[string]usage

// admit counts an object, unless it would exceed a limit.
func (u localUsage) admit(namespace string, size int) bool {
	all := usage{u[""].objects + 1, u[""].bytes + size}
	own := usage{u[namespace].objects + 1, u[namespace].bytes + size}
	if all.objects > maxPerCluster || all.bytes > maxBytesPerCluster || own.objects > maxPerNamespace || own.bytes > maxBytesPerNamespace {
		return false
	}
	u[""], u[namespace] = all, own
	return true
}

func combineEgress(byNamespace map[string][]*item) (
	effects map[string]sidecar.Egress, policies map[string][]*egress.Object, verdicts map[traffic.Origin]traffic.Condition,
) {
	effects = map[string]sidecar.Egress{}
	policies = map[string][]*egress.Object{}
	verdicts = map[traffic.Origin]traffic.Condition{}
	for namespace, items := range byNamespace {
		var objects []*egress.Object
		for _, it := range items {
			objects = append(objects, it.local.egress)
		}
		effect, conditions := egress.Combine(objects)
		effects[namespace] = effect
		policies[namespace] = objects
		for i, it := range items {
			verdicts[it.origin] = conditions[i]
		}
	}
	return effects, policies, verdicts
}

// overruledEgress returns the warnings for the EgressPolicies that allow something which a final default does not.
func (s *Syncer) overruledEgress(byNamespace map[string][]*item) map[traffic.Origin][]traffic.Condition {
	defaults := egress.NewDefaults(s.Catalog.Conditions().Defaults)
	warnings := map[traffic.Origin][]traffic.Condition{}
	for namespace, items := range byNamespace {
		for _, it := range items {
			warnings[it.origin] = defaults.Overruled(it.local.egress, namespace, []string{s.Region})
		}
	}
	return warnings
}

// withhold keeps the policies that concern no published service out of the federation. A policy that is stored
// stays there, because it may still govern the servers of a withdrawn export.
func (s *Syncer) withhold(in *input) {
	scope := federatedScope{Syncer: s, routes: map[traffic.Name]bool{}}
	for _, k := range s.kinds { // routes come before policies
		for i, it := range in.items[k] {
			switch {
			case k.isRoute():
				name := traffic.Name{Namespace: it.origin.Namespace, Name: it.origin.Name}
				scope.routes[name] = scope.routes[name] || it.claimed()
			case it.local == nil || k.name.Is(traffic.CategoryGrant) || in.stored[it.key].exists() || scope.concerns(it):
			default:
				withheld := *it
				withheld.spec = nil
				withheld.decoded = nil
				withheld.problem = nil
				withheld.warnings = nil
				in.items[k][i] = &withheld
			}
		}
	}
}

// federatedScope knows which services and routes of the cluster are in the federation.
type federatedScope struct {
	*Syncer
	routes map[traffic.Name]bool
	// namespaces is nil until it is needed.
	namespaces map[string]bool
}

// concerns reports whether a policy has a target in the federation.
func (f *federatedScope) concerns(it *item) bool {
	local, namespace := it.local, it.origin.Namespace
	switch {
	case local.mtls != nil:
		return f.hasService(traffic.Name{Namespace: namespace, Name: it.origin.Name})
	case local.access != nil && local.access.Policy.TargetRefs == nil, local.traffic != nil && local.traffic.CoversNamespace():
		return f.hasNamespace(namespace)
	case local.access != nil:
		return slices.ContainsFunc(local.access.Policy.TargetRefs, func(ref access.TargetRef) bool {
			return f.hasService(traffic.Name{Namespace: namespace, Name: ref.Name})
		})
	case local.traffic != nil:
		return slices.ContainsFunc(local.traffic.Subjects(), f.hasService) ||
			slices.ContainsFunc(local.traffic.TargetRoutes(), func(route traffic.Name) bool { return f.routes[route] })
	}
	return false
}

func (f *federatedScope) hasService(service traffic.Name) bool {
	name := catalog.ServiceName(service)
	exported, _ := f.Services.Export(name)
	return exported || f.Catalog.Set(f.Region, catalog.SetKey{Cluster: f.Cluster, Service: name}) != nil
}

func (f *federatedScope) hasNamespace(namespace string) bool {
	if f.namespaces == nil {
		f.namespaces = map[string]bool{}
		for _, b := range f.Catalog.Published(f.Region, f.Cluster) {
			f.namespaces[b.Set.Service.Namespace] = true
		}
	}
	return f.namespaces[namespace]
}

func localizeExternal(it *item) {
	spec, err := readSpec[external.Spec](it.object)
	it.local = &localItem{external: external.NewObject(it.origin, spec, err)}
}

// applyExternal gives the ExternalServices to the sidecars, and adds a verdict on each.
func (s *Syncer) applyExternal(objects []*external.Object, egress map[string]sidecar.Egress, verdicts map[traffic.Origin]traffic.Condition) {
	if s.External == nil {
		return
	}
	s.External.SetClusterObjects(objects)
	for _, status := range s.External.Statuses() {
		verdict, origin := status.Acceptance, status.Origin
		for _, warning := range status.Warnings {
			verdict.Message += "; " + warning.Error()
		}
		if verdict.Reason == traffic.Accepted && !egress[origin.Namespace].Enforced.AllowsService(origin.Name) {
			verdict.Message += "; no EgressPolicy lists it in allow[].externalServices, so it applies only if all addresses are allowed"
		}
		verdicts[origin] = verdict
	}
}
