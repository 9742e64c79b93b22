package localsource

import (
	corev1 "k8s.io/api/core/v1"

	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/mesh/inject"
	"github.com/federator/federator/mesh/localcatalog"
)

// Sidecars tells the exports which pods have a sidecar.
type Sidecars struct{}

// Of reports whether a pod has a sidecar, and which inbound ports that does not capture.
func (Sidecars) Of(pod *corev1.Pod) (has bool, excluded []uint16) {
	if !inject.Has(pod) {
		return false, nil
	}
	return true, append(inject.ExcludedInbound(pod.Annotations), sidecar.StatusPort, sidecar.ProbePort)
}

func convertPod(pod *corev1.Pod) localcatalog.Pod {
	out := localcatalog.Pod{
		PodName:     sidecar.PodName{Namespace: pod.Namespace, Name: pod.Name},
		UID:         string(pod.UID),
		Account:     pod.Spec.ServiceAccountName,
		HostNetwork: pod.Spec.HostNetwork,
		Created:     pod.CreationTimestamp.Time,
		Terminating: pod.DeletionTimestamp != nil,
	}
	for _, ip := range pod.Status.PodIPs {
		out.Addresses = append(out.Addresses, parseAddresses(ip.IP)...)
	}
	out.Sidecar, out.Excluded = Sidecars{}.Of(pod)
	if !out.Sidecar {
		return out
	}
	out.Labels = pod.Labels
	// A named target port is looked up in the containers, and then in the init containers that keep running.
	for _, c := range pod.Spec.Containers {
		out.Ports = appendPorts(out.Ports, c.Ports)
	}
	for _, c := range pod.Spec.InitContainers {
		if valueOf(c.RestartPolicy) == corev1.ContainerRestartPolicyAlways {
			out.Ports = appendPorts(out.Ports, c.Ports)
		}
	}
	return out
}

func appendPorts(ports []localcatalog.ContainerPort, declared []corev1.ContainerPort) []localcatalog.ContainerPort {
	for _, p := range declared {
		if isTCP(p.Protocol) {
			ports = append(ports, localcatalog.ContainerPort{Name: p.Name, Number: uint16(p.ContainerPort)})
		}
	}
	return ports
}
