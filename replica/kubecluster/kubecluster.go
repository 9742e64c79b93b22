// Package kubecluster connects a replica to its Kubernetes cluster. It reads exports, routes, policies
// and drills from the cluster, and writes imports, statuses and Events to it.
package kubecluster

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"
	"k8s.io/client-go/rest"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/kubenames"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/failover/rollout/rolloutrun"
	"github.com/federator/federator/federation/consensus"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/ingress/compile"
	"github.com/federator/federator/ingress/secretreport"
	"github.com/federator/federator/internal/host/files"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/kinds/egress/external"
	"github.com/federator/federator/kinds/egress/gateway"
	"github.com/federator/federator/kube"
	"github.com/federator/federator/kube/deadnodes"
	kubeexports "github.com/federator/federator/kube/exports"
	kubeimports "github.com/federator/federator/kube/imports"
	"github.com/federator/federator/kube/podsigner"
	"github.com/federator/federator/kube/podzones"
	"github.com/federator/federator/kube/withheld"
	"github.com/federator/federator/mesh/localcatalog"
	"github.com/federator/federator/mesh/localsource"
	"github.com/federator/federator/peering/membership"
	"github.com/federator/federator/replica/kubesync"
	"github.com/federator/federator/replica/objectsync"
	"github.com/federator/federator/source/setmerge"
)

// Cluster is the connection to the replica's Kubernetes cluster.
type Cluster struct {
	Config
	self    catalog.Replica
	access  *rest.Config
	API     *kube.Cluster
	Signer  *podsigner.Signer
	Exports *kubeexports.Source
	Writer  *kubeimports.Writer
	objects *objectsync.Syncer
	VIPs    *kubeimports.VIPs
	Pods    *podzones.Index
	// Withheld has the services for which DNS gave the cluster's pods no address.
	Withheld *withheld.Log
	// Local has all Services and pods of the cluster. It is nil unless sidecars or ingress are enabled.
	Local *localsource.Source
	// gateways and report are nil without ingress.
	gateways *kubesync.Syncer
	report   *secretreport.Client
	notices  chan kubeimports.Notice
	zones    atomic.Pointer[map[string]int]
	podsRead atomic.Bool // the Writer has the cluster's own pods
	// ownPermissions is Rights if Open created it, so that Run must run it. It is nil if the caller supplied Rights.
	ownPermissions     *kube.Rights
	previousFoundation string // what Foundation was before this start; "" if it was not known yet
}

// DefaultNamespace holds the Lease that elects the replica which writes to the cluster, unless Config.Namespace is set.
const DefaultNamespace = kubenames.DefaultNamespace

// zonesEvery is how often the nodes in each zone are counted. Changes of export statuses are batched for statusDelay.
const (
	zonesEvery  = 2 * time.Second
	statusDelay = 20 * time.Millisecond
)

// Config holds the dependencies of a [Cluster].
type Config struct {
	Access    kube.Access
	Namespace string       // the namespace of the writer's Lease; "" for the default
	Rights    *kube.Rights // tracks denied permissions; if it is set, the caller runs it
	Region    *consensus.Region
	Members   *membership.Members
	Rollouts  *rolloutrun.Runner
	Catalog   *catalog.Catalog
	Loaded    func() bool // reports whether the local region is in the catalog
	// PathsKnown reports whether the paths to other networks have been probed.
	PathsKnown func() bool
	// External gets the cluster's external services.
	External *external.Directory
	// Sidecars is true if they are enabled. The replica then also watches pods, egress policies and external services.
	Sidecars bool
	// Ingress gets the cluster's Gateways if it has a source for them. TLS connects to the ingress controller.
	Ingress *compile.Store
	TLS     identity.TLS
	// Resolvers are outside the cluster, but send the DNS queries of its pods.
	Resolvers []netip.Prefix
	// DeadNodes withdraws the exported pods of nodes that do not answer. It may be nil.
	DeadNodes *deadnodes.Watcher
	// FoundationFile records which federation the replica belongs to.
	FoundationFile string
	Log            *slog.Logger
	Metrics        prometheus.Registerer
}

