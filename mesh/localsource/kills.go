package localsource

import (
	"net/netip"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/mesh/inject"
)

// withKill is the index of the pods whose sidecar has been killed for lack of memory. Its only key is the empty one.
const withKill = "federator.dev/killed-sidecar"

// lastKill returns the container of a pod's sidecar that was last killed for lack of memory, and when.
func lastKill(pod *corev1.Pod) (container string, at time.Time) {
	for _, s := range pod.Status.InitContainerStatuses {
		for _, ended := range []*corev1.ContainerStateTerminated{s.State.Terminated, s.LastTerminationState.Terminated} {
			isSidecar := s.Name == inject.ProxyContainer || s.Name == inject.AgentContainer
			if isSidecar && ended != nil && ended.Reason == "OOMKilled" && ended.FinishedAt.After(at) {
				container, at = s.Name, ended.FinishedAt.Time
			}
		}
	}
	return container, at
}

func indexKill(object any) ([]string, error) {
	if container, _ := lastKill(object.(*corev1.Pod)); container != "" {
		return []string{""}, nil
	}
	return nil, nil
}

// Kills reports the injected sidecars that were killed for lack of memory.
func (s *Source) Kills() feature.Snapshot { return kills{s.pods} }

type kills struct{ pods cache.Indexer }

func (k kills) Examine(facts *feature.Facts) (out []feature.Problem) {
	workloads := feature.Workloads{Facts: facts}
	found, _ := k.pods.ByIndex(withKill, "") // the index is there
	for _, object := range found {
		pod := object.(*corev1.Pod)
		container, at := lastKill(pod)
		p := feature.OutOfMemory(at)
		var address netip.Addr
		if len(pod.Status.PodIPs) > 0 {
			address, _ = netip.ParseAddr(pod.Status.PodIPs[0].IP) // without one, no service is affected
		}
		p.Subject = "container " + container + " of pod " + pod.Namespace + "/" + pod.Name
		p.Action = "raise the annotation federator.dev/" + strings.TrimPrefix(container, "federator-") + "-memory in its template; " +
			"see the limit with: kubectl -n " + pod.Namespace + " describe pod " + pod.Name
		p.Affects = workloads.Scope(identity.WorkloadID(facts.TrustDomain, pod.Namespace, pod.Spec.ServiceAccountName).String(), address)
		out = append(out, p)
	}
	return out
}
