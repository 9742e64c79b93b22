package imports

import (
	"cmp"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	mcsv1beta1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/kube/keptname"
	"github.com/federator/federator/locality"
)

// Input is everything that decides which objects one service has in this cluster.
type Input struct {
	Name catalog.ServiceName
	// Service is nil if no cluster exports it.
	Service    *catalog.Service
	Conditions *catalog.Conditions
	Ramp       locality.Factors // how far traffic has returned to recovered localities
	// Cluster and Region identify the importing cluster.
	Cluster, Region string
	// Zones counts the nodes of every zone of this cluster.
	Zones map[string]int
	// Knowledge holds the versions of this replica's data. It was taken before Service was read.
	Knowledge *Knowledge
	// Verdict is the result of processing this cluster's ServiceExport, or nil if there is none.
	Verdict *Verdict
	Facts   Facts
	Now     metav1.Time

	importOrigin Origin // the versions that Facts.Import was written from, if federator manages it
	divisions    *locality.Divisions
	// onePort is true if the cluster's proxy supports only one target port for each port of a Service.
	onePort bool
	// knowsOwnPods is true if Service has the cluster's pods from the API server; see [ownPods].
	knowsOwnPods bool
	// hasIstio is true if the slices need copies for Istio. meshCopies are the existing ones.
	hasIstio   bool
	meshCopies []*discoveryv1.EndpointSlice
	kept       keptFacts
	// forKeptName is true in the copy with which the slices of the kept name are planned.
	forKeptName bool
}

// Facts are the existing objects of one service. They are read-only.
type Facts struct {
	// Namespace is true if the namespace exists and is not being deleted.
	Namespace bool
	// Import and Service are the objects with the expected names, whether managed or not.
	// Slices are only the managed ones, sorted by name.
	Import  *mcsv1beta1.ServiceImport
	Service *corev1.Service
	Slices  []*discoveryv1.EndpointSlice
	Export  *mcsv1beta1.ServiceExport
	// Exported is the cluster's own Service of that name, and Pods its [keptname.PodsService].
	Exported, Pods *corev1.Service
	// Unread means that Services or EndpointSlices cannot be read, so the import cannot be
	// planned. ImportUnread means that ServiceImports cannot be read. Import is then
	// reconstructed from the derived Service and never written, but the endpoints are still
	// updated.
	Unread, ImportUnread bool
	// Taken holds the names of unmanaged EndpointSlices.
	Taken map[string]bool
	// IPsTaken is true if the API server will not give the import its former IPs again.
	IPsTaken bool
	// NoFamily means that the cluster does not support the requested IP family.
	NoFamily bool
}

// Verb is what a [Write] does.
type Verb int

// The verbs. ApplyStatus is a server-side apply of the status, and the last two are [keptname.SetKey]. The others are full
// updates of an object at the resourceVersion that it names.
const (
	Create Verb = iota
	Update
	UpdateStatus
	ApplyStatus
	Delete
	AddKey
	RemoveKey
)

// String returns the verb's label in metrics.
func (v Verb) String() string {
	return [...]string{"create", "update", "status", "status", "delete", "update", "update"}[v]
}

// Write is one request to the API server.
type Write struct {
	Verb Verb
	// Object is a *ServiceImport, *Service, *EndpointSlice or *ServiceExport.
	Object metav1.Object
	// Notes are recorded as Events once the write has succeeded.
	Notes []Note
}

// Note is an Event about the import or the export of a service.
type Note struct {
	OnExport        bool
	Warning         bool
	Reason, Message string
}

// Urgency orders services that need writes.
type Urgency int

// The urgencies, most urgent first.
const (
	// Dead means that none of the listed endpoints works, although working ones exist.
	Dead Urgency = iota
	// Flipped means that a ready endpoint must be removed, or that the import is new.
	Flipped
	// Rest is everything else.
	Rest
)

// Plan lists the writes for one service.
type Plan struct {
	// Writes are in the order in which they must be made.
	Writes []Write
	// Again is true if the service must be planned again after the writes have succeeded.
	Again bool
	// Urgency applies to the first Urgent writes, which affect traffic. The remaining writes
	// have the urgency Rest.
	Urgency Urgency
	Urgent  int
	// Imported is true if the service has a managed import. Err is then the misplaced traffic,
	// in parts per million.
	Imported bool
	Err      uint64
	// Foreign lists the unmanaged objects that block the import. Behind names a cluster for
	// which the existing objects have newer data than this replica. Such objects are not
	// written.
	Foreign []string
	Behind  string
	// Contested lists the objects that another controller keeps reverting. The writer sets it.
	Contested []string

	intent intent // the plan's inputs, other than the objects that this package writes
}

