package kubesync

import (
	"slices"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress/compile"
	"github.com/federator/federator/mesh/localcatalog"
	"github.com/federator/federator/replica/objectsync"
)

// Policies returns a catalog that also gives the cluster's TrafficPolicies and TelemetryPolicies to the compiler, and has
// its verdicts on those for Gateways and their routes. Package objectsync reads these policies, and writes their status.
func (s *Syncer) Policies(local objectsync.Local) objectsync.Local {
	return &policyTee{Local: local, syncer: s}
}

// policyTee is used by one goroutine.
type policyTee struct {
	objectsync.Local
	syncer   *Syncer
	policies map[compile.Key]*traffic.Object
}

func (t *policyTee) SetObjects(objects localcatalog.Objects) {
	t.Local.SetObjects(objects)
	next := map[compile.Key]*traffic.Object{}
	for _, o := range objects.Traffic {
		if o.Kind != traffic.TrafficPolicy && !o.Telemetry.TargetsGateways() {
			continue
		}
		key := compile.Key{Kind: o.Kind, Name: traffic.Name{Namespace: o.Namespace, Name: o.Name}}
		next[key] = o
		if t.policies[key] != o {
			t.syncer.source.SetPolicy(o)
		}
	}
	for key := range t.policies {
		if next[key] == nil {
			t.syncer.source.Delete(key)
		}
	}
	t.policies = next
	t.syncer.hasPolicies.Store(true)
}

// TrafficStatuses prefers the compiler's verdict on a reference, unless the local catalog accepts it.
func (t *policyTee) TrafficStatuses() []traffic.Status {
	all := slices.Clone(t.Local.TrafficStatuses())
	for i, local := range all {
		if !local.Origin.Kind.Is(traffic.CategoryPolicy) || local.Acceptance.Reason == traffic.Accepted {
			continue
		}
		name := traffic.Name{Namespace: local.Origin.Namespace, Name: local.Origin.Name}
		compiled := t.syncer.source.Status(compile.Key{Kind: local.Origin.Kind, Name: name})
		if compiled == nil {
			continue
		}
		if at := slices.IndexFunc(compiled.Targets, func(v traffic.Status) bool { return v.Ref == local.Ref }); at >= 0 {
			all[i] = compiled.Targets[at]
		}
	}
	return all
}
