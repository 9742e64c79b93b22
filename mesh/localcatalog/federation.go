package localcatalog

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/dataplane/sidecar"
)

// federated holds what the catalog has read from the federation.
type federated struct {
	// headless has the endpoints of each headless service in the other clusters of this network.
	headless  map[catalog.ServiceName][]remotePod
	byAddress index[netip.Addr, remotePod]
	// exported has the identities that this cluster's exports name.
	exported map[catalog.ServiceName][]string
	// kept has the forms in which this cluster keeps the names of its Services.
	kept map[catalog.ServiceName]catalog.KeptName
	// decoded has the admins' policies and grants, as they were at revision.
	decoded  map[*catalog.Object]*traffic.Object
	revision catalog.ObjectRevision
}

// remotePod is an endpoint of a headless service. account is empty without a sidecar.
type remotePod struct {
	address netip.Addr
	service catalog.ServiceName
	account string
}

func newFederated() federated {
	return federated{
		headless:  map[catalog.ServiceName][]remotePod{},
		byAddress: index[netip.Addr, remotePod]{},
		exported:  map[catalog.ServiceName][]string{},
		kept:      map[catalog.ServiceName]catalog.KeptName{},
	}
}

// Run follows the federation until ctx ends.
func (c *Catalog) Run(ctx context.Context) {
	watch := c.config.Federation.Watch()
	defer watch.Close()
	expiry := time.NewTicker(expirePeersEvery)
	defer expiry.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-watch.Changed():
			c.update(func() { c.follow(watch.Take()) })
		case now := <-expiry.C:
			c.update(func() { c.peers.Expire(now) })
		}
	}
}

func (c *Catalog) follow(changed catalog.Changes) {
	if changed.All || changed.Conditions {
		before := c.policies.federated
		now := c.config.Federation.Conditions()
		c.policies.federated, c.stale.conditions = now, true
		c.ranges.setClientNetworks(now.Networks)
		c.readAdminObjects()
		changed.All = changed.All || !maps.Equal(before.NetworksOfRegions(), now.NetworksOfRegions())
	}
	if changed.All {
		changed.Services = c.federatedNames()
	}
	for _, name := range changed.Services {
		c.followService(name)
	}
	c.followPeers(changed)
}

// federatedNames returns the federated services, and those that the catalog may still remember.
func (c *Catalog) federatedNames() []catalog.ServiceName {
	names := set[catalog.ServiceName]{}
	for _, s := range c.config.Federation.Services() {
		names.add(s.Name)
	}
	for name := range c.remote.headless {
		names.add(name)
	}
	for name := range c.remote.exported {
		names.add(name)
	}
	for name := range c.remote.kept {
		names.add(name)
	}
	for name := range c.byImport {
		names.add(name)
	}
	for name := range c.objects.byBackend {
		names.add(catalog.ServiceName(name))
	}
	for parent := range c.routes.Parents() {
		names.add(parent.name)
	}
	return slices.Collect(maps.Keys(names))
}

// readAdminObjects reads the policies and grants that admins have written. Their routes choose among the endpoints
// of the federation, and so apply only to clusterset IPs.
func (c *Catalog) readAdminObjects() {
	applies := func(stored catalog.ObjectKind) bool {
		kind, ok := traffic.KindOf(string(stored))
		return ok && string(stored) == kind.StoredAs() && !kind.Is(traffic.CategoryRoute)
	}
	changes := c.config.Federation.ObjectsSince(c.remote.revision)
	c.remote.revision = changes.Revision
	if !changes.MayAffect(applies) {
		return
	}
	next := map[*catalog.Object]*traffic.Object{}
	for _, o := range c.config.Federation.Objects() {
		if o.Deleted || !applies(o.Kind) {
			continue
		}
		next[o] = c.remote.decoded[o]
		if next[o] == nil {
			written := time.Unix(0, o.Version.HLC).UTC()
			next[o] = traffic.Decode(traffic.Stored{Kind: string(o.Kind), Name: o.Name, Region: o.Version.Region, WrittenAt: written, Spec: o.Spec})
		}
	}
	c.remote.decoded = next
	c.replaceObjects(&c.objects.fromAdmins, slices.Collect(maps.Values(next)))
}

func (c *Catalog) followService(name catalog.ServiceName) {
	s := c.config.Federation.Service(name)
	for o := range c.objects.byBackend[traffic.Name(name)] {
		c.markSubjects(o)
	}
	for importing := range c.byImport[name] {
		c.stale.traffic.add(importing.Name)
	}
	c.followKeptName(name, s)
	c.setRoutes(parentKey{name, true}, s)
	c.setRemotePods(name, c.remotePodsOf(s))
	if identities := c.exportedIdentities(s); !slices.Equal(identities, c.remote.exported[name]) {
		c.remote.exported[name] = identities
		if identities == nil {
			delete(c.remote.exported, name)
		}
		c.stale.endpoints.add(name)
	}
}

func (c *Catalog) exportedIdentities(s *catalog.Service) []string {
	if s == nil {
		return nil
	}
	for _, b := range s.Backends {
		if b.Set.Cluster == c.config.Cluster && len(b.Set.Identities) > 0 {
			return b.Set.Identities
		}
	}
	return nil
}

// exportedAccounts returns those identities of an export that are written as NAMESPACE/ACCOUNT.
func (r *federated) exportedAccounts(name catalog.ServiceName) []string {
	return slices.DeleteFunc(slices.Clone(r.exported[name]), func(id string) bool { return strings.HasPrefix(id, "spiffe://") })
}

func (c *Catalog) remotePodsOf(s *catalog.Service) (pods []remotePod) {
	if s == nil || !s.Headless {
		return nil
	}
	// The conditions are read after the service, so that they know the networks of its regions.
	topology := c.config.Federation.Conditions().Topology
	for _, b := range s.Backends {
		if b.Set.Cluster == c.config.Cluster || topology.Remote(b.Region) {
			continue
		}
		for _, e := range b.Set.Endpoints {
			p := remotePod{e.Address, s.Name, e.Sidecar}
			if sidecar.OnMachine(&e) { // only the endpoint's ports have mTLS, and the peers know them
				p.account = ""
			}
			pods = append(pods, p)
		}
	}
	return pods
}

func (c *Catalog) setRemotePods(name catalog.ServiceName, next []remotePod) {
	old := c.remote.headless[name]
	if slices.Equal(old, next) {
		return
	}
	kept := set[remotePod]{}
	for _, p := range next {
		kept.add(p)
		c.linkRemotePod(p, true)
	}
	for _, p := range old {
		if !kept.has(p) {
			c.linkRemotePod(p, false)
		}
	}
	c.remote.headless[name] = next
	if next == nil {
		delete(c.remote.headless, name)
	}
}

func (c *Catalog) linkRemotePod(p remotePod, present bool) {
	if c.remote.byAddress[p.address].has(p) != present {
		c.remote.byAddress.link(p.address, p, present)
		c.ranges.count(p.address, false, present)
		c.changes.addresses.add(p.address)
	}
}

// destination answers for an address that is not in this cluster. Any namespace can list any address, but only
// the pod's own namespace can say that it has a sidecar.
func (r *federated) destination(at netip.AddrPort) (d sidecar.Destination) {
	for p := range r.byAddress[at.Addr()] {
		d.Kind = sidecar.Direct
		if p.account != "" && !servesSidecar(at.Port()) {
			d.Servers = append(d.Servers, p.service.Namespace+"/"+p.account)
		}
	}
	d.Servers = sortedOnce(d.Servers)
	return d
}