func (p *Plan) urgency(write int) Urgency {
	if p.Urgent > 0 && write >= p.Urgent {
		return Rest
	}
	return p.Urgency
}

// planner holds the state of one call of [Make].
type planner struct {
	*Input
	Plan
	choices []selection // the chosen endpoints of each group of ports and IP family
	layouts []*layout   // the wanted content of each slice
	listed  listings    // what the existing slices list
	broken  bool        // see [Input.isBroken]
}

// Make returns the plan for a service. It is pure, and idempotent: after the writes of a plan
// have succeeded and no more are pending, the next plan is empty.
func Make(in Input) Plan {
	if i := in.Facts.Import; i != nil && isManaged(i, in.Name.Name) {
		in.importOrigin = originOf(i.Annotations)
	}
	in.separateSlices()
	p := &planner{Input: &in, Plan: Plan{Urgency: Rest, intent: in.intent()}}
	switch {
	case !in.Facts.Namespace || in.Facts.Unread: // nothing can be imported
	case in.Service == nil && in.Facts.ImportUnread:
		p.clearSlices() // an unreadable ServiceImport is never written, so only its endpoints are removed
	case in.Service == nil:
		p.planDeletion()
	default:
		p.planImport()
	}
	if p.Urgent == 0 { // planImport set no boundary, so Urgency applies to all writes so far
		p.Urgent = len(p.Writes)
	}
	if in.kept.Asked() || len(in.kept.slices) > 0 || in.kept.podsService != nil || keptname.IsHeld(in.kept.service) {
		p.prepend(in.planKeptName())
	}
	p.reportExport() // comes last, because clients do not depend on it and the write may be refused
	p.Plan.intent.behind = p.Behind
	return p.Plan
}

// prepend puts the writes of a kept name first, because its callers have no other name to fall back to.
func (p *planner) prepend(kept *planner) {
	p.Writes = append(kept.Writes, p.Writes...)
	p.Urgent += len(kept.Writes)
	p.Urgency = min(p.Urgency, kept.Urgency)
	p.Again = p.Again || kept.Again
	p.Behind = cmp.Or(p.Behind, kept.Behind)
}

func (p *planner) write(v Verb, object metav1.Object, notes ...Note) {
	p.Writes = append(p.Writes, Write{Verb: v, Object: object, Notes: notes})
}

// origin returns the origin of the ServiceImport and the derived Service. Slices use sourceOrigin.
func (in *Input) origin() Origin { return in.Knowledge.origin(in.Service.Backends, in.importOrigin) }

func (in *Input) sourceOrigin(cluster string) Origin {
	for _, b := range locality.AllBackends(in.Service) {
		if b.Set.Cluster == cluster {
			return in.Knowledge.origin([]catalog.Backend{b}, Origin{})
		}
	}
	return Origin{Federation: in.Knowledge.Federation}
}

// planDeletion deletes the import of a service that is no longer exported. Garbage collection deletes the objects that the
// ServiceImport owns. If any remain after it is gone, a later plan deletes them.
func (p *planner) planDeletion() {
	i := p.Facts.Import
	if i == nil || !isManaged(i, p.Name.Name) {
		p.removeDerived()
		return
	}
	if i.DeletionTimestamp != nil {
		return
	}
	p.Behind = p.Knowledge.behind(p.importOrigin)
	if p.Behind == "" {
		p.write(Delete, i)
	}
}

// removeDerived removes the derived Service and the slices.
func (p *planner) removeDerived() {
	if s := p.Facts.Service; s != nil && isManaged(s, p.Name.Name) {
		p.remove(s)
	}
	p.clearSlices()
}

func (p *planner) clearSlices() {
	for _, s := range slices.Concat(p.Facts.Slices, p.meshCopies) {
		p.remove(s)
	}
}

// remove deletes an object, unless it was written from newer data.
func (p *planner) remove(object metav1.Object) {
	if object.GetDeletionTimestamp() != nil {
		return
	}
	if cluster := p.Knowledge.behind(originOf(object.GetAnnotations())); cluster != "" {
		p.Behind = cmp.Or(p.Behind, cluster)
		return
	}
	p.write(Delete, object)
}

func (p *planner) planImport() {
	i := p.Facts.Import
	switch {
	case i == nil && p.Facts.ImportUnread:
		return // the ServiceImport may exist already
	case i == nil:
		p.Urgency, p.Again = Flipped, true
		p.write(Create, p.newImport(), Note{Reason: "Imported", Message: "imported from " + p.exporters()})
		return
	case !isManaged(i, p.Name.Name):
		p.Foreign = append(p.Foreign, "ServiceImport "+p.Name.String())
		p.removeDerived()
		return
	case i.DeletionTimestamp != nil:
		return
	}
	p.Imported = true
	p.Behind = p.Knowledge.behind(p.importOrigin)
	state := p.planService()
	if state == stateReady || state == stateNoUsableFamily {
		state = p.planSlices(state)
	}
	if len(i.Spec.IPs) > 0 { // clients already have the clusterset IP, so the update of the ServiceImport can wait
		p.Urgent = len(p.Writes)
	}
	p.planImportUpdate(state)
}

