package preview

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/serverport"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/signals/loadreport"
)

// target is a port that a call may have reached, with one of its servers. The others with or without a sidecar are like that one.
type target struct {
	serverport.Link
	server serverport.Endpoint
	// local is true for a Service of the replica's own cluster.
	local bool
}

// targetsOf returns the ports of a service that lead to a version in a cluster. An empty cluster stands for all.
func targetsOf(s *catalog.Service, version catalog.ServiceName, cluster string, local bool) (all []target) {
	for _, link := range serverport.Links(s) {
		if link.Version.Name != version {
			continue
		}
		for pool := range link.Pools() {
			if cluster != "" && cluster != pool.Set.Cluster {
				continue
			}
			seen := map[bool]bool{}
			for e := range pool.Endpoints() {
				if !seen[e.Sidecar] {
					seen[e.Sidecar] = true
					all = append(all, target{link, e, local})
				}
			}
		}
	}
	return all
}

// portKey identifies the port of a server.
type portKey struct {
	service catalog.ServiceName
	cluster string
	at      netip.AddrPort
}

// compiledPort is what a server enforces.
type compiledPort struct {
	serverport.Port
	mtls, plaintext access.Table
}

func (j *judge) portOf(s *state, e serverport.Endpoint) *compiledPort {
	key := portKey{e.Set.Service, e.Set.Cluster, e.At}
	if s.ports[key] != nil {
		return s.ports[key]
	}
	var port serverport.Port
	switch pod := j.podAt(e); {
	case pod != nil:
		port = pod.Server(e.At.Port(), s.local, s.TrustDomain, j.self.Cluster)
	case e.Sidecar:
		port = s.OfPool(e.Pool)
	default:
		port = s.At(e)[0]
	}
	s.ports[key] = compile(port)
	return s.ports[key]
}

func compile(port serverport.Port) *compiledPort {
	return &compiledPort{port, port.Policy().Table, port.PolicyFor(nil).Table}
}

// podAt returns the pod of an endpoint if that has a sidecar and is in the replica's own cluster, or nil.
func (j *judge) podAt(e serverport.Endpoint) *sidecar.Pod {
	if j.directory == nil || !e.Sidecar || e.Set.Cluster != j.self.Cluster {
		return nil
	}
	name := j.directory.Destination(e.At, e.Set.Service.Namespace).Pod
	return j.directory.Pod(name.Namespace, name.Name)
}

// verdict is what a server allows one caller.
type verdict struct {
	access.Grant
	// reason names the rules that deny some or all requests.
	reason string
}

// verdictOn returns that for a SPIFFE ID, or for a caller in plaintext if that is empty.
func (p *compiledPort) verdictOn(caller string) verdict {
	table := p.mtls
	if caller == "" {
		table = p.plaintext
	}
	switch {
	case caller == "" && p.Strict():
		return verdict{access.Grant{Denied: true}, fmt.Sprintf("the call is in plaintext, and %s requires mTLS", p.RequiredBy())}
	case caller != "" && !p.Strict() && !p.Sidecar:
		return verdict{access.Grant{Denied: true}, p.Decide(access.Request{Caller: caller}).Reason}
	}
	rules, _ := p.DenyingRules(caller)
	slices.Sort(rules)
	return verdict{table.ClassOf(caller).Grant, strings.Join(slices.Compact(rules), " or ")}
}

// policyOf returns the mTLS policy that the callers of a target follow, or nil.
func (s *state) policyOf(t target) *catalog.MTLS {
	if t.local {
		return s.local.MTLS[t.Parent.Name.String()]
	}
	return serverport.MTLSOf(s.Conditions, t.Parent)
}

// verdictOf returns what becomes of a call at a target.
func (j *judge) verdictOf(s *state, c loadreport.Call, t target) verdict {
	// An explicit Envoy differs from a sidecar and a gateway in that it calls a permissive sidecar in plaintext.
	explicit := c.Plaintext && !slices.ContainsFunc(t.server.Set.Endpoints, func(e catalog.Endpoint) bool { return e.Sidecar == "" })
	choosesMTLS := t.server.Sidecar && c.Kind != loadreport.GRPC && !explicit
	if choosesMTLS || s.policyOf(t).Covers(t.Port) {
		return j.portOf(s, t.server).verdictOn(c.Caller)
	}
	return j.portOf(s, t.server).verdictOn("")
}

