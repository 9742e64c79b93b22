package traffic

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"

	"github.com/federator/federator/internal/lists"
)

// MaxRules limits the matches of all routes on one port of a service. Routes that would exceed it
// are rejected, the newest first.
const MaxRules = 1024

// Port is a TCP port of a service.
type Port struct {
	Number uint16
	Name   string
	// MTLS is true if the service's own policy requires mTLS on the port.
	MTLS bool
}

// Service is what [Merge] needs to know about a parent or a backend.
type Service struct {
	Ports []Port
	// Clusters are those that provide its endpoints.
	Clusters []string
	// Identified is true if any of them names the identities of its servers.
	Identified bool
}

func (s *Service) port(number uint16) (Port, bool) {
	return lists.Find(s.Ports, func(p Port) bool { return p.Number == number })
}

// Input is everything that the configuration of one service depends on.
type Input struct {
	Name Name
	// Service is nil if no cluster exports it.
	Service *Service
	// Local is set if the service is a Service of one cluster, which need not be exported.
	Local *Local
	// Objects are the routes with this parent, and the policies that target it or those routes.
	Objects []*Object
	// Defaults are the traffic and telemetry sections of the FederationPolicies that apply. They get no status.
	Defaults []*Object
	// Grants returns the ReferenceGrants of a namespace.
	Grants func(namespace string) []*Object
	// Backend returns the endpoints that can serve on behalf of the service, or nil.
	Backend func(Target) *Service
	// Rollout is the ID of the rollout that governs the service now, if any. Routes wait for its end.
	Rollout string
	// Owns reports whether a cluster belongs to a region.
	Owns func(region, cluster string) bool
	// Refuses returns the export rules that forbid a cluster to export a service.
	Refuses func(region, cluster string, service Name) []string
}

// Local describes a Service as the callers in its own cluster see it.
type Local struct {
	// Consumer is the namespace of the callers, if its routes and their policies are among the objects. On the
	// ports that they select, those routes replace the routes of the Service's namespace.
	Consumer string
	// Headless is true if the Service has no address to which a route could apply.
	Headless bool
}

// ofConsumer reports whether an object belongs to the callers' namespace, and not to that of the service.
func (m *merger) ofConsumer(o *Object) bool {
	return m.Local != nil && o.Namespace == m.Local.Consumer && o.Namespace != m.Name.Namespace
}

// Merge returns the configuration of a service, and the status of each reference to it. The
// configuration is nil if no object takes effect. The order of the objects does not matter.
//
// An operator's route holds in the whole federation. So does a cluster's route on a ServiceImport,
// if the cluster exports the parent and may export every backend. A cluster's route on a Service is
// local: its rules apply to that cluster's clients, and its catch-all rule divides that cluster's
// share of the traffic for all clients. On each port, these three replace each other in this order.
func Merge(in Input) (*Config, []Status) {
	m := merger{Input: in}
	m.Objects = slices.SortedFunc(slices.Values(in.Objects), byPrecedence)
	for _, o := range m.Objects {
		if o.Route != nil {
			m.attach(o)
		}
	}
	if in.Service != nil {
		for _, port := range in.Service.Ports {
			m.mergePort(port)
		}
	}
	for _, a := range m.attachments {
		m.statuses = append(m.statuses, a.finalStatus())
	}
	m.applyPolicies()
	m.config.separateObjective()
	m.applyTelemetry()
	m.judgeTargets()
	slices.SortFunc(m.statuses, Status.Compare)
	if len(m.config.Rules) == 0 && len(m.config.Policy.Sources) == 0 && m.config.Telemetry == nil && m.config.Objective == nil {
		return nil, m.statuses
	}
	config := m.config
	return &config, m.statuses
}

// Compare orders statuses by origin and reference.
func (s Status) Compare(t Status) int {
	return cmp.Or(s.Origin.Compare(t.Origin), cmp.Compare(s.Ref, t.Ref), s.Service.Compare(t.Service))
}

