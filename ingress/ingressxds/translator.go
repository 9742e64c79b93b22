package ingressxds

import (
	"maps"
	"slices"

	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
)

// Translator configures one Envoy. Unlike the other translators it keeps its last [Plan], so neither it nor its
// builders may be used concurrently.
type Translator struct {
	directory ingress.Directory
	name      traffic.Name
	node      *ingress.Node
	plan      *Plan
	// filters are the same for all Gateways, and slow to build.
	filters []*hcmv3.HttpFilter
	// respelled has the secrets whose directory is written with a dot at its end.
	respelled map[string]bool
}

// New returns the translator for an Envoy that has proven the identity of a Gateway.
func New(directory ingress.Directory, gateway traffic.Name, node *ingress.Node) *Translator {
	return &Translator{directory: directory, name: gateway, node: node, plan: &Plan{}, filters: httpFilterChain(), respelled: map[string]bool{}}
}

// Plan returns the latest result of a [Translator.Planner].
func (t *Translator) Plan() *Plan { return t.plan }

// ReloadFiles makes Envoy read the files of some secrets again with the next plan. Envoy ignores a secret that it
// has seen, even if it has rejected it, so the secret spells its directory differently.
func (t *Translator) ReloadFiles(secrets []string) {
	next := maps.Clone(t.respelled)
	for _, name := range secrets {
		ir.Put(next, name, !t.respelled[name] && t.plan.resources[translate.SDS][name] != nil)
	}
	t.respelled = next
}

func (*Translator) Traits() translate.Traits {
	return translate.Traits{Wildcards: true, PushClusters: true, ReportsLoad: true}
}

func (t *Translator) MayLack(k translate.Kind, name string, latest *translate.Resource, _ translate.Gap) bool {
	_, _, local := ir.ParseLocalCluster(name)
	switch {
	case !t.plan.Exists:
		return true
	case k == translate.CDS || k == translate.EDS:
		return !local && translate.MayLackService(k, name, latest)
	case latest == nil: // the internal listener of a service, or one of its tables
		return envoy.IsObserved(name)
	}
	return latest.Incomplete
}

// Planner returns a builder that has no resources, and replaces the plan instead. The other builders read the plan,
// so the caller must mark their results as stale afterwards.
func (t *Translator) Planner(c translate.Client) translate.Builder {
	return translate.Shared(planner{translator: t, zone: c.Zone, observer: envoy.ObserverOf(c)})
}

func (t *Translator) Builder(c translate.Client, k translate.Kind, name string) translate.Builder {
	if k == translate.EDS {
		return translate.EndpointsFor(c, name, translate.EndpointsOptions{ReportsLoad: true, Sidecar: true})
	}
	return translate.Shared(planReader{translator: t, kind: k, name: name, ready: k == translate.CDS && c.Configured})
}

// planReader returns the resources of the plan that have a name.
type planReader struct {
	translator *Translator
	kind       translate.Kind
	name       string
	ready      bool
}

func (planReader) Topics() []ir.Topic { return nil }

func (r planReader) Build(*ir.View, *translate.Memo) []*translate.Resource {
	plan := r.translator.plan
	if one := plan.resources[r.kind][r.name]; one != nil {
		return []*translate.Resource{one}
	}
	if r.name != ir.Wildcard || !r.kind.Complete() {
		return nil
	}
	all := slices.Collect(maps.Values(plan.resources[r.kind]))
	if r.ready && plan.Exists {
		all = append(all, readyCluster())
	}
	return all
}
