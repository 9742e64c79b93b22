package diagnose

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/publiczone"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/source/file"
)

var (
	codeEndpointLocal        = problem.Networks.Declare("endpoint-local", problem.Warning, "Endpoints have a loopback or link-local address")
	codeEndpointClaimedTwice = problem.Networks.Declare("endpoint-claimed-twice", problem.Warning,
		"Two clusters export the same endpoint", problem.See("../install/networks.md"))
	codeClientNetworkClaimedTwice = problem.Networks.Declare("client-network-claimed-twice", problem.Warning,
		"Two clusters list the same client network")
	codeSameServicesFile = problem.Networks.Declare("same-services-file", problem.Warning, "Two regions have the same endpoints")
)

// checkEndpointAddresses reports endpoints that other machines cannot reach, and endpoints or client
// prefixes that two clusters claim. Clusters in different networks may use the same addresses.
func (v *View) checkEndpointAddresses() []feature.Problem {
	plan := addressPlan{services: v.Services, clusters: v.Clusters}
	if v.Conditions != nil {
		plan.topology = v.Conditions.Topology
	}
	onOtherMachine := func(m MemberView) bool {
		a, err := netip.ParseAddrPort(m.PeerAddress)
		return err != nil || !a.Addr().IsLoopback()
	}
	var out []feature.Problem
	if slices.ContainsFunc(v.Members, onOtherMachine) { // local addresses are fine if all replicas share one machine, as in development
		out = plan.localEndpoints()
	}
	for _, o := range overlaps(plan.services, plan.topology) {
		out = append(out, o.problems()...)
	}
	if !slices.ContainsFunc(plan.clusters, func(c ClusterView) bool { return len(c.Prefixes) > 0 }) {
		return out
	}
	return slices.Concat(out, plan.sharedClientPrefixes(), plan.overlappingClusters())
}

// addressPlan has the addresses that the clusters use for their endpoints and their clients.
type addressPlan struct {
	services []*catalog.Service
	clusters []ClusterView
	topology *catalog.Topology
}

// clusterName identifies a cluster while two regions may claim its name.
type clusterName struct{ region, cluster string }

// inNetwork is an address or a prefix together with the network in which it is valid.
type inNetwork[T comparable] struct {
	network string
	value   T
}

// sharedClientPrefixes reports client networks that are in the services files of two clusters. Those of
// Kubernetes clusters are compared by [addressPlan.overlappingClusters].
func (plan addressPlan) sharedClientPrefixes() []feature.Problem {
	onlyFromFile := map[clusterName]bool{} // whether all exports of a cluster come from a services file
	for _, s := range plan.services {
		for _, b := range s.Backends {
			key := clusterName{b.Region, b.Set.Cluster}
			soFar, known := onlyFromFile[key]
			onlyFromFile[key] = b.Set.Source == file.SourceName && (soFar || !known)
		}
	}
	var out []feature.Problem
	firstListedBy := map[inNetwork[netip.Prefix]]string{}
	for _, c := range plan.clusters {
		if !onlyFromFile[clusterName{c.Region, c.Name}] {
			continue
		}
		name := c.Name + " of " + c.Region
		for _, p := range c.Prefixes {
			key := inNetwork[netip.Prefix]{plan.topology.NetworkOf(c.Region), p.Prefix}
			if firstListedBy[key] == "" {
				firstListedBy[key] = name
				continue
			}
			out = append(out, feature.Problem{Code: codeClientNetworkClaimedTwice, Subject: "clients in " + p.Prefix.String(),
				Affects:  feature.OfCluster(c.Name),
				Expected: "each client network is in the services file of only one cluster",
				Found:    "it is in the files of " + firstListedBy[key] + " and " + name + ", so the answers for these clients depend on which region they query",
				Action:   "keep the network in the file of the cluster where the clients run, and remove it from the other file"})
		}
	}
	return out
}

// localEndpoints reports endpoints with loopback or link-local addresses.
func (plan addressPlan) localEndpoints() (out []feature.Problem) {
	for _, s := range plan.services {
		for _, b := range s.Backends {
			var local []string
			for _, e := range b.Set.Endpoints {
				if e.Address.IsLoopback() || e.Address.IsLinkLocalUnicast() {
					local = append(local, e.Address.String())
				}
			}
			if len(local) > 0 {
				out = append(out, feature.Problem{Code: codeEndpointLocal, Subject: "service " + s.Name.String() + " in cluster " + b.Set.Cluster,
					Affects:  feature.OfService(s.Name),
					Expected: "addresses that clients on other machines can reach",
					Found:    strings.Join(brief.Most(local, maxListed), ", ") + ", which other machines cannot reach (loopback or link-local)",
					Action:   "use an address of the endpoint that clients can route to"})
			}
		}
	}
	return out
}

// socket is the address and port of an endpoint. The port is zero for a service without ports.
type socket struct {
	address  netip.Addr
	protocol catalog.Protocol
	port     uint16
}

func socketsOf(set *catalog.EndpointSet, e *catalog.Endpoint) []socket {
	if len(set.Ports) == 0 {
		return []socket{{address: e.Address}}
	}
	out := make([]socket, len(set.Ports))
	for i, p := range set.Ports {
		out[i] = socket{e.Address, p.Protocol, p.Number}
		if override := e.Ports[p.Name]; override != 0 {
			out[i].port = override
		}
	}
	return out
}

// kubeOrigin marks the sets that come from a Kubernetes cluster.
const kubeOrigin = "kube"

