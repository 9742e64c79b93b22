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
//   - In the full form they list what the import does, and each local pod has its reference and its node.
//   - While the federation has not accepted the name, they list at most the own pods.

// keptFacts are the objects that decide the slices of a kept name. They are read-only.
type keptFacts struct {
	keptname.Decision
	// service is the exported Service, and ownSlices are its slices that federator did not write.
	service   *corev1.Service
	ownSlices []*discoveryv1.EndpointSlice
	// pods has the entries of Kubernetes for the local pods that may be listed.
	pods map[netip.Addr]*discoveryv1.Endpoint
	// exported is what the cluster exports according to the API server, and read has those of its pods that serve. Both are nil
	// until that is known.
	exported *catalog.EndpointSet
	read     *catalog.Backend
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
	switch {
	case in.Facts.Unread || !in.Facts.Namespace:
	case k.Form != "" && in.publishedForm() != "":
		own.Service = withPortsOf(in.Service, k.service)
		if k.ListsOwnPods || !in.ownPodsSuffice() {
			p.planSlices(stateReady)
		} else {
			p.clearSlices()
		}
	case k.ListsOwnPods && k.read != nil:
		own.Service = withPortsOf(&catalog.Service{Name: in.Name, Backends: []catalog.Backend{*k.read}}, k.service)
		own.Conditions, own.Ramp = &catalog.Conditions{Region: in.Region}, nil
		p.planSlices(stateReady)
	case k.ListsOwnPods && !in.knowsOwnPods:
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
	ready, lost := len(readyAddresses(in.kept.ownSlices)), 0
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

func readyAddresses(all []*discoveryv1.EndpointSlice) map[netip.Addr]bool {
	ready := map[netip.Addr]bool{}
	for _, s := range all {
		for i := range s.Endpoints {
			if e := &s.Endpoints[i]; e.Conditions.Ready == nil || *e.Conditions.Ready {
				ready[addressOf(e)] = true
			}
		}
	}
	return ready
}

// keptMembers turns the chosen endpoints into those of a kept name.
func (in *Input) keptMembers(members []member) []member {
	if in.kept.ListsOwnPods {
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
	if len(p.Writes) == 0 || p.kept.Form == "" || p.kept.ListsOwnPods {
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
	case k.Form == "":
		return condition(keptname.Condition, false, k.Reason, k.Message)
	case in.Verdict.Refused != "":
		return condition(keptname.Condition, false, ReasonExportRefused, "the name leads only to this cluster: "+in.Verdict.Refused)
	case in.publishedForm() != k.Form:
		return condition(keptname.Condition, false, string(mcsv1beta1.ServiceExportReasonPending),
			fmt.Sprintf("the region has not stored the form %s yet; all its replicas must run release 0.7.0 or later", k.Form))
	}
	return condition(keptname.Condition, true, k.Reason, k.Message)
}

// keptOwner returns the owner of a kept name's slices. With the export as their owner, Kubernetes deletes them even while no
// replica runs. The Service stands in while ServiceExports cannot be read.
func (in *Input) keptOwner() metav1.OwnerReference {
	if x := in.Facts.Export; x != nil {
		return metav1.OwnerReference{APIVersion: mcsv1beta1.GroupVersion.String(), Kind: kindExport, Name: x.Name, UID: x.UID}
	}
	return metav1.OwnerReference{APIVersion: "v1", Kind: kindService, Name: in.kept.service.Name, UID: in.kept.service.UID}
}

func isKeptSlice(object metav1.Object) bool { return object.GetLabels()[keptname.Label] != "" }
