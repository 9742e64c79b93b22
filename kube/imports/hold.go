package imports

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"net/netip"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/kube/keptname"
)

// This file decides when a name of the full form is held, and plans the steps that [keptname.Key] describes.

// callsLeave reports whether calls must leave pods that Kubernetes lists as ready. It resolves the service as if the region had
// only its healthy endpoints, because overflow already makes up for the others. For the same reason, a ramp only prolongs a hold.
func (in *Input) callsLeave() bool {
	isPod := func(w catalog.Withheld) bool { return w.Endpoint.Origin == "" }
	if in.kept.onDeadNodes || slices.ContainsFunc(in.ownBackend().Withheld, isPod) {
		return true
	}
	healthy := *in
	healthy.divisions = nil
	healthy.Service = new(*in.Service)
	healthy.Service.Backends = slices.Clone(in.Service.Backends)
	for i, b := range in.Service.Backends {
		if b.Region == in.Region {
			healthy.Service.Backends[i] = onlyHealthy(b)
		}
	}
	own, pods := healthy.ownBackend(), 0
	if !keptname.IsHeld(in.kept.service) {
		healthy.Ramp = nil
	} else if len(own.Health) == 0 { // a pod that starts must not get calls either
		own.Set.Endpoints = []catalog.Endpoint{{Address: netip.IPv4Unspecified(), Weight: 1}}
		own.Health = []catalog.Health{catalog.Healthy}
	}
	for i := range own.Health {
		pods += btoi(own.IsPod(i))
	}
	return pods > 0 && slices.ContainsFunc(healthy.portClasses(), func(class portClass) bool {
		exposed := slices.ContainsFunc(class.service.Backends, func(b catalog.Backend) bool { return b.Set == own.Set })
		return exposed && healthy.movesCalls(class, pods) // a new port is not exposed until the catalog has it
	})
}

func onlyHealthy(b catalog.Backend) catalog.Backend {
	out := catalog.Backend{Region: b.Region, Set: new(*b.Set), Stale: b.Stale, Role: b.Role}
	out.Set.Endpoints = nil
	for i, e := range b.Set.Endpoints {
		if b.Health[i].Available() {
			out.Set.Endpoints = append(out.Set.Endpoints, e)
			out.Health = append(out.Health, b.Health[i])
		}
	}
	return out
}

// movesCalls reports whether the resolution takes calls from the cluster's healthy pods. That it shares them with the region's
// other clusters counts only if a policy asks for that.
func (in *Input) movesCalls(class portClass, pods int) bool {
	policy, _ := in.Conditions.Policy(in.Name)
	isSteered := len(policy.Weights) > 0 || policy.Capacity != nil
	c := chooser{res: new(in.resolve(class, ""))}
	for loc := range c.localities {
		for i := range loc.Endpoints {
			switch e := &loc.Endpoints[i]; {
			case loc.Weight == 0 || e.Weight == 0:
			case in.isOwnPod(e):
				pods -= btoi(e.Leaving == 0)
			case isSteered || loc.Region != in.Region || e.Version != nil:
				return true
			}
		}
	}
	return pods > 0
}

// holds reports whether federator's slices must list all endpoints: before the key is added, while it is there, and afterwards
// until Kubernetes lists the pods again.
func (k *keptFacts) holds(wanted bool) bool {
	switch {
	case keptname.IsHeld(k.service):
		return true
	case k.podsService == nil:
		return false
	case wanted && k.Form == catalog.KeptFull:
		return len(k.podSlices) > 0 && keptname.Covers(k.podSlices, k.ownSlices)
	}
	return len(k.slices) > 0 && !keptname.Covers(k.ownSlices, k.podSlices)
}

