package exports

import (
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	mcs "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/kube/keptname"
	"github.com/federator/federator/source"
)

// worker turns changed (dirty) services into endpoint sets, and sends updates. Only the goroutine of [Source.Run] uses it.
type worker struct {
	*Source
	out func(source.Update)
	// batchTimer fires when the current batch is due.
	batchTimer       *time.Timer
	batchScheduled   bool   // batchTimer is running
	begun            bool   // the required informers have synced
	stale            bool   // the last update was an error
	lastError        string // the error that was last sent
	topology         topology
	listed           bool   // the ServiceExports were read; otherwise the published set is used
	sentWithoutNodes bool   // the last update was sent without the nodes
	unlistedReason   string // why the last update was sent without the exports
	// sent holds the sets that were last sent, sorted by service, and endpoints counts their
	// endpoints. pending holds the membership changes that are not sent yet, with nil for a
	// deleted service.
	sent      []*catalog.EndpointSet
	endpoints int
	pending   map[catalog.ServiceName]*catalog.EndpointSet
}

func newWorker(s *Source, out func(source.Update)) *worker {
	w := &worker{
		Source: s, out: out, batchTimer: time.NewTimer(0), pending: map[catalog.ServiceName]*catalog.EndpointSet{},
	}
	w.batchTimer.Stop()
	return w
}

// checkConnection sends an update when the API server becomes unreadable or readable.
func (w *worker) checkConnection() {
	since, err := w.link.State()
	switch {
	case err != nil && (!w.stale || err.Error() != w.lastError):
		w.log.Warn("cannot read from the Kubernetes API server; keeping the last known services", "since", since, "error", err)
		w.stale, w.lastError = true, err.Error()
		w.out(source.Update{Err: err, StaleSince: since})
	case err == nil && w.stale:
		w.log.Info("reading from the Kubernetes API server works again")
		w.stale, w.lastError = false, ""
		w.processDirty()
		w.publish()
	}
}

// begin sends the first complete state.
func (w *worker) begin() {
	w.begun, w.listed = true, w.objects.exportsListed()
	w.processDirty()
	w.publish()
}

// processDirty derives the dirty services, and sends health changes immediately.
func (w *worker) processDirty() {
	if !w.begun {
		return
	}
	services, nodes := w.dirty.take()
	if nodes {
		w.updateTopology(services)
	}
	healthChanges := map[catalog.ServiceName]*catalog.EndpointSet{}
	for name := range services {
		w.rederive(name, healthChanges)
	}
	if len(healthChanges) > 0 {
		w.applyChanges(healthChanges)
		w.send()
	}
}

// updateTopology reads the nodes again. If a zone changed, it marks all services as dirty.
func (w *worker) updateTopology(services map[catalog.ServiceName]struct{}) {
	old := w.topology
	w.topology = topologyOf(w.objects.allNodes())
	if !slices.Equal(old.prefixes, w.topology.prefixes) || w.sentWithoutNodes {
		w.scheduleBatch()
	}
	if maps.Equal(old.zones, w.topology.zones) {
		return
	}
	for _, object := range w.objects.exports.List() {
		e := object.(*mcs.ServiceExport)
		services[catalog.ServiceName{Namespace: e.Namespace, Name: e.Name}] = struct{}{}
	}
	maps.Copy(services, w.backends.all()) // the Services that are published because routes send to them
}

// rederive derives one service. It adds a membership change to the batch, and a health change
// to healthChanges. If nothing changed, the same pointer is sent again.
func (w *worker) rederive(name catalog.ServiceName, healthChanges map[catalog.ServiceName]*catalog.EndpointSet) {
	next := w.derive(name)
	if w.deadNodes != nil {
		w.deadNodes.Withdraw(name, next, w.readyPods(next))
	}
	var old *catalog.EndpointSet
	if at, ok := source.Find(w.sent, name); ok {
		old = w.sent[at]
	}
	difference := source.Membership
	switch {
	case old == nil && next == nil:
		difference = source.Same
	case old != nil && next != nil:
		difference = source.Compare(old, next)
	}
	if difference == source.Membership {
		w.pending[name] = next
		w.scheduleBatch()
		return
	}
	delete(w.pending, name) // any pending membership change was reverted
	if difference == source.HealthOnly {
		healthChanges[name] = next
	}
}