// exporter summarizes the endpoints that one cluster exports.
type exporter struct {
	region, cluster string
	source          string
	endpoints       int // of all services
}

// overlap describes the endpoints that the clusters a and b both export.
type overlap struct {
	a, b      *exporter
	endpoints int
	services  []commonService
}

type commonService struct {
	service   catalog.ServiceName
	addresses []string
}

// overlaps returns one overlap for each pair of clusters that export the same endpoints, sorted by region and cluster.
func overlaps(services []*catalog.Service, topology *catalog.Topology) []*overlap {
	exporters := map[clusterName]*exporter{}
	found := map[[2]clusterName]*overlap{}
	for _, s := range services {
		for _, b := range s.Backends {
			key := clusterName{b.Region, b.Set.Cluster}
			e := exporters[key]
			if e == nil {
				e = &exporter{region: b.Region, cluster: b.Set.Cluster, source: b.Set.Source}
				exporters[key] = e
			}
			e.endpoints += len(b.Set.Endpoints)
		}
		for pair, addresses := range sharedEndpoints(s, topology) {
			o := found[pair]
			if o == nil {
				o = &overlap{a: exporters[pair[0]], b: exporters[pair[1]]}
				found[pair] = o
			}
			o.endpoints += len(addresses)
			o.services = append(o.services, commonService{s.Name, addresses})
		}
	}
	byName := func(x, y *exporter) int { return strings.Compare(x.region+"/"+x.cluster, y.region+"/"+y.cluster) }
	return slices.SortedFunc(maps.Values(found), func(x, y *overlap) int {
		return cmp.Or(byName(x.a, y.a), byName(x.b, y.b))
	})
}

// sharedEndpoints returns the addresses of s that two clusters both export, by those clusters.
func sharedEndpoints(s *catalog.Service, topology *catalog.Topology) map[[2]clusterName][]string {
	if len(s.Backends) < 2 || publiczone.IsPublic(s) { // the gateways of several clusters may share a load balancer
		return nil
	}
	if haveSeparateRanges(s.Backends) {
		return nil
	}
	out := map[[2]clusterName][]string{}
	firstExporter := map[inNetwork[socket]]clusterName{}
	for _, b := range s.Backends {
		cluster := clusterName{b.Region, b.Set.Cluster}
		for i := range b.Set.Endpoints {
			e := &b.Set.Endpoints[i]
			otherCluster := cluster
			for _, sock := range socketsOf(b.Set, e) {
				at := inNetwork[socket]{topology.NetworkOf(b.Region), sock}
				if first, known := firstExporter[at]; !known {
					firstExporter[at] = cluster
				} else if first != cluster {
					otherCluster = first
				}
			}
			if otherCluster != cluster {
				pair := [2]clusterName{otherCluster, cluster}
				out[pair] = append(out[pair], e.Address.String())
			}
		}
	}
	return out
}

// haveSeparateRanges reports whether no backend has an address between the lowest and the highest of another. That is usual,
// because each cluster has networks of its own, and it spares the comparison of single endpoints.
func haveSeparateRanges(backends []catalog.Backend) bool {
	type addressRange struct{ low, high netip.Addr }
	earlier := make([]addressRange, 0, 16)
	for i := range backends {
		var r addressRange
		for j := range backends[i].Set.Endpoints {
			address := backends[i].Set.Endpoints[j].Address
			if j == 0 || address.Less(r.low) {
				r.low = address
			}
			if r.high.Less(address) {
				r.high = address
			}
		}
		for _, other := range earlier {
			if r.high.IsValid() && !r.high.Less(other.low) && !other.high.Less(r.low) {
				return false
			}
		}
		earlier = append(earlier, r)
	}
	return true
}

// sameServicesFile reports whether two regions seem to share a services file: one cluster has all endpoints of the other.
func (o *overlap) sameServicesFile() bool {
	return o.a.region != o.b.region && o.a.source == file.SourceName && o.b.source == file.SourceName &&
		o.endpoints == min(o.a.endpoints, o.b.endpoints)
}

func (o *overlap) problems() []feature.Problem {
	clusters := fmt.Sprintf("clusters %s of %s and %s of %s", o.a.cluster, o.a.region, o.b.cluster, o.b.region)
	if o.sameServicesFile() {
		return []feature.Problem{{Code: codeSameServicesFile, Subject: clusters,
			Affects:  feature.OfCluster(o.a.cluster, o.b.cluster),
			Expected: "a services file for each cluster, with its own endpoints",
			Found:    fmt.Sprintf("the same %d endpoints in both clusters, which probably use the same file; a failover between these regions would reach the same machines", o.endpoints),
			Action:   "remove the other region's endpoints from each file, and give each agent the file of its own cluster"}}
	}
	action := "export these endpoints only from the cluster in which they run"
	if o.a.source == kubeOrigin && o.b.source == kubeOrigin {
		action = "if they are pods, the clusters have the same pod network and clients may reach the wrong pod: give the clusters networks that do not overlap, or join one of their regions again with --network. Otherwise export the endpoints from only one cluster"
	}
	var out []feature.Problem
	for _, s := range o.services {
		out = append(out, feature.Problem{Code: codeEndpointClaimedTwice, Affects: feature.OfService(s.service),
			Expected: "each endpoint is exported by only one cluster",
			Found:    strings.Join(brief.Most(s.addresses, maxListed), ", ") + " in " + clusters + ": these endpoints are counted twice, and a failover between the clusters has no effect",
			Action:   action})
	}
	return out
}
