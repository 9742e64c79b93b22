package imports

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	mcsv1beta1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/kubenames"
	"github.com/federator/federator/kube/keptname"
	"github.com/federator/federator/locality"
)

// This file plans the EndpointSlices of a kept name: those that federator adds to the exported Service itself. A second
// planner lays them out like the slices of an import, for that Service's ports and IP families.
//
//   - In the form overflow they list only ready endpoints that Kubernetes does not, and only while the own pods do not suffice.
//     They have no zone hints. kube-proxy then ignores the hints of the own pods, which would hide these endpoints.
//   - While the name is held (hold.go), or has no selector, they list what the import does. A local pod has its reference and its node.

// keptFacts are the objects that decide the slices of a kept name. They are read-only.
type keptFacts struct {
	keptname.Decision
	// service is the exported Service, and ownSlices are its slices that federator did not write.
	service   *corev1.Service
	ownSlices []*discoveryv1.EndpointSlice
	// podsService is the [keptname.PodsService] or nil, and podSlices are its slices.
	podsService *corev1.Service
	podSlices   []*discoveryv1.EndpointSlice
	// onDeadNodes is true if Kubernetes lists pods whose nodes do not answer.
	onDeadNodes bool
	// listsOwnPods is true, in the copy with which the slices are planned, if those must lead to the own pods too.
	listsOwnPods bool
	// pods has the entries of Kubernetes for the local pods that may be listed.
	pods map[netip.Addr]*discoveryv1.Endpoint
	// slices are those that federator wrote, sorted by name.
	slices []*discoveryv1.EndpointSlice
}

// ownBackend returns what the federation has accepted of this cluster's export, or nil.
func (in *Input) ownBackend() *catalog.Backend {
	if in.Service == nil {
		return nil
	}
	if at := slices.IndexFunc(in.Service.Backends, func(b catalog.Backend) bool { return b.Set.Cluster == in.Cluster }); at >= 0 {
		return &in.Service.Backends[at]
	}
	return nil
}

// publishedForm returns the form of which the other regions know.
func (in *Input) publishedForm() catalog.KeptName {
	if own := in.ownBackend(); own != nil {
		return own.Set.KeptName()
	}
	return ""
}

// planKeptName returns the planner that has planned the slices of the kept name.
func (in *Input) planKeptName() *planner {
	k := &in.kept
	own := *in
	own.forKeptName = true
	own.Facts.Service, own.Facts.Slices, own.meshCopies = k.service, k.slices, nil
	p := &planner{Input: &own, Plan: Plan{Urgency: Rest}}
	if in.Facts.Unread || !in.Facts.Namespace {
		return p
	}
	accepted := k.Form != "" && in.publishedForm() != ""
	if accepted {
		own.Service = withPortsOf(in.Service, k.service)
	}
	wantsHold := accepted && k.Form.Asked() == catalog.KeptFull && keptname.SelectsPods(k.service) && own.callsLeave()
	holds := k.holds(wantsHold)
	own.kept.listsOwnPods = holds || k.Form == catalog.KeptFull && !keptname.SelectsPods(k.service)
	switch {
	case accepted && (own.kept.listsOwnPods || !in.ownPodsSuffice()):
		p.planSlices(stateReady)
	case holds: // the slices stay until Kubernetes lists the pods again
	case k.Form != "": // this replica may only lag behind
		p.clearSlices()
	default:
		for _, s := range k.slices {
			if s.DeletionTimestamp == nil {
				p.write(Delete, s)
			}
		}
	}
	p.noteOverflow()
	p.planHold(wantsHold, holds)
	return p
}

// isKeptNameBroken is like [Input.isBroken] for the slices of a kept name.
func (in *Input) isKeptNameBroken() bool {
	if !in.kept.Asked() {
		return false
	}
	p := in.planKeptName()
	return p.broken && len(p.Writes) > 0
}

// withPortsOf returns a copy of s as the callers of a local Service see it. Another cluster's export may have won a conflict
// over the names of the ports or over the type, but kube-proxy matches slices with the local Service.
func withPortsOf(s *catalog.Service, local *corev1.Service) *catalog.Service {
	out := *s
	out.Headless, out.Ports = isHeadless(local), nil
	for _, p := range local.Spec.Ports {
		protocol := cmp.Or(catalog.Protocol(p.Protocol), catalog.TCP)
		out.Ports = append(out.Ports, catalog.Port{Name: p.Name, Protocol: protocol, Number: uint16(p.Port), AppProtocol: value(p.AppProtocol)})
	}
	return &out
}

// ownPodsSuffice reports whether enough of the own pods are ready that their health causes no spill-over. It ignores everything
// that takes traffic from ready pods, such as a drill or a weight, because Kubernetes would keep listing them.
func (in *Input) ownPodsSuffice() bool {
	ready, lost := len(keptname.Ready(in.kept.ownSlices...)), 0
	own := in.ownBackend()
	for i := range own.Set.Endpoints {
		lost += btoi(own.IsPod(i) && own.Health[i] == catalog.Unhealthy && own.Counts(i))
	}
	overprovisioning := locality.DefaultOverprovisioning
	if policy, _ := in.Conditions.Policy(in.Name); policy.OverprovisioningPercent != 0 {
		overprovisioning = max(100, int(policy.OverprovisioningPercent))
	}
	return ready > 0 && ready*overprovisioning >= (ready+lost)*100
}