// derive looks up the objects of a service and derives its set. An export that is being deleted is ignored.
func (w *worker) derive(name catalog.ServiceName) *catalog.EndpointSet {
	export := w.export(name)
	if export == nil || export.DeletionTimestamp != nil {
		w.verdicts.drop(name)
		return w.deriveBackend(name)
	}
	set, verdict := derive(w.objectsOf(name, export))
	w.verdicts.put(verdict) // says whether the export is valid, for its status
	return set
}

func (w *worker) objectsOf(name catalog.ServiceName, export *mcs.ServiceExport) serviceObjects {
	in := serviceObjects{cluster: w.name, export: export, zone: w.topology.zone}
	// The pods Service is read first, because it records the key only after the Service has got it.
	in.podsService, _ = w.objects.serviceWithSlices(name.Namespace + "/" + keptname.PodsService(name.Name))
	in.service, in.slices = w.objects.serviceWithSlices(name.String())
	if in.service != nil && export != nil && export.Annotations[keptname.Annotation] != "" && w.hasIPTargets(name) {
		in.service = keptname.WithIPTargets(in.service)
	}
	if w.sidecars != nil {
		in.sidecar = w.sidecars.marker(name.Namespace, w.published(name)) // finds the endpoints whose pods have a sidecar
	}
	return in
}

func (o objects) serviceWithSlices(key string) (service *corev1.Service, own []*discoveryv1.EndpointSlice) {
	if object, ok, _ := o.services.GetByKey(key); ok {
		service = object.(*corev1.Service)
	}
	found, _ := o.slices.ByIndex(byService, key) // fails only for an unknown index
	for _, object := range found {
		own = append(own, object.(*discoveryv1.EndpointSlice))
	}
	return service, own
}

// scheduleBatch starts the batch timer unless it is running, so that a stream of changes cannot delay
// the first one.
func (w *worker) scheduleBatch() {
	if !w.batchScheduled {
		w.batchScheduled = true
		w.batchTimer.Reset(batchDelay)
	}
}

// publish sends the state, including the pending changes.
func (w *worker) publish() {
	w.batchScheduled = false
	w.batchTimer.Stop()
	w.applyChanges(w.pending)
	clear(w.pending)
	w.send()
}

// applyChanges merges changes into a copy of the sent sets. A nil set deletes a service.
func (w *worker) applyChanges(changes map[catalog.ServiceName]*catalog.EndpointSet) {
	old := w.sent
	next := make([]*catalog.EndpointSet, 0, len(old)+len(changes))
	for _, name := range slices.SortedFunc(maps.Keys(changes), catalog.ServiceName.Compare) {
		at, found := source.Find(old, name)
		next = append(next, old[:at]...)
		if found {
			w.endpoints -= len(old[at].Endpoints)
			at++
		}
		if set := changes[name]; set != nil {
			next = append(next, set)
			w.endpoints += len(set.Endpoints)
		}
		old = old[at:]
	}
	w.sent = append(next, old...)
}

// send sends the current sets, unless the informers have not synced or are stale.
func (w *worker) send() {
	if !w.begun || w.stale {
		return
	}
	w.metrics.endpoints.Set(float64(w.endpoints))
	w.sentWithoutNodes = !w.objects.nodesListed()
	u := source.Update{Sets: w.sent, Prefixes: w.topology.prefixes, Unplaced: w.sentWithoutNodes}
	u.StaleSince, u.Unlisted = w.unlisted()
	w.unlistedReason = u.Unlisted
	w.out(u)
}
