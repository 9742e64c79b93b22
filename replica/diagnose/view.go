package diagnose

import (
	"cmp"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/gossip"
	"github.com/federator/federator/federation/limits"
	"github.com/federator/federator/federation/publisher"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/replication"
	"github.com/federator/federator/signals/health"
)

// View is a snapshot of everything that one replica knows. Package operator fills it. Its methods do no I/O and read no clock.
type View struct {
	Now         time.Time
	Self        catalog.Replica
	Pods        Pods // zero outside Kubernetes
	TrustDomain string
	Zone        string // the DNS zone
	DNS         bool   // whether the replica serves DNS
	Started     time.Time
	WaitingFor  []string // why the replica is not ready; empty once it is

	About          state.About // the region's epoch and protocol
	CommonProtocol int         // the newest protocol that all replicas of the region understand
	Stats          state.Stats
	RaftErrors     []error
	Conflicts      map[catalog.ObjectKey][]state.Overwritten // versions that lost against a concurrent write
	Refused        []state.RefusedObject                     // other regions' writes that this region rejected
	Secrets        []state.Secret
	LockedSecrets  map[string]error // why a secret cannot be unsealed, by name
	CacheError     error            // from caching other regions' data on disk

	Conditions    *catalog.Conditions
	Services      []*catalog.Service
	Refusals      []catalog.Refusal // exports that export rules refuse, by service and cluster
	Objects       []*catalog.Object
	Regions       []*RegionView // by name
	Clusters      []ClusterView // by region and name
	Members       []MemberView  // by region and name
	KnownRegions  []string      // the regions that are members
	Imports       *Imports      // nil where there is no Kubernetes cluster
	MissingRights []MissingRight
	Usage         limits.Usage

	// Features has the state of each feature. A feature adds no field of its own.
	Features []feature.Snapshot

	RegionTrust    map[string]catalog.RegionTrust // of the regions whose state is known
	UnsignedCopies []catalog.Copy

	// Audit, Sources, Panics and Traffic are collected for check only.
	Audit   []state.AuditEntry
	Sources []publisher.SourceStatus
	Panics  []Panic
	Traffic map[health.Destination]health.Traffic

	// UnregisteredRegions are the regions that report to this authority region and are not in its registry.
	UnregisteredRegions []string
	Unreached           []Unreached
	XDS                 *pb.XDSServer // with its clients

	ProbeFault      error // why health checks cannot run; nil if they can
	ProbeFaultSince time.Time

	Trust                  identity.List
	OwnCA                  identity.KeyID // the CA that signed this replica's certificate; zero if unknown
	PublishedTrustSequence uint64         // sequence of the list that the authority region publishes
}

// RegionView is what this replica knows about one region.
type RegionView struct {
	Name        string
	Own         bool // whether it is this replica's region
	Authority   bool
	designated  bool            // whether it is the authority region, or is becoming that in a handover
	Record      *catalog.Region // nil if the registry does not list it
	Version     catalog.Version
	Reach       catalog.Reach
	Since       time.Time               // when Reach last changed
	Link        *replication.LinkStatus // the replication stream from the region; may be nil
	lastContact time.Time               // by heartbeat or stream; zero if never
	alive       int                     // replicas that answer heartbeats
	replicas    int
	skew        time.Duration // the largest clock skew of its replicas
	RTT         time.Duration
	Clusters    int
	services    int
	endpoints   int
	withheld    int // endpoints in maintenance, which are probed too
	answering   int // endpoints that pass this replica's probes, while the region is unreachable
}

// removed reports whether the region was removed, and has not joined again with a newer epoch.
func (r *RegionView) removed() bool {
	return r.Record != nil && r.Record.Removed && r.Version.Epoch <= r.Record.Epoch
}

// ClusterView is what this replica knows about one cluster.
type ClusterView struct {
	catalog.Cluster
	Region    string
	services  int
	endpoints int
	unhealthy int
	refused   int // services that export rules refuse
}

// MemberView is what this replica knows about one replica, which may be itself.
type MemberView struct {
	catalog.Replica
	gossip.Member
	Self     bool
	Liveness string // alive, suspect, dead or unknown
	Role     string // leader, voter, standby or unknown
}

// CountServices adds up services and endpoints by region and cluster.
func (v *View) CountServices() {
	regions := map[string]*RegionView{}
	for _, r := range v.Regions {
		regions[r.Name] = r
	}
	clusters := map[clusterName]*ClusterView{}
	for i := range v.Clusters {
		clusters[clusterName{v.Clusters[i].Region, v.Clusters[i].Name}] = &v.Clusters[i]
	}
	for _, r := range v.Refusals {
		if c := clusters[clusterName{r.Region, r.Cluster}]; c != nil {
			c.refused++
		}
	}
	for _, s := range v.Services {
		lastRegion := ""
		for i := range s.Backends {
			b := &s.Backends[i]
			r := regions[b.Region]
			c := clusters[clusterName{b.Region, b.Set.Cluster}]
			if r != nil && b.Region != lastRegion { // backends are ordered by region
				r.services++
				lastRegion = b.Region
			}
			if r != nil {
				r.withheld += len(b.Withheld)
			}
			for _, h := range b.Health {
				if r != nil {
					r.endpoints++
				}
				if c != nil && h == catalog.Unhealthy {
					c.unhealthy++
				}
			}
			if c != nil {
				c.services++
				c.endpoints += len(b.Health)
			}
		}
	}
}

func (v *View) region(name string) *RegionView {
	for _, r := range v.Regions {
		if r.Name == name {
			return r
		}
	}
	return nil
}

// Pods identifies the StatefulSet that the replica runs in.
type Pods struct{ Namespace, StatefulSet string }

func (p Pods) kubectl(args string) string { return "kubectl -n " + p.Namespace + " " + args }

// Facts returns the part of the view that features may read.
func (v *View) Facts() *feature.Facts {
	facts := &feature.Facts{
		Now:         v.Now,
		TrustDomain: v.TrustDomain,
		Region:      v.Self.Region,
		Cluster:     v.Self.Cluster,
		Replica:     v.Self.Name,
		About:       v.About,
		HasLeader:   v.Stats.Leader != "",
		Conditions:  v.Conditions,
		Services:    v.Services,
		Objects:     v.Objects,
		Members:     v.KnownRegions,
		XDSClients:  v.XDS.GetClients(),
	}
	for i := range v.Members {
		facts.Replicas = append(facts.Replicas, &v.Members[i].Replica)
	}
	for _, r := range v.Regions {
		if !r.removed() {
			facts.Regions = append(facts.Regions, cmp.Or(r.Record, &catalog.Region{Name: r.Name}))
		}
	}
	return facts
}
