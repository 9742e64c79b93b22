package localcatalog

import (
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"sync"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/serverport"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/internal/wait"
)

// Config holds the dependencies of a [Catalog].
type Config struct {
	// Region and Cluster are the replica's own.
	Region, Cluster string
	// Federation supplies the conditions, the admins' policies and the federated services. See [Catalog.Run].
	Federation *catalog.Catalog
}

// Catalog is the local cluster. It is safe for concurrent use. The caller of a setter must not change the values
// afterwards. Changes take effect before the setter returns, but not before [Catalog.SetReady].
type Catalog struct {
	config Config
	wake   chan struct{}

	mu    sync.RWMutex
	ready bool

	services    map[catalog.ServiceName]*service
	byNamespace index[string, *service]
	byAddress   index[netip.Addr, *service]
	byEndpoint  index[netip.Addr, *service]
	bySelector  index[label, *service]
	byImport    index[catalog.ServiceName, *service]

	pods        map[sidecar.PodName]*pod
	podsAt      index[netip.Addr, *pod]
	podsByLabel index[label, *pod]

	objects  objectIndex
	policies policies
	egress   map[string]sidecar.Egress
	statuses map[catalog.ServiceName][]traffic.Status
	// spanning are the Services whose routes have a federated service as a backend.
	spanning set[catalog.ServiceName]
	routes   serverport.Routes[parentKey]
	remote   federated
	peers    *sidecar.Peers
	ranges   ranges

	stale   stale
	changes changes
}

var _ sidecar.Directory = (*Catalog)(nil)

// stale is what has to be rebuilt.
type stale struct {
	conditions bool
	// endpoints and traffic name Services, which need not exist.
	endpoints, traffic set[catalog.ServiceName]
	pods               set[*pod]
}

// changes is what the reader has not taken yet.
type changes struct {
	all       bool
	services  set[catalog.ServiceName]
	addresses set[netip.Addr]
	pods      set[sidecar.PodName]
	egress    set[string]
}

func newChanges(all bool) changes {
	return changes{all, set[catalog.ServiceName]{}, set[netip.Addr]{}, set[sidecar.PodName]{}, set[string]{}}
}

func (ch *changes) count() int {
	return len(ch.services) + len(ch.addresses) + len(ch.pods) + len(ch.egress)
}

// maxChanges is how many changes are listed before they are reported as "all". It bounds the memory while there
// is no reader.
const maxChanges = 1 << 16

// New returns an empty catalog.
func New(config Config) *Catalog {
	c := &Catalog{
		config:      config,
		wake:        make(chan struct{}, 1),
		services:    map[catalog.ServiceName]*service{},
		byNamespace: index[string, *service]{},
		byAddress:   index[netip.Addr, *service]{},
		byEndpoint:  index[netip.Addr, *service]{},
		bySelector:  index[label, *service]{},
		byImport:    index[catalog.ServiceName, *service]{},
		pods:        map[sidecar.PodName]*pod{},
		podsAt:      index[netip.Addr, *pod]{},
		podsByLabel: index[label, *pod]{},
		objects:     newObjectIndex(),
		policies:    policies{federated: &catalog.Conditions{Region: config.Region}, conditions: &catalog.Conditions{Region: config.Region}},
		statuses:    map[catalog.ServiceName][]traffic.Status{},
		spanning:    set[catalog.ServiceName]{},
		remote:      newFederated(),
		ranges:      newRanges(),
		stale:       stale{endpoints: set[catalog.ServiceName]{}, traffic: set[catalog.ServiceName]{}, pods: set[*pod]{}},
		changes:     newChanges(false),
	}
	c.peers = sidecar.NewPeers(c.notePeer)
	return c
}

// SetReady says that the source has described the whole cluster once.
func (c *Catalog) SetReady() {
	if c.Ready() {
		return
	}
	c.update(func() {
		c.follow(catalog.Changes{All: true})
		c.ready, c.changes.all = true, true
	})
}

// update makes a change, and rebuilds what it has marked as stale.
func (c *Catalog) update(change func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change()
	if !c.ready {
		c.changes = newChanges(false)
		return
	}
	// Each step may mark something for a later one.
	if c.stale.conditions {
		c.stale.conditions = false
		c.rebuildConditions()
	}
	for name := range c.stale.endpoints.take() {
		c.rebuildEndpoints(name)
	}
	spanned := len(c.spanning) > 0
	for name := range c.stale.traffic.take() {
		c.rebuildTraffic(name)
	}
	if spanned != (len(c.spanning) > 0) {
		c.rebuildConditions()
	}
	for p := range c.stale.pods.take() {
		c.rebuildPod(p)
	}
	if c.ranges.rebuild() || c.changes.all || c.changes.count() > maxChanges {
		c.changes = newChanges(true)
	}
	if c.changes.all || c.changes.count() > 0 {
		wait.Wake(c.wake)
	}
}

// SetObjects replaces the cluster's routes and policies.
func (c *Catalog) SetObjects(o Objects) {
	c.update(func() {
		c.replaceObjects(&c.objects.fromCluster, o.Traffic)
		c.setPolicies(o)
		for _, namespaces := range []map[string]sidecar.Egress{c.egress, o.Egress} {
			for namespace := range namespaces {
				if !reflect.DeepEqual(c.egress[namespace], o.Egress[namespace]) {
					c.changes.egress.add(namespace)
				}
			}
		}
		c.egress = o.Egress
	})
}

// Ready implements [sidecar.Directory].
func (c *Catalog) Ready() bool {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.ready
}

// Egress implements [sidecar.Directory].
func (c *Catalog) Egress(namespace string) sidecar.Egress {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.policies.egress.Apply(c.egress[namespace], c.config.Region, namespace)
}

// Changed implements [sidecar.Directory].
func (c *Catalog) Changed() <-chan struct{} { return c.wake }

// Take implements [sidecar.Directory].
func (c *Catalog) Take() sidecar.Changes {
	c.mu.Lock()
	taken := c.changes
	c.changes = newChanges(false)
	c.mu.Unlock()
	return sidecar.Changes{
		All:       taken.all,
		Services:  slices.Collect(maps.Keys(taken.services)),
		Addresses: slices.Collect(maps.Keys(taken.addresses)),
		Pods:      slices.Collect(maps.Keys(taken.pods)),
		Egress:    slices.Collect(maps.Keys(taken.egress)),
	}
}