// Open prepares the readers and writers for the local cluster. The API server does not have to be reachable.
func Open(c Config) (*Cluster, error) {
	c.Namespace = cmp.Or(c.Namespace, DefaultNamespace)
	k := &Cluster{Config: c, self: c.Members.Self, notices: make(chan kubeimports.Notice)}
	config, err := kube.Connect(c.Access, k.self.Build)
	if err != nil {
		return nil, err
	}
	if previousFoundation, err := os.ReadFile(c.FoundationFile); err == nil { // an unreadable file is treated as missing
		k.previousFoundation = string(previousFoundation)
	}
	log := c.Log.WithGroup("kube")
	if k.Rights == nil {
		k.Rights = kube.NewRights(log)
		k.ownPermissions = k.Rights
	}
	if config, err = k.Rights.Watch(config); err != nil {
		return nil, err
	}
	k.access = config
	if k.API, err = kube.New(config); err != nil {
		return nil, err
	}
	if err := k.API.Register(c.Metrics); err != nil {
		return nil, err
	}
	exports := kubeexports.Options{
		Cluster: k.API, Link: k.API, Name: k.self.Cluster, Published: k, AwaitBackends: true, Log: log, Metrics: c.Metrics,
		Builtin:   catalog.ServiceName{Namespace: c.Namespace, Name: gateway.Account}, // exported without a ServiceExport
		DeadNodes: c.DeadNodes,
	}
	if c.Sidecars {
		exports.Sidecars = localsource.Sidecars{}
	}
	if c.Sidecars || c.hasIngress() {
		local := localcatalog.Config{Region: k.self.Region, Cluster: k.self.Cluster, Federation: c.Catalog}
		if k.Local, err = localsource.New(k.API, local, c.Sidecars, log); err != nil {
			return nil, err
		}
	}
	k.Exports, err = kubeexports.New(exports)
	if err != nil {
		return nil, err
	}
	if k.VIPs, err = kubeimports.NewVIPs(k.API); err != nil {
		return nil, err
	}
	if k.Pods, err = podzones.New(k.API.CoreInformers); err != nil {
		return nil, err
	}
	namespaces := k.API.CoreInformers.Core().V1().Namespaces().Lister()
	k.Withheld = &withheld.Log{
		HasIP: func(name catalog.ServiceName) bool { return len(k.VIPs.Lookup(name)) > 0 },
		HasNamespace: func(name string) bool {
			_, err := namespaces.Get(name)
			return err == nil
		},
	}
	k.Writer, err = kubeimports.New(kubeimports.Config{
		Kube: k.API, Catalog: c.Catalog, Cluster: k.self.Cluster, Region: k.self.Region, Replica: k.self.Name,
		Namespace: c.Namespace, Federation: k.Foundation,
		Removed: func(region string) bool { return c.Members.Removed(region, 0) }, // epoch 0 matches any removal
		Zones:   k.countedZones,
		May:     c.Region.MayWrite,
		Settled: func() bool { // whether the inputs of the first imports are known
			return k.podsRead.Load() && k.countedZones() != nil && latenciesKnown(c.Catalog.Conditions(), c.Members.Others()) && c.PathsKnown()
		},
		DeadNodes: c.DeadNodes, Verdict: k.verdict, Notices: k.notices, Logger: log, Metrics: c.Metrics,
	})
	if err != nil {
		return nil, err
	}
	return k, k.openObjects()
}

// OpenSigner prepares the signer of the cluster's pod certificates, before [Cluster.Run]. The Lease holder gets the first try at
// signing.
func (k *Cluster) OpenSigner(ca podsigner.CA, trust *identity.Verifier, denied func(actor, origin, call, reason string)) (err error) {
	k.Signer, err = podsigner.New(podsigner.Config{Cluster: k.access, CA: ca, Trust: trust, Denied: denied, First: k.Writer.Leading, Log: k.Log, Metrics: k.Metrics})
	return err
}

// Foundation identifies the federation; see [consensus.Region.Foundation]. Until the region's state is
// loaded, it returns the value from the previous run, so that a replica can update its cluster's imports
// while its region has no leader.
func (k *Cluster) Foundation() string { return cmp.Or(k.Region.Foundation(), k.previousFoundation) }

// Run reads and writes the cluster until ctx ends.
func (k *Cluster) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	for _, loop := range []func(context.Context) error{k.watch, k.writeImports, k.notifyWriter, k.notify, k.runObjects, k.Signer.Run} {
		g.Go(func() error { return loop(ctx) })
	}
	if k.Local != nil {
		g.Go(func() error { return k.Local.Run(ctx) })
	}
	if k.gateways != nil {
		g.Go(func() error { return k.gateways.Run(ctx) })
		g.Go(func() error { return k.report.Run(ctx) })
	}
	return g.Wait()
}

// Directory returns what sidecars and Gateways know about the cluster. It is nil if neither is enabled. k may be nil.
func (k *Cluster) Directory() sidecar.Directory {
	if k == nil || k.Local == nil {
		return nil
	}
	return k.Local
}

// PodZone returns the zone of an address, and whether it belongs to a pod, node or resolver of the cluster. k may be nil.
func (k *Cluster) PodZone(address netip.Addr) (zone string, inside bool) {
	if k == nil {
		return "", false
	}
	if zone, inside = k.Pods.Zone(address); inside {
		return zone, true
	}
	return "", slices.ContainsFunc(k.Resolvers, func(p netip.Prefix) bool { return p.Contains(address.Unmap()) })
}