// planHold plans the writes to the Service and to its pods Service. Those to the slices have been planned.
func (p *planner) planHold(wanted, holds bool) {
	k := &p.kept
	held := keptname.IsHeld(k.service)
	slicesAreReady := len(p.Writes) == 0 && p.Behind == "" && slices.ContainsFunc(k.slices, listsReady)
	takes := wanted && holds && !held && k.Form == catalog.KeptFull && slicesAreReady
	if takes {
		p.write(AddKey, k.service, Note{OnExport: true, Reason: "NameHeld",
			Message: "calls must leave the Service's own pods, so its selector has the key " + keptname.Key})
	}
	// The record of the key is written after the key and removed before it. A record without the key means that it was taken away.
	// Without a record the key is added again, as it must be for a new move, and for pods that are forbidden.
	record := ""
	if wanted && !p.forbidsOwnPods() {
		if moves := p.moves(); held || takes || k.Form == catalog.KeptYielded && k.podsService.Annotations[keptname.Key] == moves {
			record = moves
		}
	}
	switch have := k.podsService; {
	case k.service == nil || !keptname.SelectsPods(k.service) || !wanted && !holds:
		if have != nil && have.DeletionTimestamp == nil {
			p.write(Delete, have)
		}
	case have != nil:
		if next := k.fillPodsService(have.DeepCopy(), record); !equality.Semantic.DeepEqual(have, next) {
			p.write(Update, next)
		}
	case wanted:
		next := &corev1.Service{Spec: corev1.ServiceSpec{ClusterIP: corev1.ClusterIPNone}}
		next.Namespace, next.Name = p.Name.Namespace, keptname.PodsService(p.Name.Name)
		next.Labels = map[string]string{keptname.PodsLabel: p.Name.Name}
		p.write(Create, k.fillPodsService(next, record))
	}
	if held && !wanted {
		p.write(RemoveKey, k.service, Note{OnExport: true, Reason: "NameReturned", Message: "the Service has its own selector again"})
	}
}

// moves returns a digest of all that takes calls from the own pods. Weights may do so forever, so the end of one move cannot be awaited.
func (in *Input) moves() string {
	policy, _ := in.Conditions.Policy(in.Name)
	all := []any{policy, in.kept.onDeadNodes, len(in.ownBackend().Withheld) > 0}
	for _, d := range in.Conditions.Drills {
		if d.Scope.Concerns(in.Name) {
			all = append(all, d.ID)
		}
	}
	for _, e := range in.Service.Evacuations {
		all = append(all, e.Object.Version)
	}
	text, _ := json.Marshal(all) // it has only plain values
	return fmt.Sprintf("%08x", crc32.ChecksumIEEE(text))
}

func (k *keptFacts) fillPodsService(s *corev1.Service, record string) *corev1.Service {
	spec := &k.service.Spec
	s.OwnerReferences = []metav1.OwnerReference{ownedBy(k.service)}
	s.Spec.Selector = keptname.OwnSelector(k.service)
	s.Spec.Ports = slices.Clone(spec.Ports)
	s.Spec.IPFamilyPolicy, s.Spec.IPFamilies = spec.IPFamilyPolicy, spec.IPFamilies
	for i := range s.Spec.Ports {
		s.Spec.Ports[i].NodePort = 0
	}
	delete(s.Annotations, keptname.Key)
	if record != "" {
		metav1.SetMetaDataAnnotation(&s.ObjectMeta, keptname.Key, record)
	}
	return s
}

// A replica that stops waits for successorWait to see whether another one uses the Lease, which every running replica tries at
// least every 4.4 seconds. giveBackTimeout limits what it does otherwise.
const (
	successorWait   = 5 * time.Second
	giveBackTimeout = 20 * time.Second
)

// giveBackIfLast gives the kept names back to Kubernetes, unless another replica goes on following them. Replicas that stop
// together all do so. A name stays held if its policy forbids the own pods.
func (w *Writer) giveBackIfLast(ctx context.Context) {
	services, _ := w.objects.services.List(labels.Everything()) // a lister over a cache never fails
	if !slices.ContainsFunc(services, func(s *corev1.Service) bool {
		_, _, written := keptname.Separate(w.objects.facts(catalog.ServiceName{Namespace: s.Namespace, Name: s.Name}, time.Now()).Slices)
		return keptname.IsHeld(s) || keptname.OwnerOf(s) != s.Name || len(written) > 0
	}) {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), successorWait+giveBackTimeout)
	defer cancel()
	waiting, stopWaiting := context.WithTimeout(ctx, successorWait)
	defer stopWaiting()
	first := ""
	if pollUntil(waiting, eligibilityInterval, func() bool {
		lease, err := w.cfg.Kube.Core.CoordinationV1().Leases(w.cfg.Namespace).Get(waiting, LeaseName, metav1.GetOptions{})
		if err != nil {
			return false
		}
		first = cmp.Or(first, lease.ResourceVersion)
		return lease.ResourceVersion != first && holder(lease) != ""
	}) {
		return
	}
	cond := w.cfg.Catalog.Conditions()
	stays := func(n keptname.Name) bool {
		policy, _ := cond.Policy(catalog.ServiceName{Namespace: n.Service.Namespace, Name: n.Service.Name})
		return keptname.IsHeld(n.Service) && policy.ForbidsOwnPods(cond.Region)
	}
	if err := keptname.GiveBack(ctx, w.cfg.Kube.Core, true, stays); err != nil {
		w.cfg.Logger.Error("the cluster's last replica could not give its kept names back; run federator names release --context CLUSTER", "err", err)
	}
}
