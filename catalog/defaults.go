package catalog

import (
	"maps"
	"reflect"
	"slices"

	"github.com/federator/federator/catalog/policy/defaults"
	"github.com/federator/federator/catalog/policy/traffic"
)

// mtlsKinds are those from which the conditions get their mTLS policies and defaults.
var mtlsKinds = func() []ObjectKind {
	kinds := []ObjectKind{KindMTLS, KindClusterMTLS}
	for _, kind := range defaults.StoredKinds() {
		kinds = append(kinds, ObjectKind(kind))
	}
	return kinds
}()

// defaultsStore caches the decoded defaults, which are the policies for a whole namespace or for the federation.
type defaultsStore struct {
	decoded map[objectVersionKey]*defaults.Object
	set     *defaults.Set
	// written has the mTLS policies of the services, before [Catalog.applyStrictDefaults] adds to them.
	written map[string]*MTLS
}

// noteDefaults adds the defaults to the conditions. Any region may write them, but those of a cluster only if it owns that cluster.
func (c *Catalog) noteDefaults(cond *Conditions) {
	decoded := map[objectVersionKey]*defaults.Object{}
	for _, kind := range defaults.StoredKinds() {
		for _, o := range c.objects.ofKind(ObjectKind(kind)) {
			id := objectVersionKey{o.ObjectKey, o.Version}
			d := c.defaults.decoded[id]
			if d == nil && !o.Deleted {
				d = defaults.Decode(kind, o.Name, o.Spec)
			}
			if d != nil && (d.Cluster == "" || c.records.mayWrite(o.Version.Region, d.Cluster)) {
				decoded[id] = d
			}
		}
	}
	if !maps.Equal(decoded, c.defaults.decoded) {
		c.defaults.decoded = decoded
		c.defaults.set = defaults.NewSet(slices.Collect(maps.Values(decoded)))
	}
	cond.Defaults = c.defaults.set
}

// applyStrictDefaults turns a strict default into mTLS policies for the services that have servers without a sidecar. Such a server
// speaks either TLS or plaintext, and its clients cannot choose for each endpoint. So even if the default applies to one region, the
// port requires mTLS in all of them. Sidecars need no such policy, because they always use mTLS to each other.
func (c *Catalog) applyStrictDefaults(d *dirty) {
	names := maps.Keys(d.services)
	if d.mtls { // the policies were rebuilt, so every service must be checked again
		c.defaults.written = c.cond.MTLS
		names = maps.Keys(c.services.entries)
	}
	if !c.cond.Defaults.AnyStrict() {
		return
	}
	var next map[string]*MTLS // a copy of c.cond.MTLS, made at the first change because readers share the original
	for name := range names {
		key := name.String()
		policy := withStrictPorts(c.services.published(name), c.defaults.written[key], c.cond.Defaults)
		if reflect.DeepEqual(policy, c.cond.MTLS[key]) {
			continue
		}
		if next == nil {
			next = map[string]*MTLS{}
			maps.Copy(next, c.cond.MTLS)
		}
		next[key] = policy
		if policy == nil {
			delete(next, key)
		}
	}
	if next != nil {
		c.cond = new(*c.cond)
		c.cond.MTLS = next
		d.conditions = true
		d.mtls = true
	}
}

// withStrictPorts returns the written policy of a service, extended by the ports that a default makes strict. s and written may be nil.
func withStrictPorts(s *Service, written *MTLS, set *defaults.Set) *MTLS {
	if s == nil {
		return written
	}
	policy := &MTLS{}
	if written != nil {
		*policy = *written
	}
	var added []uint16
	for _, b := range s.Backends {
		if len(b.Set.Identities) == 0 {
			continue // only sidecars can serve mTLS without a declared identity, and they need no policy
		}
		onlySidecars := b.Set.HasSidecars() && !slices.ContainsFunc(b.Set.Endpoints, lacksSidecar)
		if onlySidecars {
			continue
		}
		for _, p := range b.Set.Ports {
			// A redirected port stays plaintext: its clients are sent to another port, which has mTLS.
			if p.Protocol != TCP || written.Covers(p) || policy.Redirect[p.Number] != 0 {
				continue
			}
			d := set.MTLS(defaults.Port{Region: b.Region, Cluster: b.Set.Cluster, Service: traffic.Name(s.Name), Number: p.Number})
			if !d.Strict {
				continue
			}
			added = append(added, p.Number)
			if written == nil {
				policy.Default = d.By // records which default caused the policy
			}
		}
	}
	if added == nil {
		return written
	}
	policy.Ports = sortedUnion(policy.Ports, added)
	return policy
}