type merger struct {
	Input
	attachments []*attachment
	config      Config
	statuses    []Status
}

// byPrecedence puts operators' objects first, then older ones, and then orders by name.
func byPrecedence(a, b *Object) int {
	return cmp.Or(compareBool(a.Cluster != "", b.Cluster != ""), a.CreatedAt.Compare(b.CreatedAt), a.Origin.Compare(b.Origin))
}

// compareBool puts false first.
func compareBool(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}

// reach is where a route holds. A lower one replaces a higher one.
type reach int

const (
	byOperator reach = iota
	federationWide
	byConsumer
	clusterLocal
)

// attachment is one parent reference of a route.
type attachment struct {
	*Object
	parent Parent
	reach  reach
	status Status
	// inEffect is true if the route governs any port. lost says why it does not govern others.
	inEffect bool
	lost     []string
	// original is the identical route that stands for this one, or nil.
	original *attachment
}

// scope returns the cluster whose clients obey the route, or "" for all.
func (a *attachment) scope() string {
	if a.reach == clusterLocal || a.reach == byConsumer {
		return a.Cluster
	}
	return ""
}

func (a *attachment) selects(p Port) bool {
	return (a.parent.Port == 0 || a.parent.Port == p.Number) && (a.parent.PortName == "" || a.parent.PortName == p.Name)
}

func (a *attachment) finalStatus() Status {
	s := a.status
	if a.original != nil {
		s.Backends, s.Shadowed = a.original.status.Backends, slices.Clone(a.original.status.Shadowed)
	}
	switch {
	case s.Acceptance.Reason != Accepted:
	case a.inEffect:
		s.Shadowed = append(s.Shadowed, a.lost...)
	default:
		s.Acceptance = Condition{Conflicted, a.lost[0]}
	}
	return s
}

// attach judges each reference of a route to the service.
func (m *merger) attach(o *Object) {
	for i, parent := range o.Route.Parents {
		if parent.Service != m.Name || parent.Import && m.Local != nil {
			continue
		}
		a := &attachment{Object: o, parent: parent, status: Status{Origin: o.Origin, Ref: i, Service: m.Name, Backends: Condition{Reason: ResolvedRefs}}}
		switch {
		case o.Cluster == "":
		case parent.Import:
			a.reach = federationWide
		case m.ofConsumer(o):
			a.reach = byConsumer
		default:
			a.reach = clusterLocal
		}
		a.status.Acceptance = m.judgeRoute(a)
		m.attachments = append(m.attachments, a)
	}
}

// judge applies the conditions that routes and policies share.
func (m *merger) judge(o *Object, missing Reason) Condition {
	switch {
	case o.Invalid != "":
		return Condition{UnsupportedValue, o.Invalid}
	case o.Namespace != m.Name.Namespace && !m.ofConsumer(o):
		return Condition{UnsupportedValue, fmt.Sprintf("it must be in the namespace of service %s", m.Name)}
	case o.Cluster != "" && !m.Owns(o.Region, o.Cluster):
		return Condition{NotAllowed, fmt.Sprintf("region %s wrote it, but does not own cluster %s", o.Region, o.Cluster)}
	}
	if refusal := m.refusal(o, m.Name); refusal != "" {
		return Condition{NotAllowed, refusal}
	}
	switch {
	case m.Service == nil && m.Local != nil:
		return Condition{missing, fmt.Sprintf("there is no Service %s, or it is of type ExternalName", m.Name)}
	case m.Service == nil:
		return Condition{missing, fmt.Sprintf("no cluster exports service %s", m.Name)}
	case o.Cluster != "" && !slices.Contains(m.Service.Clusters, o.Cluster):
		return Condition{NotAllowed, fmt.Sprintf("cluster %s does not export service %s", o.Cluster, m.Name)}
	}
	return Condition{Reason: Accepted}
}