// keptMembers turns the chosen endpoints into those of a kept name.
func (in *Input) keptMembers(members []member) []member {
	if in.kept.listsOwnPods {
		for i := range members {
			if m := &members[i]; m.Cluster == in.Cluster {
				m.pod = in.kept.pods[m.Address]
			}
		}
		return members
	}
	members = slices.DeleteFunc(members, func(m member) bool { return !m.ready || in.isOwnPod(m.Endpoint) })
	for i := range members {
		members[i].hints = nil
	}
	return members
}

// isOwnPod reports whether Kubernetes lists an endpoint for the Service. It does not list machines, or the backends of a split.
func (in *Input) isOwnPod(e *locality.Endpoint) bool {
	ofService := e.Version == nil || catalog.ServiceName(e.Version.Service) == in.Name
	return e.Cluster == in.Cluster && ofService && cmp.Or(e.Origin, in.ownBackend().Set.Source) == kubenames.Origin
}

// noteOverflow records an Event on the export when a name begins or ceases to overflow.
func (p *planner) noteOverflow() {
	if len(p.Writes) == 0 || p.kept.Form == "" || p.kept.listsOwnPods || p.kept.podsService != nil {
		return
	}
	before, after := slices.ContainsFunc(p.Facts.Slices, listsReady), leavesReady(p.Facts.Slices, p.Writes)
	notes := &p.Writes[0].Notes
	switch {
	case after && !before:
		*notes = append(*notes, Note{OnExport: true, Warning: true, Reason: "Overflowing",
			Message: "too few of the Service's own pods are ready, so its name also leads to other clusters"})
	case before && !after:
		*notes = append(*notes, Note{OnExport: true, Reason: "OverflowEnded", Message: "the Service's name no longer leads to other clusters"})
	}
}

// keptCondition returns the condition on the kept name of a valid export.
func (in *Input) keptCondition() metav1.Condition {
	k := &in.kept
	switch {
	case k.Form != "" && in.forbidsOwnPods():
		return condition(keptname.Condition, false, keptname.ReasonForbidden, "the Service's ResolutionPolicy forbids its own pods, but "+
			"Kubernetes sends calls to them whenever the Service has its own selector; let the callers use the clusterset name and remove "+
			"the annotation "+keptname.Annotation+", or keep the name of a Service without a selector")
	case k.Form == "" || k.Form == catalog.KeptYielded:
		return condition(keptname.Condition, false, k.Reason, k.Message)
	case in.Verdict.Refused != "":
		return condition(keptname.Condition, false, ReasonExportRefused, "the name leads only to this cluster: "+in.Verdict.Refused)
	case in.publishedForm() != k.Form:
		return condition(keptname.Condition, false, string(mcsv1beta1.ServiceExportReasonPending),
			fmt.Sprintf("the region has not stored the form %s yet", k.Form))
	}
	if why := in.whyNoFailover(); why != "" {
		return condition(keptname.Condition, false, keptname.ReasonNoFailover, "the name cannot fail over yet, because "+why+"; once it can, "+k.Message)
	}
	return condition(keptname.Condition, true, k.Reason, k.Message)
}

// forbidsOwnPods reports whether the kept name is that of a Service with a selector, whose pods its policy forbids.
func (in *Input) forbidsOwnPods() bool {
	policy, _ := in.Conditions.Policy(in.Name)
	return keptname.SelectsPods(in.kept.service) && policy.ForbidsOwnPods(in.Region)
}

// whyNoFailover returns why some port of the name has nowhere to go, or "". It ignores health, because a standby may be scaled to zero.
func (in *Input) whyNoFailover() string {
	policy, _ := in.Conditions.Policy(in.Name)
	why := "no other cluster exports the Service"
	var usable []*catalog.EndpointSet
	for _, b := range in.Service.Backends {
		var obstacles []obstacle
		if in.topology().Remote(b.Region) {
			obstacles = slices.DeleteFunc(in.obstacles(&b), func(o obstacle) bool { return o.reason == reasonNoLane })
		}
		switch {
		case b.Set.Cluster == in.Cluster && !slices.ContainsFunc(b.Set.Endpoints, func(e catalog.Endpoint) bool { return e.Origin != "" }):
		case b.Region != in.Region && !policy.Allows(b.Region):
			why = "the failoverRegions of its policy exclude " + b.Region
		case len(obstacles) > 0:
			why = obstacles[0].text
		default:
			usable = append(usable, b.Set)
		}
	}
	if len(usable) == 0 {
		return why
	}
	for _, port := range withPortsOf(in.Service, in.kept.service).Ports {
		exposes := func(set *catalog.EndpointSet) bool { return len(exposedBy(set, []catalog.Port{port})) > 0 }
		if !slices.ContainsFunc(usable, exposes) {
			return fmt.Sprintf("no other cluster exports its port %d/%s", port.Number, port.Protocol)
		}
	}
	return ""
}

// keptOwner returns the owner of a kept name's slices. With the export as their owner, Kubernetes deletes them even while no
// replica runs. The Service stands in while ServiceExports cannot be read, and while the slices must outlast the key.
func (in *Input) keptOwner() metav1.OwnerReference {
	if x := in.Facts.Export; x != nil && in.kept.podsService == nil {
		return metav1.OwnerReference{APIVersion: mcsv1beta1.GroupVersion.String(), Kind: kindExport, Name: x.Name, UID: x.UID}
	}
	return ownedBy(in.kept.service)
}

func ownedBy(s *corev1.Service) metav1.OwnerReference {
	return metav1.OwnerReference{APIVersion: "v1", Kind: kindService, Name: s.Name, UID: s.UID}
}

func isKeptSlice(object metav1.Object) bool { return object.GetLabels()[keptname.Label] != "" }
