package external

import (
	"context"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/kinds/egress/gateway"
	"github.com/federator/federator/source/hostnames/lookup"
)

// Directory has the external services of every namespace. It is safe for concurrent use, and its results are never
// changed. A nil directory is empty.
type Directory struct {
	catalog *catalog.Catalog
	zone    string
	names   *lookup.Tracker
	wake    chan struct{}
	// faults fires when the next fault expires.
	faults *time.Timer

	mu sync.Mutex
	// read are the conditions at which the catalog's objects were read. They change with every object.
	read    *catalog.Conditions
	decoded map[*catalog.Object]*Object
	// applied and ofCluster are in order of precedence.
	applied, ofCluster []*Object
	namespaces         map[string]*namespace
	addresses          map[string]*recentAddresses
	changed            map[string]bool
	storedGateways     []*catalog.Object
	gateways           map[string]*gateway.Gateway
}

type namespace struct {
	objects  []*Object
	services []*Service
	statuses []Status
	// served is true once a sidecar has needed it.
	served bool
	// outdated is true if the gateways have changed since its objects were combined.
	outdated bool
}

// NewDirectory returns a directory that reads the applied objects from a catalog. zone is the federation's DNS zone.
func NewDirectory(c *catalog.Catalog, zone string, resolve lookup.Func, log *slog.Logger) *Directory {
	return &Directory{
		catalog: c,
		zone:    strings.TrimSuffix(zone, "."),
		names:   lookup.NewTracker(resolve, log),
		wake:    make(chan struct{}, 1),
		faults:  time.NewTimer(0),
		changed: map[string]bool{},
	}
}

// Run follows the catalog and the addresses of the hosts until ctx ends.
func (d *Directory) Run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { d.names.Run(ctx) })
	watch := d.catalog.Watch()
	defer watch.Close()
	var expiry <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-watch.Changed():
			watch.Take()
			d.mu.Lock()
			d.readCatalog()
			d.mu.Unlock()
		case <-d.names.Changed():
			expiry = d.readAddresses()
		case <-d.faults.C:
			d.mu.Lock()
			d.expireFaults()
			d.mu.Unlock()
		case <-expiry:
			expiry = d.readAddresses()
		}
	}
}

// SetClusterObjects replaces the objects of the Kubernetes cluster. They come oldest first, and an object that keeps
// its pointer counts as unchanged.
func (d *Directory) SetClusterObjects(objects []*Object) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.readCatalog()
	if !slices.Equal(d.ofCluster, objects) {
		d.ofCluster = objects
		d.combine()
	}
}

// Services returns those of a namespace.
func (d *Directory) Services(name string) []*Service {
	if d == nil {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.readCatalog() // a sidecar's first configuration must be complete
	n := d.namespaces[name]
	if n == nil {
		return nil
	}
	n.served = true
	return n.services
}

// Statuses returns those of all objects, by namespace.
func (d *Directory) Statuses() (all []Status) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.readCatalog()
	for _, name := range slices.Sorted(maps.Keys(d.namespaces)) {
		all = append(all, d.namespaces[name].statuses...)
	}
	return all
}

// Changed is readable when Take has something to return. Both have one reader.
func (d *Directory) Changed() <-chan struct{} {
	if d == nil {
		return nil
	}
	return d.wake
}

// Take returns the namespaces whose services have changed since its last call.
func (d *Directory) Take() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	defer clear(d.changed)
	return slices.Collect(maps.Keys(d.changed))
}

func (d *Directory) readCatalog() {
	cond := d.catalog.Conditions()
	if cond == d.read {
		return
	}
	d.read = cond
	var applied []*Object
	decoded := map[*catalog.Object]*Object{}
	storedAs := catalog.ObjectKind(Kind.StoredAs())
	for _, stored := range d.catalog.Objects(storedAs) {
		if stored.Deleted {
			continue
		}
		o := d.decoded[stored]
		if o == nil {
			o = decode(originOf(stored.Name), stored.Spec)
			o.written = time.Unix(0, stored.Version.HLC)
		}
		decoded[stored] = o
		applied = append(applied, o)
	}
	d.decoded = decoded
	if gatewaysChanged := d.readGateways(cond.ClusterRegion); gatewaysChanged || !slices.Equal(d.applied, applied) {
		d.applied = applied
		d.combine()
	}
}

// combine rebuilds the namespaces whose objects have changed.
func (d *Directory) combine() {
	next := map[string]*namespace{}
	for _, o := range slices.Concat(d.applied, d.ofCluster) {
		if next[o.Namespace] == nil {
			next[o.Namespace] = &namespace{}
		}
		next[o.Namespace].objects = append(next[o.Namespace].objects, o)
	}
	for name, n := range next {
		old := d.namespaces[name]
		if old != nil && !old.outdated && slices.Equal(old.objects, n.objects) {
			next[name] = old
			continue
		}
		n.services, n.statuses = Combine(n.objects, d.zone)
		attachGateways(n.services, n.statuses, d.gateways)
		d.note(name)
	}
	for name := range d.namespaces {
		if next[name] == nil {
			d.note(name)
		}
	}
	d.namespaces = next
	d.expireFaults()
	d.trackHosts()
	d.attachAddresses()
}

// attachAddresses replaces the services whose hosts have other addresses.
func (d *Directory) attachAddresses() {
	for name, n := range d.namespaces {
		for i, s := range n.services {
			resolved := d.addressesOf(s)
			if reflect.DeepEqual(resolved, s.Resolved) {
				continue
			}
			n.services = slices.Clone(n.services)
			n.services[i] = new(*s)
			n.services[i].Resolved = resolved
			d.note(name)
		}
	}
}

func (d *Directory) note(namespace string) {
	d.changed[namespace] = true
	wait.Wake(d.wake)
}

// Declared returns every object as it was written, whether it is accepted or not, in no order. Only the origin and
// the spec are set. Unlike [Directory.Services], it does not count as a sidecar's use of a namespace.
func (d *Directory) Declared() (all []Service) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.readCatalog()
	for _, n := range d.namespaces {
		for _, o := range n.objects {
			all = append(all, Service{Origin: o.Origin, Spec: o.spec})
		}
	}
	return all
}
