package replica

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/replica/settings"
)

// sharedSettings returns the fields that must agree between replicas. It leaves out those that this replica does not use.
// docs/reference/configuration.md lists them.
func (c Config) sharedSettings() []settings.Setting {
	var all []settings.Setting
	add := func(name string, value any, scope settings.Scope, effect string) {
		isZone := strings.HasSuffix(name, "zone")
		all = append(all, settings.Setting{Name: name, Value: fmt.Sprint(value), Scope: scope, Effect: effect, IsSevere: isZone})
	}
	const byReplica = "so a client's answer depends on which replica it asks"
	add("zone", c.Zone, settings.Federation, "a replica refuses every query for another zone than its own")
	add("dns.ttl", time.Duration(*c.DNS.TTL), settings.Region, "so the time that a client needs to fail over depends on which replica it asks")
	add("dns.trustedECS", prefixSet(c.DNS.TrustedECS), settings.Cluster, byReplica)
	add("dns.resolvers", prefixSet(c.DNS.Resolvers), settings.Cluster, byReplica)
	add("dns.clusterResolvers", prefixSet(c.DNS.ClusterResolvers), settings.Cluster, byReplica)
	add("defaultCheckNetworks", prefixSet(c.DefaultCheckNetworks), settings.Cluster, "so health checks change with the health owner")
	if c.PublicDNS.Zone != "" {
		add("publicDNS.zone", c.PublicDNS.Zone, settings.Federation, "a replica refuses every query for another public zone than its own")
	}
	if k := c.Kubernetes; k.Enabled {
		const byWriter = "so what the cluster gets depends on which replica serves it"
		add("kubernetes.namespace", k.Namespace, settings.Cluster, "so several replicas write to the cluster at once")
		add("kubernetes.mergeWithServicesFile", k.MergeWithServicesFile, settings.Cluster, "so endpoints change with the health owner")
		add("kubernetes.sidecars.enabled", k.Sidecars.Enabled, settings.Cluster, byWriter)
		add("kubernetes.ingress.enabled", k.Ingress.Enabled, settings.Cluster, byWriter)
	}
	return all
}

// prefixSet formats networks, whatever their order is.
func prefixSet(prefixes []netip.Prefix) string {
	var texts []string
	for _, p := range prefixes {
		texts = append(texts, p.Masked().String())
	}
	slices.Sort(texts)
	return strings.Join(slices.Compact(texts), ", ")
}