// change is how a call fares worse at one target. The zero value means that it does not.
type change struct{ reason, condition string }

// changeAt compares the verdicts at a target. It returns false if the call cannot have reached the target's program.
func (j *judge) changeAt(c loadreport.Call, t target) (change, bool) {
	was := j.before.policyOf(t)
	if was != nil && was.Redirect[t.Port.Number] != 0 {
		return change{}, false
	}
	next := j.after.policyOf(t)
	switches := !t.server.Sidecar && was.Covers(t.Port) != next.Covers(t.Port)
	declared := len(t.server.Set.Identities) > 0
	if switches && !declared && next != nil {
		by := serverport.OriginOf(t.Parent.Name, next)
		return change{reason: fmt.Sprintf("%s requires mTLS, and these endpoints have neither a sidecar nor an identity", by)}, true
	}
	remote := t.server.Region != j.self.Region
	if !t.server.Sidecar && !declared && !remote && !j.before.Running().Enforces(t.server) {
		return change{}, true
	}
	before := j.verdictOf(j.before, c, t)
	after := j.verdictOf(j.after, c, t)
	worse := !after.Covers(&before.Grant)
	switch {
	case before.Denied:
		return change{}, false
	case worse && !t.server.Sidecar && !declared && remote:
		return change{after.reason, "if the server uses xDS"}, true
	case after.Denied:
		return change{reason: after.reason}, true
	case worse:
		return change{after.reason, "depending on the method and the path"}, true
	case switches:
		return change{"the servers have no sidecar, and switch between plaintext and TLS", "for a moment, or until they use xDS"}, true
	}
	return change{}, true
}

// judgeCall judges the calls that a client has reported. They name no port, so all ports of the service are examined.
func (j *judge) judgeCall(c loadreport.Call) {
	local := c.Kind == loadreport.Local
	service := j.before.catalog.Service(c.Service)
	name := c.Service.String()
	if local {
		if j.directory == nil || c.Cluster != "" && c.Cluster != j.self.Cluster {
			return // the replicas of that cluster judge it
		}
		service = j.directory.Service(c.Service, "")
		name += "(local)"
	}
	version := cmp.Or(c.Version, c.Service)
	if version != c.Service {
		name += " (version " + version.String() + ")"
	}
	problem := backendProblem(j.after.catalog.Service(c.Service), version)
	if !local && problem != "" && backendProblem(service, version) == "" {
		j.refuse(c, name, "its route could not use this backend: "+problem, "")
		return
	}
	var worst change
	var ports []string
	spared := false
	for _, t := range targetsOf(service, version, c.Cluster, local) {
		found, reached := j.changeAt(c, t)
		spared = spared || reached && (found.reason == "" || found.condition != "")
		if found.reason != "" && (worst.reason == "" || found.condition == "") {
			worst = found
		}
		if port := fmt.Sprint(t.Port.Number); found.reason != "" && !slices.Contains(ports, port) {
			ports = append(ports, port)
		}
	}
	if worst.reason == "" {
		return
	}
	if spared && worst.condition == "" {
		worst.condition = "at some of the servers' ports: " + strings.Join(ports, ", ")
	}
	j.refuse(c, name, worst.reason, worst.condition)
}

// backendProblem says why the routes of a service, which may be nil, cannot use a backend. It returns "" if they can.
func backendProblem(s *catalog.Service, version catalog.ServiceName) string {
	if s == nil || s.Traffic == nil {
		return ""
	}
	for _, rule := range s.Traffic.Rules {
		for _, b := range rule.Backends {
			if b.Service == traffic.Name(version) && b.Problem != "" {
				return b.Problem
			}
		}
	}
	return ""
}
