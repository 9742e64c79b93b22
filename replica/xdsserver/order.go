package xdsserver

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/mesh/eastwest/eastwestxds"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
	"github.com/federator/federator/xds/translate/grpc"
)

const (
	// ackTimeout is how long a change of routes waits for the client to acknowledge the
	// clusters that it needs.
	ackTimeout = ir.RemovalTimeout / 2
	// resumeTimeout is how long the listeners of a gRPC client that reconnects wait for the
	// request that names its clusters.
	resumeTimeout = time.Second
)

// sequencer orders the updates of one stream, so that the client never routes a call to a
// cluster that it does not have (make before break):
//
//  1. New and changed clusters and endpoints are sent at once. Only endpoints of a version with
//     a new identity wait, until the client has replied to the cluster that accepts it. Those
//     of another split wait for new routes that leave their cluster.
//  2. A listener or route configuration is sent when the client has replied to all clusters
//     that it names, and to their endpoints. gRPC subscribes only to clusters that a route
//     names, so it first gets its current routes with a standby route to each new cluster.
//  3. A cluster and its endpoints are removed when the client has replied to the listeners and
//     route configurations that no longer name it. gRPC has to unsubscribe from it too.
//  4. A sidecar gets the cluster of an address last, because its waiting connections use it at once.
//  5. An ingress gateway also gets its route tables in order; see ingressorder.go and ingresscredentials.go.
//
// A rejection counts as a reply, and every wait has a deadline. A client can therefore delay a
// change for itself, but cannot prevent it.
//
// A resource takes part by listing its clusters in [translate.Resource.Clusters]. A sequencer lives for
// one round of responses; the deadlines are kept in the subscriptions.
type sequencer struct {
	*client
	now time.Time

	// These are computed on first use.
	routed  map[string]bool   // the base names of the clusters that the client's routes name
	aliases map[string]string // a cluster that the client watches, by its base name
}

// stage returns the version of a resource that the client should hold now, given the latest
// version. For both, nil means that the resource does not exist.
func (q *sequencer) stage(k translate.Kind, name string, latest *translate.Resource) *translate.Resource {
	s := &q.subscriptions[k]
	ir.Put(s.kept, name, q.keepsOwnCopy(k, name, latest))
	if s.kept[name] {
		delete(s.delayed, name)
		return keepInherited
	}
	next := q.role.stage(q, k, name, latest)
	deadline, waiting := s.delayed[name]
	switch {
	case next.interim == next.final || waiting && !q.now.Before(deadline):
		delete(s.delayed, name)
		return next.final
	case !waiting: // later changes do not extend the deadline
		s.delayed[name] = q.now.Add(next.timeout)
	}
	return next.interim
}

// staged says that a client should hold interim for now, and final after the timeout at the latest.
type staged struct {
	interim, final *translate.Resource
	timeout        time.Duration
}

// makeBeforeBreak applies steps 1 to 3.
//
// The client must never hold a route without its cluster, nor endpoints that its cluster or its routes do not expect. xDS
// sends each kind of resource separately, so each case holds one back. In their order, the cases prevent these failures:
//
//   - The endpoints of a new split arrive before the routes that leave the cluster, and requests reach the wrong version.
//   - A client that has reconnected loses a cluster that its old routes still name. This stream has never seen those
//     resources, so it holds them by sending nothing.
//   - Endpoints with a new identity arrive before the cluster that accepts it, and their handshakes fail.
//   - A cluster, its endpoints or the internal listener behind it are removed while a route still leads there.
//
// All other resources are listeners and routes. They are removed at once, and changed when their clusters are usable.
func (q *sequencer) makeBeforeBreak(k translate.Kind, name string, latest *translate.Resource) staged {
	s := &q.subscriptions[k]
	switch held := s.held[name].resource; {
	case k == translate.EDS && q.awaitsOtherRoutes(held, latest):
		return staged{held, latest, ackTimeout}
	case held == nil && s.held[name].inherited && q.needsInherited(k, name, latest):
		if k == translate.RDS {
			return staged{keepInherited, latest, ackTimeout}
		}
		return staged{keepInherited, latest, ir.RemovalTimeout}
	case k == translate.EDS && q.awaitsIdentities(held, latest):
		return staged{held, latest, ackTimeout}
	case k == translate.CDS || k == translate.EDS || k == translate.LDS && latest == nil && (envoy.IsObserved(name) || ir.IsExternal(name)):
		return staged{q.beforeRemoval(held, latest), latest, ir.RemovalTimeout}
	case latest == nil:
		return staged{}
	}
	latest = q.revocations.apply(latest)
	return staged{q.beforeRouting(s, latest), latest, ackTimeout}
}