// PublishedOf returns the cluster's published export of a service. It returns nil if there is none, or if it
// came from another source.
func (k *Cluster) PublishedOf(name catalog.ServiceName) *catalog.EndpointSet {
	return setmerge.Part(k.Catalog.Set(k.self.Region, catalog.SetKey{Cluster: k.self.Cluster, Service: name}), kubeexports.Origin)
}

// verdict returns the status of a local ServiceExport: whether its Service can be exported, and what refuses
// the export. It returns nil if there is no such ServiceExport.
func (k *Cluster) verdict(name catalog.ServiceName) *kubeimports.Verdict {
	found, ok := k.Exports.Verdict(name)
	if !ok {
		return nil
	}
	v := &kubeimports.Verdict{Valid: found.Valid, Reason: found.Reason, Message: found.Message}
	if v.Valid {
		v.Refused = refusal(k.Catalog, k.self, name)
	}
	return v
}

// refusal returns why a valid local export is not accepted, or "" if it is accepted.
func refusal(c *catalog.Catalog, self catalog.Replica, name catalog.ServiceName) string {
	key := catalog.SetKey{Cluster: self.Cluster, Service: name}
	// Machines can share a service with an export. Any other source blocks the name, unless the export is merged into its set.
	if set := c.Set(self.Region, key); set != nil && set.Source != setmerge.Machine && setmerge.Part(set, kubeexports.Origin) == nil {
		return fmt.Sprintf("the %s source of cluster %s already has a service of this name; delete it there, and then this one is exported", set.Source, self.Cluster)
	}
	for _, r := range c.RefusalsOf(name) {
		if r.Region == self.Region && r.Cluster == self.Cluster {
			return fmt.Sprintf("no export rule of the federation allows cluster %s to export %s; it is named by %s", self.Cluster, name, strings.Join(r.Rules, ", "))
		}
	}
	return ""
}

// countedZones returns the last count of nodes in each zone, or nil before the first count.
func (k *Cluster) countedZones() map[string]int {
	z := k.zones.Load()
	if z == nil {
		k.countZones()
		z = k.zones.Load()
	}
	if z == nil {
		return nil
	}
	return *z
}

// latenciesKnown reports whether every other region has a measured latency or is known to be unreachable. Until then,
// all regions are treated as reachable and equally distant.
func latenciesKnown(cond *catalog.Conditions, others []string) bool {
	return cond.Isolated || !slices.ContainsFunc(others, func(region string) bool {
		_, measured := cond.RTT[region]
		return !measured && cond.Reach[region] < catalog.ControlPlaneLost // reachable, or still being probed
	})
}

// watch runs the informers and the tracker of denied permissions until ctx ends.
func (k *Cluster) watch(ctx context.Context) error {
	var reviews sync.WaitGroup
	reviews.Go(func() { k.ownPermissions.Run(ctx) })
	k.API.Run(ctx.Done())
	reviews.Wait()
	return nil
}

// writeImports writes the cluster's imports while this replica holds the Lease. It waits for the local
// region's state, without which the writer cannot tell whether the existing objects are newer than its own data.
func (k *Cluster) writeImports(ctx context.Context) error {
	for !k.Loaded() || k.Foundation() == "" {
		if !wait.For(ctx, 100*time.Millisecond) {
			return nil
		}
	}
	if id := k.Foundation(); id != k.previousFoundation {
		if err := files.Replace(k.FoundationFile, []byte(id), 0o600); err != nil {
			k.Log.Warn("after a restart without a leader this replica will not write imports", "error", err)
		}
	}
	err := k.Writer.Run(ctx)
	if ctx.Err() == nil {
		return err
	}
	return nil
}

// notifyWriter notifies the writer of changes that it cannot watch itself: export statuses and the cluster's zones.
func (k *Cluster) notifyWriter(ctx context.Context) error {
	zones := time.NewTicker(zonesEvery)
	defer zones.Stop()
	for {
		changed := k.Exports.Changed()
		for name := range k.Exports.Turned() { // the exports whose status has changed
			k.Writer.Look(name) // queues the service for reconciliation
		}
		for waiting := true; waiting; {
			select {
			case <-ctx.Done():
				return nil
			case <-changed:
				waiting = false
			case <-zones.C:
				k.countZones()
			}
		}
		if !wait.For(ctx, statusDelay) {
			return nil
		}
	}
}

func (k *Cluster) countZones() {
	counts := k.Exports.Zones()
	if counts == nil {
		return
	}
	if old := k.zones.Load(); old == nil || !maps.Equal(*old, counts) {
		k.zones.Store(&counts)
		k.Writer.LookAll()
	}
}
