package xdsserver

import (
	"cmp"
	"slices"
	"time"

	"github.com/federator/federator/ingress/ingressxds"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
)

// An ingress gateway gets a listener, a route table or a filter when it has replied to the clusters and the tables
// that the resource leads to. That also holds for the first version, which other clients get at once. A cluster or a
// table is removed when nothing that the gateway holds leads to it.

const (
	// ingressAckTimeout is long, because an overloaded gateway that gets a table too early fails all requests to it.
	ingressAckTimeout     = 30 * time.Second
	ingressRemovalTimeout = 2 * ingressAckTimeout
	// firstAckTimeout applies until a gateway is configured. It has no traffic yet, and must not start with routes
	// that lead nowhere.
	firstAckTimeout = time.Hour
)

// ingressOrder is a round of responses to an ingress gateway.
type ingressOrder struct {
	*sequencer
	ingress *ingressRole
}

func (c *ingressRole) stage(q *sequencer, k translate.Kind, name string, latest *translate.Resource) staged {
	held := q.subscriptions[k].held[name].resource
	switch {
	case latest == nil && (k == translate.RDS || k == translate.ECDS): // until Envoy unsubscribes
		current := cmp.Or(held, keepInherited)
		return staged{interim: current, final: current}
	case k == translate.EDS && q.awaitsOtherRoutes(held, latest):
		return staged{held, latest, ackTimeout}
	}
	latest = c.credentials.variant(k, latest, held)
	interim, timeout := ingressOrder{q, c}.stageIngress(k, name, latest)
	return staged{interim, latest, timeout}
}

// stageIngress returns the version that the gateway should hold now, and how long the latest one may wait.
func (q ingressOrder) stageIngress(k translate.Kind, name string, latest *translate.Resource) (*translate.Resource, time.Duration) {
	held := q.subscriptions[k].held[name]
	current := cmp.Or(held.resource, keepInherited)
	switch {
	case latest == nil || latest.Obsolete:
		isTarget := k != translate.SDS && (k != translate.LDS || q.subscriptions[translate.CDS].held[name].version != "")
		mayServeKeys := k == translate.CDS && q.ingress.credentials.switching()
		if isTarget && (held.inherited || held.resource != nil && !held.resource.Obsolete) && (mayServeKeys || q.mayLeadTo(name)) {
			return current, ingressRemovalTimeout
		}
	case k == translate.EDS && q.awaitsIdentities(held.resource, latest):
		return current, ackTimeout
	case held.version == latest.Version:
	case slices.ContainsFunc(latest.Clusters, q.lacksCluster) || slices.ContainsFunc(latest.Tables, q.lacksTable),
		k == translate.ECDS && ingressxds.IsStreamFilter(name) && q.streamsWait():
		if !q.Configured {
			return current, firstAckTimeout
		}
		return current, ingressAckTimeout
	}
	return latest, 0
}

// streamsWait reports whether the address lists of TLSRoutes and TCPRoutes change while one of those routes lacks a
// cluster. All of them then wait, so that no list applies to the backends of another version.
func (q ingressOrder) streamsWait() bool {
	filters := &q.subscriptions[translate.ECDS]
	plan := q.ingress.planner.Plan()
	lists := plan.Resource(translate.ECDS, ingressxds.AddressListsFilter())
	if lists == nil || filters.held[lists.Name].resource == nil || filters.held[lists.Name].version == lists.Version {
		return false
	}
	if q.ingress.waitingStreams == nil {
		q.ingress.waitingStreams = new(false)
		for name := range filters.watched {
			if r := plan.Resource(translate.ECDS, name); r != nil && slices.ContainsFunc(r.Clusters, q.lacksCluster) {
				*q.ingress.waitingStreams = true
			}
		}
	}
	return *q.ingress.waitingStreams
}

// lacksCluster reports whether the gateway has yet to reply to a cluster, or to its endpoints or its listener.
func (q ingressOrder) lacksCluster(name string) bool {
	clusters := &q.subscriptions[translate.CDS]
	switch cluster := clusters.held[name].resource; {
	case clusters.kept[name]:
		return false
	case cluster == nil || !clusters.repliedTo(name):
		return true
	case cluster.HasListener:
		return !q.subscriptions[translate.LDS].repliedTo(name)
	}
	endpoints := &q.subscriptions[translate.EDS]
	if endpoints.watched[name] == nil { // Envoy does not ask for the endpoints of a cluster that it has rejected
		return clusters.refused[name] == ""
	}
	return !endpoints.kept[name] && !endpoints.repliedTo(name)
}

// lacksTable reports whether the gateway has yet to reply to a route table. Any version will do.
func (q ingressOrder) lacksTable(name string) bool {
	tables := &q.subscriptions[translate.RDS]
	return !tables.kept[name] && !tables.repliedTo(name)
}

// mayLeadTo reports whether anything that the gateway holds may lead to a cluster, an internal listener or a table.
func (q ingressOrder) mayLeadTo(name string) bool {
	if q.routed == nil {
		q.routed = map[string]bool{}
		for _, k := range []translate.Kind{translate.LDS, translate.RDS, translate.ECDS} {
			s := &q.subscriptions[k]
			// What it has from an earlier stream is unknown until it has asked for it, and has replied.
			q.routed[ir.Wildcard] = q.routed[ir.Wildcard] || s.unanswered() || s.responseDue || k == translate.LDS && !s.asked
			for held, have := range s.held {
				if have.resource == nil {
					q.routed[ir.Wildcard] = q.routed[ir.Wildcard] || k != translate.LDS && have.inherited && !s.delayed[held].IsZero()
					continue
				}
				for _, target := range slices.Concat(have.resource.Clusters, have.resource.Tables) {
					q.routed[target] = true
				}
			}
		}
	}
	return q.routed[ir.Wildcard] || q.routed[name]
}