// needsInherited applies steps 2 and 3 to the clusters of rules, for a client whose routes changed
// while it was disconnected. This stream does not know what the client has, and can only send nothing.
func (q *sequencer) needsInherited(k translate.Kind, name string, latest *translate.Resource) bool {
	switch routes := &q.subscriptions[translate.RDS]; {
	case k == translate.RDS && latest != nil:
		return slices.ContainsFunc(latest.Clusters, func(cluster string) bool { return ir.IsRuleCluster(cluster) && !q.usable(cluster) })
	case k == translate.CDS && latest == nil:
		return ir.IsRuleCluster(name) && (routes.held[envoy.HTTPName].resource == nil || routes.unanswered())
	}
	return k == translate.EDS && latest != nil && latest.Obsolete && ir.IsRuleCluster(name)
}

// awaitsIdentities reports whether new endpoints may have an identity that the client would still
// refuse.
func (q *sequencer) awaitsIdentities(held, latest *translate.Resource) bool {
	if held == nil || latest == nil || !latest.HasVersions || held.Servers == nil || acceptsAll(held, latest.Servers) {
		return false
	}
	clusters := &q.subscriptions[translate.CDS]
	lags := func(name string) bool {
		have := clusters.held[name].resource
		return have != nil && !(acceptsAll(have, latest.Servers) && clusters.repliedTo(name))
	}
	if q.traits.Wildcards {
		return lags(latest.Name)
	}
	for name := range clusters.held {
		if ir.BaseName(name) == latest.Name && lags(name) {
			return true
		}
	}
	return false
}

// awaitsOtherRoutes reports whether a cluster gets other versions while the client's routes are leaving it. The old
// routes would otherwise send requests to versions that are not meant for them.
func (q *sequencer) awaitsOtherRoutes(held, latest *translate.Resource) bool {
	if held == nil || latest == nil || latest.Obsolete || held.Split == latest.Split {
		return false
	}
	leadsThere := func(r *translate.Resource) bool {
		return r != nil && slices.ContainsFunc(r.Clusters, func(name string) bool { return ir.BaseName(name) == latest.Name })
	}
	stays := false
	for _, k := range []translate.Kind{translate.LDS, translate.RDS} {
		routes := &q.subscriptions[k]
		for name, next := range routes.current() {
			if leadsThere(routes.held[name].resource) && !leadsThere(next) {
				return true
			}
			stays = stays || leadsThere(next)
		}
	}
	_, waiting := q.subscriptions[translate.EDS].delayed[latest.Name]
	return waiting && !stays && (q.subscriptions[translate.LDS].unanswered() || q.subscriptions[translate.RDS].unanswered())
}

func acceptsAll(r *translate.Resource, servers []string) bool {
	return !slices.ContainsFunc(servers, func(id string) bool { return !slices.Contains(r.Servers, id) })
}

// beforeRemoval keeps a cluster or its endpoints while the client may still route calls to it.
func (q *sequencer) beforeRemoval(held, latest *translate.Resource) *translate.Resource {
	if held == nil || held.Obsolete || latest != nil && !latest.Obsolete {
		return latest
	}
	// gRPC acknowledges routes before it applies them, and unsubscribes from a cluster when its
	// last call has left. If its listener was deleted instead, its calls have to fail now.
	if listeners := &q.subscriptions[translate.LDS]; !q.traits.Wildcards && len(listeners.held) > 0 && len(listeners.held) == len(listeners.watched) {
		return held
	}
	if q.subscriptions[translate.LDS].unanswered() || q.subscriptions[translate.RDS].unanswered() || q.routesTo(held.Name) {
		return held
	}
	return latest
}

func (q *sequencer) routesTo(cluster string) bool {
	if q.routed == nil {
		q.routed = map[string]bool{}
		for _, k := range []translate.Kind{translate.CDS, translate.LDS, translate.RDS} {
			for _, have := range q.subscriptions[k].held {
				if have.resource == nil {
					continue
				}
				for _, name := range have.resource.Clusters {
					q.routed[ir.BaseName(name)] = true
				}
			}
		}
	}
	return q.routed[ir.BaseName(cluster)]
}

// beforeRouting keeps the client on its current routes until it can use the latest ones.
func (q *sequencer) beforeRouting(s *subscription, latest *translate.Resource) *translate.Resource {
	current := s.held[latest.Name].resource
	if current == nil && !q.traits.Wildcards {
		current = q.presumedRoutes(latest)
	}
	if current == nil || current.Version == latest.Version || len(latest.Clusters) == 0 {
		return latest
	}
	if !q.traits.Wildcards && slices.ContainsFunc(latest.Clusters, func(name string) bool { return !current.Names(name) }) {
		return s.watched[latest.Name].withStandbyRoutes(current, latest)
	}
	if slices.ContainsFunc(latest.Clusters, func(name string) bool { return !q.usable(name) }) {
		return current
	}
	return latest
}

// standbyListener leads gRPC clients from one version of a listener to another.
type standbyListener struct {
	from, to string
	resource *translate.Resource
}

