package catalog

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/traffic"
)

// The kinds of access policies. Like [KindMTLS] they are accepted from every region: a region that
// ignored one would allow what the others deny.
const (
	// KindAccessPolicy is named NAMESPACE/NAME, and its spec is an [access.Policy].
	KindAccessPolicy ObjectKind = "accesspolicy"
	// KindClusterAccessPolicy is named CLUSTER/NAMESPACE/NAME, and its spec is a
	// [traffic.FromCluster] of [access.Stored].
	KindClusterAccessPolicy ObjectKind = "clusteraccesspolicy"
	// KindClusterMTLS is named CLUSTER/NAMESPACE/SERVICE, and its spec is a [traffic.FromCluster] of
	// [access.StoredMTLS].
	KindClusterMTLS ObjectKind = "clustermtls"
)

// accessStore keeps the decoded access policies between rebuilds of the [Conditions], so that each version is decoded once.
type accessStore struct {
	decoded map[ObjectKey]decodedAccess
	ignored map[ObjectKey]access.Status
}

type decodedAccess struct {
	version ObjectVersion
	*access.Object
}

func newAccessStore() accessStore {
	return accessStore{decoded: map[ObjectKey]decodedAccess{}, ignored: map[ObjectKey]access.Status{}}
}

// accessOrigin reads the key of an object, and returns false if it is not an access policy.
func accessOrigin(k ObjectKey) (o traffic.Origin, ok bool) {
	o.Kind, o.Name = access.AccessPolicy, k.Name
	switch k.Kind {
	case KindAccessPolicy:
	case KindClusterMTLS:
		o.Kind = access.MTLSPolicy
		fallthrough
	case KindClusterAccessPolicy:
		o.Cluster, o.Name, _ = strings.Cut(k.Name, "/")
		if o.Cluster == "" {
			return o, false
		}
	default:
		return o, false
	}
	o.Namespace, o.Name, ok = strings.Cut(o.Name, "/")
	return o, ok
}

// noteAccess brings the access policies of cond up to date, which must already have the defaults. It visits only the changed
// objects, unless the right to write them may have changed.
func (c *Catalog) noteAccess(d *dirty, cond *Conditions) {
	keys := slices.Collect(maps.Keys(d.objects))
	if d.affectsKinds() {
		keys = slices.AppendSeq(keys, maps.Keys(c.access.decoded))
	}
	for _, k := range keys {
		if origin, ok := accessOrigin(k); ok {
			cond.Access = cond.Access.With(origin, c.readAccess(k, origin))
		}
	}
	cond.Access = cond.Access.WithDefaults(cond.Defaults.Access())
}

// readAccess returns the current version of an access policy, or nil if it does not exist or is ignored.
func (c *Catalog) readAccess(k ObjectKey, origin traffic.Origin) *access.Object {
	delete(c.access.ignored, k)
	o := c.objects.find(k)
	if o == nil || o.Deleted {
		delete(c.access.decoded, k)
		return nil
	}
	if old, known := c.access.decoded[k]; !known || old.version != o.Version {
		c.access.decoded[k] = decodedAccess{o.Version, access.Decode(origin, o.Spec)}
	}
	if refusal := c.accessRefusal(origin, o.Version.Region); refusal != "" {
		c.access.ignored[k] = access.Status{Origin: origin, Acceptance: traffic.Condition{Reason: traffic.NotAllowed, Message: refusal}}
		return nil
	}
	return c.access.decoded[k].Object
}

// accessRefusal returns the reason why a cluster's object is ignored, or "". An AccessPolicy needs no export rule, because it only
// restricts the cluster's own servers.
func (c *Catalog) accessRefusal(o traffic.Origin, region string) string {
	if o.Cluster != "" && !c.records.mayWrite(region, o.Cluster) {
		return fmt.Sprintf("region %s wrote it, but does not own cluster %s", region, o.Cluster)
	}
	if o.Kind != access.MTLSPolicy {
		return ""
	}
	service := ServiceName{o.Namespace, o.Name}
	if rules := c.rules.refusing(c.rules.matching(service), region, o.Cluster); len(rules) > 0 {
		return fmt.Sprintf("the export rules (%s) do not allow cluster %s to export %s", strings.Join(rules, ", "), o.Cluster, service)
	}
	return ""
}

// AccessPort returns a port as access policies see it. Its protocol is undeclared unless all clusters agree on it.
// Otherwise one cluster could declare plain TCP, and so exempt the servers of other clusters from rules about HTTP.
func (s *Service) AccessPort(p Port) access.Port {
	port := access.Port{Number: p.Number, Protocol: access.ProtocolOf(p.Name, p.AppProtocol)}
	for _, b := range s.Backends {
		if own, has := b.Set.Exposes(p); has && access.ProtocolOf(own.Name, own.AppProtocol) != port.Protocol {
			port.Protocol = access.Undeclared
		}
	}
	return port
}

// Authorize applies a service's mTLS and access policies to a request, as the servers in cluster would. If cluster is "", the
// policies that were read from Kubernetes clusters are left out. r.Caller is ignored on a plaintext port.
func (c *Conditions) Authorize(s *Service, p Port, cluster string, r access.Request) access.Decision {
	policy := c.MTLS[s.Name.String()]
	if !policy.Covers(p) {
		r.Caller = ""
	} else if d, denied := access.DenyUnlisted(traffic.Name(s.Name), policy.Callers, r); denied {
		return d
	}
	scope := access.Scope{Service: traffic.Name(s.Name), Port: s.AccessPort(p), Region: cmp.Or(c.ClusterRegion[cluster], c.Region)}
	if cluster != "" {
		scope.Clusters = []string{cluster}
	}
	return c.Access.Decide(scope, r)
}

// PortUse says that the requests to a port of a service reach a port of some endpoints.
type PortUse struct {
	// Port is the port of the service, whose mTLS and access policies govern the endpoints.
	Port Port
	// Version is the service that receives the requests, on VersionPort: the service itself, or a backend of its routes.
	Version     *Service
	VersionPort Port
}

// PortUses lists where the requests to the service's TCP ports can go: to its own endpoints, and to
// every backend and mirror of its routes, including those without weight.
func (s *Service) PortUses() (uses []PortUse) {
	for _, p := range s.Ports {
		if p.Protocol != TCP {
			continue
		}
		uses = append(uses, PortUse{p, s, p})
		for _, b := range backendsOfPort(s.Traffic, p.Number) {
			version := s.Versions[b.Target()]
			if version == nil || b.Problem != "" {
				continue
			}
			for _, to := range version.Ports {
				if use := (PortUse{p, version, to}); to.Protocol == TCP && to.Number == b.Port && !slices.Contains(uses, use) {
					uses = append(uses, use)
				}
			}
		}
	}
	return uses
}

func backendsOfPort(config *traffic.Config, port uint16) (all []traffic.Backend) {
	if config == nil {
		return nil
	}
	addMirrors := func(f traffic.Filters) {
		for _, m := range f.Mirrors {
			all = append(all, m.Backend)
		}
	}
	for _, r := range config.Rules {
		if r.Port == port {
			all = append(all, r.Backends...)
			addMirrors(r.Filters)
			for _, b := range r.Backends {
				addMirrors(b.Filters)
			}
		}
	}
	for _, split := range config.Splits {
		if split.Port == port {
			all = append(all, split.Backends...)
		}
	}
	return all
}
