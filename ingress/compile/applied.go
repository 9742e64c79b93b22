package compile

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gateway "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/kindindex"
	"github.com/federator/federator/catalog/policy/gatewayapi"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress/edgepolicy"
	"github.com/federator/federator/internal/lists"
)

// Follower gives a [Store] what the catalog has: the objects that operators apply for Gateways, and the ports of
// federated services.
type Follower struct {
	Store   *Store
	catalog *catalog.Catalog

	mu sync.Mutex
	// seen has the objects that the store has received, as they were at revision.
	seen     map[catalog.ObjectKey]*catalog.Object
	revision catalog.ObjectRevision
	// watch is nil until [Follower.Run] starts.
	watch *catalog.Watch
}

// NewFollower returns a follower with a new store. cluster is that of [Config].
func NewFollower(c *catalog.Catalog, cluster string) *Follower {
	imports := func(name traffic.Name) *Service { return describe(c.Service(catalog.ServiceName(name))) }
	return &Follower{Store: New(Config{Cluster: cluster, Imports: imports}), catalog: c, seen: map[catalog.ObjectKey]*catalog.Object{}}
}

func describe(s *catalog.Service) *Service {
	if s == nil {
		return nil
	}
	out := &Service{}
	for _, p := range s.Ports {
		if p.Protocol == catalog.TCP {
			out.Ports = append(out.Ports, traffic.Port{Number: p.Number, Name: p.Name})
			out.Declare(p.Number, p.Name, p.AppProtocol)
		}
	}
	return out
}

// Run follows the catalog until ctx ends. Call it once the catalog has the local region, because the store then
// becomes ready.
func (f *Follower) Run(ctx context.Context) {
	watch := f.catalog.Watch()
	defer watch.Close()
	f.mu.Lock()
	f.watch = watch
	f.mu.Unlock()
	f.Sync()
	f.Store.Operator().SetReady()
	for {
		select {
		case <-ctx.Done():
			return
		case <-watch.Changed():
			f.mu.Lock()
			if changed := f.refreshImports(); changed.All || changed.Conditions {
				f.refreshObjects()
			}
			f.mu.Unlock()
		}
	}
}

// refreshImports gives the store the services that have changed, and returns all changes. The caller holds the mutex.
func (f *Follower) refreshImports() catalog.Changes {
	changed := f.watch.Take()
	if changed.All {
		f.Store.RefreshAllImports()
	} else if len(changed.Services) > 0 {
		names := lists.Map(changed.Services, func(name catalog.ServiceName) traffic.Name { return traffic.Name(name) })
		f.Store.RefreshImports(names...)
	}
	return changed
}

// Sync gives the store what has changed, without waiting for [Follower.Run] to do so.
func (f *Follower) Sync() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.watch != nil {
		f.refreshImports()
	}
	f.refreshObjects()
}

func (f *Follower) refreshObjects() {
	changes := f.catalog.ObjectsSince(f.revision)
	f.revision = changes.Revision
	f.Store.Operator().Apply(f.batchOf(changes))
}

// batchOf returns what the store lacks of some changes.
func (f *Follower) batchOf(changes catalog.ObjectChanges) (batch Batch) {
	if changes.All {
		changes.Keys = slices.Collect(maps.Keys(f.seen))
	}
	exists := map[catalog.ObjectKey]bool{}
	for _, o := range changes.Winners {
		if _, isRead := KindOf(o.Kind); !isRead {
			continue
		}
		exists[o.ObjectKey] = true
		if f.seen[o.ObjectKey] != o {
			f.seen[o.ObjectKey] = o
			add(&batch, o.ObjectKey, o)
		}
	}
	for _, key := range changes.Keys {
		if f.seen[key] != nil && !exists[key] {
			delete(f.seen, key)
			add(&batch, key, nil)
		}
	}
	return batch
}

// KindOf returns the kind of an operator's replicated object, or false if no Gateway reads it.
func KindOf(storedAs catalog.ObjectKind) (traffic.Kind, bool) {
	entry := kindindex.Stored[string(storedAs)]
	return entry.Kind, entry.Ingress
}

// add puts the change of one replicated object into a batch. o is nil if it is gone.
func add(batch *Batch, stored catalog.ObjectKey, o *catalog.Object) {
	kind, ok := KindOf(stored.Kind)
	if !ok {
		return
	}
	key := Key{Kind: kind}
	key.Namespace, key.Name.Name, _ = strings.Cut(stored.Name, "/")
	switch {
	case o == nil || o.Deleted:
		batch.Delete = append(batch.Delete, key)
	case kind == EdgePolicy:
		policy := edgepolicy.Decode(traffic.Origin{Kind: kind, Namespace: key.Namespace, Name: key.Name.Name}, o.Spec)
		policy.Region = o.Version.Region
		policy.WrittenAt = writtenAt(o)
		batch.Policies = append(batch.Policies, policy)
	case kind == traffic.TrafficPolicy || kind == traffic.TelemetryPolicy:
		batch.Policies = append(batch.Policies, decodeTraffic(o))
	default:
		if appliedObject := gatewayObject(key, o); appliedObject != nil {
			batch.Objects = append(batch.Objects, appliedObject)
		} else {
			batch.Delete = append(batch.Delete, key)
		}
	}
}

func writtenAt(o *catalog.Object) time.Time { return time.Unix(0, o.Version.HLC).UTC() }

func decodeTraffic(o *catalog.Object) *traffic.Object {
	return traffic.Decode(traffic.Stored{Kind: string(o.Kind), Name: o.Name, Region: o.Version.Region, WrittenAt: writtenAt(o), Spec: o.Spec})
}

// storedRoute is an operator's HTTPRoute or GRPCRoute, which is stored in its converted form.
type storedRoute struct {
	metav1.ObjectMeta
	kind  traffic.Kind
	route traffic.Route
}

// gatewayObject returns nil for a route without a Gateway. The store validates whatever could be decoded.
func gatewayObject(key Key, o *catalog.Object) metav1.Object {
	meta := metav1.ObjectMeta{Namespace: key.Namespace, Name: key.Name.Name, Generation: int64(o.Version.Generation)}
	switch key.Kind {
	case Gateway:
		return &gateway.Gateway{ObjectMeta: meta, Spec: decode[gateway.GatewaySpec](o)}
	case ListenerSet:
		return &gateway.ListenerSet{ObjectMeta: meta, Spec: decode[gateway.ListenerSetSpec](o)}
	case TLSRoute:
		return &gateway.TLSRoute{ObjectMeta: meta, Spec: decode[gateway.TLSRouteSpec](o)}
	case TCPRoute:
		return &gateway.TCPRoute{ObjectMeta: meta, Spec: decode[gateway.TCPRouteSpec](o)}
	case BackendTLSPolicy:
		return &gateway.BackendTLSPolicy{ObjectMeta: meta, Spec: decode[gateway.BackendTLSPolicySpec](o)}
	case traffic.ReferenceGrant:
		return &gateway.ReferenceGrant{ObjectMeta: meta, Spec: gatewayapi.ReferenceGrantSpec(new(decode[traffic.Grant](o)))}
	}
	if !traffic.ConcernsGateways(string(o.Kind), o.Spec) {
		return nil
	}
	return &storedRoute{meta, key.Kind, decode[traffic.Route](o)}
}

// decode returns the zero spec, which has no effect, for one that cannot be read.
func decode[T any](o *catalog.Object) (spec T) {
	if json.Unmarshal(o.Spec, &spec) != nil {
		return *new(T)
	}
	return spec
}