// withStandbyRoutes returns the current listener with a standby route to each new cluster of the latest one. Most
// clients have the same current version, and share the result.
func (e *entry) withStandbyRoutes(current, latest *translate.Resource) *translate.Resource {
	last := e.standby.Load()
	if last == nil || last.from != current.Version || last.to != latest.Version {
		missing := slices.DeleteFunc(slices.Clone(latest.Clusters), current.Names)
		last = &standbyListener{from: current.Version, to: latest.Version, resource: grpc.WithStandbyRoutes(current, missing)}
		e.standby.Store(last)
	}
	return last.resource
}

// usable reports whether the client has replied to a cluster and to its endpoints. It does not
// ask for the endpoints of a cluster that it rejected.
func (q *sequencer) usable(cluster string) bool {
	clusters := &q.subscriptions[translate.CDS]
	endpoints := &q.subscriptions[translate.EDS]
	if clusters.kept[cluster] {
		return true
	}
	if eastwestxds.IsTunnelCluster(cluster) { // there is none for an unknown region
		return clusters.repliedTo(cluster) || cluster == eastwestxds.TunnelClusterPrefix
	}
	if ir.IsExternal(cluster) { // it has no endpoints to wait for
		return clusters.repliedTo(cluster) && q.hasListenerOf(clusters.held[cluster].resource)
	}
	if envoy.IsObserved(cluster) { // its listener starts when it has its routes
		return clusters.repliedTo(cluster) && q.subscriptions[translate.RDS].repliedTo(cluster)
	}
	return clusters.repliedTo(cluster) && (clusters.refused[cluster] != "" || endpoints.repliedTo(ir.BaseName(cluster)))
}

// hasListenerOf reports whether the client has replied to the listener and the routes to which a cluster leads, if any.
func (q *sequencer) hasListenerOf(cluster *translate.Resource) bool {
	return cluster == nil || (!cluster.HasListener || q.subscriptions[translate.LDS].repliedTo(cluster.Name)) &&
		(!cluster.HasRoutes || q.subscriptions[translate.RDS].repliedTo(cluster.Name))
}

// presumedRoutes reconstructs the routes that a gRPC client has from an earlier stream. If it
// watches a cluster under a previous name, its calls still go there.
func (q *sequencer) presumedRoutes(latest *translate.Resource) *translate.Resource {
	watched := q.subscriptions[translate.CDS].watched
	if q.aliases == nil {
		q.aliases = map[string]string{}
		for name := range watched {
			q.aliases[ir.BaseName(name)] = max(name, q.aliases[ir.BaseName(name)])
		}
	}
	previous := map[string]string{}
	for _, name := range latest.Clusters {
		if alias := q.aliases[ir.BaseName(name)]; alias != "" && watched[name] == nil {
			previous[name] = alias
		}
	}
	if len(previous) == 0 {
		return latest
	}
	return grpc.WithClusterNames(latest, previous)
}

// resume takes over what the first listener request of a stream says about an earlier stream.
func (c *client) resume(r request) {
	listeners := len(r.names)
	if c.traits.Wildcards {
		listeners = c.traits.Ports
	}
	c.revocations.restore(append(slices.Collect(maps.Values(r.versions)), r.version), listeners)
	isTarget := func(name string) bool { return !strings.HasPrefix(name, ir.ServerPrefix) }
	if !c.traits.Wildcards && r.version != "" && slices.ContainsFunc(r.names, isTarget) {
		c.resumeDeadline = time.Now().Add(resumeTimeout)
	}
}

// kinds returns the kinds of resources to send in this round, in order.
func (q *sequencer) kinds() []translate.Kind {
	if q.subscriptions[translate.CDS].asked || !q.now.Before(q.resumeDeadline) {
		q.resumeDeadline = time.Time{}
	}
	switch {
	case q.traits.Wildcards:
		return []translate.Kind{translate.CDS, translate.EDS, translate.LDS, translate.RDS}
	case !q.resumeDeadline.IsZero():
		return []translate.Kind{translate.CDS, translate.EDS, translate.RDS}
	}
	// A gRPC server stops updating the routes of the connections that a new listener drains.
	return []translate.Kind{translate.CDS, translate.EDS, translate.RDS, translate.LDS}
}

// wakeAtDeadline starts another round when the first wait times out.
func (q *sequencer) wakeAtDeadline() {
	first := q.role.deadline()
	for k := range translate.Kinds {
		for _, deadline := range q.subscriptions[k].delayed {
			first = wait.Earliest(first, deadline)
		}
	}
	q.stopTimer()
	if !first.IsZero() {
		q.timer = time.AfterFunc(first.Sub(q.now), q.inbox.wake)
	}
}

func (c *client) stopTimer() {
	if c.timer != nil {
		c.timer.Stop()
		c.timer = nil
	}
}