// refusal says why the object's cluster may not export a service, or returns "".
func (m *merger) refusal(o *Object, service Name) string {
	if o.Cluster == "" {
		return ""
	}
	if rules := m.Refuses(o.Region, o.Cluster, service); len(rules) > 0 {
		return fmt.Sprintf("export rule %s does not allow cluster %s to export service %s", rules[0], o.Cluster, service)
	}
	return ""
}

func (m *merger) judgeRoute(a *attachment) Condition {
	if c := m.judge(a.Object, NoMatchingParent); c.Reason != Accepted {
		return c
	}
	if m.Local != nil && m.Local.Headless {
		return Condition{NoMatchingParent, fmt.Sprintf("service %s is headless, so its callers choose a pod themselves; use a Service with a cluster IP", m.Name)}
	}
	if m.Rollout != "" {
		return Condition{Conflicted, fmt.Sprintf("rollout %s governs service %s; the route takes effect when the rollout has ended", m.Rollout, m.Name)}
	}
	if !slices.ContainsFunc(m.Service.Ports, a.selects) {
		message := fmt.Sprintf("service %s has no TCP port", m.Name)
		if a.parent.Port != 0 {
			message += fmt.Sprint(" ", a.parent.Port)
		}
		if a.parent.PortName != "" {
			message += " named " + a.parent.PortName
		}
		return Condition{NoMatchingParent, message}
	}
	if a.reach == federationWide {
		for _, backend := range a.BackendNames() {
			if refusal := m.refusal(a.Object, backend); refusal != "" {
				return Condition{NotAllowed, refusal + ", which the route uses as a backend"}
			}
		}
	}
	return Condition{Reason: Accepted}
}

// mergePort adds the rules and splits of one port.
func (m *merger) mergePort(port Port) {
	var candidates []*attachment
	for _, a := range m.attachments {
		if a.status.Acceptance.Reason == Accepted && a.selects(port) {
			candidates = append(candidates, a)
		}
	}
	// A GRPCRoute replaces the HTTPRoutes of its port (GEP-1294).
	slices.SortStableFunc(candidates, func(a, b *attachment) int {
		return cmp.Or(cmp.Compare(a.reach, b.reach), cmp.Compare(a.scope(), b.scope()), compareBool(a.Kind != GRPCRoute, b.Kind != GRPCRoute))
	})
	var group []*attachment // the accepted routes of one scope
	for _, a := range candidates {
		if first := candidates[0]; a.reach != first.reach {
			a.lost = append(a.lost, fmt.Sprintf("%s takes precedence on port %d", first.Origin, port.Number))
			continue
		}
		if len(group) > 0 && group[0].scope() != a.scope() {
			m.addRules(port, group)
			group = nil
		}
		group = admit(group, a, port)
	}
	m.addRules(port, group)
}

// admit adds a route to those that govern a port, unless it conflicts with them or repeats one.
func admit(group []*attachment, a *attachment, port Port) []*attachment {
	total := a.Route.countMatches()
	for _, other := range group {
		sameName := other.Kind == a.Kind && other.Name == a.Name
		switch {
		case sameName && reflect.DeepEqual(other.Route.Rules, a.Route.Rules):
			a.inEffect, a.original = true, other
			return group
		case sameName:
			a.lost = append(a.lost, fmt.Sprintf("%s is older and has different rules for port %d", other.Origin, port.Number))
			return group
		case other.Kind != a.Kind:
			a.lost = append(a.lost, fmt.Sprintf("%s takes precedence on port %d, because a GRPCRoute replaces HTTPRoutes", other.Origin, port.Number))
			return group
		}
		total += other.Route.countMatches()
	}
	if total > MaxRules {
		a.lost = append(a.lost, fmt.Sprintf("the routes on port %d would have more than %d matches", port.Number, MaxRules))
		return group
	}
	a.inEffect = true
	return append(group, a)
}

func (r *Route) countMatches() (n int) {
	for i := range r.Rules {
		n += max(1, len(r.Rules[i].Matches))
	}
	return n
}
