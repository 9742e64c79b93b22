package ingresscheck

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/ingress/compile"
)

// ClusterExpiries are the certificates that expire soon in one cluster.
type ClusterExpiries struct {
	Region, Cluster string
	Certificates    []Expiring
}

// StoredExpiries returns what the [ExpiryWatch] of each cluster has found. It ignores an object that another region than
// the cluster's own has written.
func StoredExpiries(c *catalog.Catalog) (all []ClusterExpiries) {
	conditions := c.Conditions()
	regions := append(slices.DeleteFunc(conditions.Regions(), func(r string) bool { return r == conditions.Region }), conditions.Region)
	for _, region := range regions {
		c.Records(region, catalog.RecordCluster, func(r *catalog.Record) bool {
			o := c.Object(catalog.ObjectKey{Kind: expiringKind, Name: r.Cluster.Name})
			var spec expiringSpec
			if o != nil && !o.Deleted && o.Version.Region == region && json.Unmarshal(o.Spec, &spec) == nil {
				all = append(all, ClusterExpiries{region, r.Cluster.Name, spec.Certificates[:min(len(spec.Certificates), maxExpiring)]})
			}
			return true
		})
	}
	return all
}

// FederationSnapshot adds the certificates of all regions to a [Snapshot].
type FederationSnapshot struct {
	Snapshot
	Expiries func() []ClusterExpiries
}

// Examine implements [feature.Snapshot].
func (s FederationSnapshot) Examine(facts *feature.Facts) []feature.Problem {
	out := s.Snapshot.Examine(facts)
	for _, cluster := range s.Expiries() {
		for _, c := range cluster.Certificates {
			p := expiring(compile.Expiry{Secret: c.Name, At: c.At}, facts.Now)
			switch {
			case c.Envoy.IsValid():
				p.Subject = fmt.Sprintf("certificate %s of the Envoy at %s in region %s", c.Name, c.Envoy, cluster.Region)
				p.Affects = feature.OfGateway(c.Gateway)
				p.Action = "replace tls.crt and tls.key on that machine; Envoy then uses them without a restart"
			case cluster.Region == facts.Region: // the replicas of that cluster report their Secrets themselves
				continue
			default:
				p.Subject += " in cluster " + cluster.Cluster
				p.Affects = feature.OfCluster(cluster.Cluster)
			}
			out = append(out, p)
		}
	}
	return out
}