func (p *planner) exporters() string {
	if n := len(p.Service.Backends); n > 1 {
		return fmt.Sprintf("%d clusters", n)
	}
	return "cluster " + p.Service.Backends[0].Set.Cluster
}

func (p *planner) planService() importState {
	s := p.Facts.Service
	switch {
	case s != nil && !isManaged(s, p.Name.Name):
		p.Foreign = append(p.Foreign, "Service "+p.Name.Namespace+"/"+s.Name)
		p.clearSlices()
		return stateNameTaken
	case s != nil && s.DeletionTimestamp != nil:
		return stateWaiting
	case p.Behind != "": // this replica has older data, so it leaves the Service as it is
		if s == nil {
			return stateWaiting
		}
	case s == nil:
		p.Urgency, p.Again = Flipped, true
		p.write(Create, p.newService())
		return stateWaiting
	case isHeadless(s) != p.Service.Headless && p.Facts.ImportUnread:
		return stateWaiting // do not recreate the Service while it is the only readable record of the import
	case isHeadless(s) != p.Service.Headless: // the cluster IP is immutable, so recreate the Service
		p.Again = true
		p.write(Delete, s)
		return stateWaiting
	default:
		p.planServiceUpdate(s)
	}
	if !p.Service.Headless && len(clusterIPs(s)) == 0 {
		return stateWaiting
	}
	return stateReady
}

func (p *planner) planServiceUpdate(s *corev1.Service) {
	next := s.DeepCopy()
	p.setServiceSpec(next)
	if !sameService(s, next) {
		next.Annotations = withOrigin(next.Annotations, p.origin())
		p.write(Update, next)
	}
}

// planImportUpdate updates the ServiceImport: first its spec and metadata, then its status.
func (p *planner) planImportUpdate(state importState) {
	i := p.Facts.Import
	if p.Behind != "" || p.Facts.ImportUnread {
		return
	}
	next := i.DeepCopy()
	p.setImportSpec(next)
	if state == stateReady || state == stateNoUsableFamily {
		var shares []Share
		for _, c := range p.choices {
			p.Err = max(p.Err, c.err)
			if len(shares) == 0 { // show the first port class and family that has endpoints
				shares = c.shares
			}
		}
		p.setImportIPs(next, shares)
	}
	origin := p.origin()
	if !sameImport(i, next) || !sameMembers(p.importOrigin, origin) {
		next.Annotations = withOrigin(next.Annotations, origin)
		p.write(Update, next)
		p.Again = true
		return
	}
	p.planStatus(i, state)
}

func (p *planner) planStatus(i *mcsv1beta1.ServiceImport, state importState) {
	var want mcsv1beta1.ServiceImportStatus
	want.EndpointSliceObjects = mcsv1beta1.EndpointSliceObjectsAbsent
	if len(p.layouts) > 0 {
		want.EndpointSliceObjects = mcsv1beta1.EndpointSliceObjectsPresent
	}
	for k := range p.Service.Backends {
		want.Clusters = append(want.Clusters, mcsv1beta1.ClusterStatus{Cluster: p.Service.Backends[k].Set.Cluster})
	}
	conditions := []metav1.Condition{p.importCondition(state, p.Err)}
	if p.spansNetworks() {
		conditions = append(conditions, p.reachableCondition())
	}
	ofOtherControllers := slices.DeleteFunc(slices.Clone(i.Status.Conditions), func(c metav1.Condition) bool {
		return c.Type == conditions[0].Type || c.Type == conditionReachable
	})
	addedOrRemoved := len(ofOtherControllers)+len(conditions) != len(i.Status.Conditions)
	changed := setTransitionTimes(i.Status.Conditions, conditions, i.Generation, p.Now) || addedOrRemoved
	// An empty stored value counts as equal. An older CRD drops this field, and the status would be rewritten forever.
	sameSliceObjects := i.Status.EndpointSliceObjects == want.EndpointSliceObjects || i.Status.EndpointSliceObjects == ""
	if !changed && sameSliceObjects && slices.Equal(i.Status.Clusters, want.Clusters) {
		return
	}
	next := i.DeepCopy()
	next.Status.EndpointSliceObjects, next.Status.Clusters = want.EndpointSliceObjects, want.Clusters
	next.Status.Conditions = append(ofOtherControllers, conditions...)
	p.write(UpdateStatus, next)
}
