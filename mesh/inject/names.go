package inject

import (
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/federator/federator/kube/othermesh"
)

// The labels and annotations of namespaces and pods.
const (
	// InjectLabel asks for sidecars on a namespace or a pod with the value [Enabled]. A pod opts out with [Disabled].
	InjectLabel       = "federator.dev/inject"
	Enabled, Disabled = "enabled", "disabled"
	// InjectedLabel is "true" on the pods that have a sidecar.
	InjectedLabel = "federator.dev/injected"
	// ReleaseAnnotation is the release of federator that injected a pod.
	ReleaseAnnotation = "federator.dev/sidecar-release"
	// CaptureAnnotation is [CaptureInit] or [CaptureCNI] on an injected pod.
	CaptureAnnotation = "federator.dev/capture"
	// ConcurrencyAnnotation sets the number of Envoy's worker threads.
	ConcurrencyAnnotation = "federator.dev/proxy-concurrency"
	// ClientCertificatesAnnotation lists, with commas, the Secrets whose certificates the sidecar can present to external services.
	ClientCertificatesAnnotation = "federator.dev/client-certificates"

	// These list, with commas, what is not captured.
	ExcludeInboundPorts     = "federator.dev/exclude-inbound-ports"
	ExcludeOutboundPorts    = "federator.dev/exclude-outbound-ports"
	ExcludeOutboundNetworks = "federator.dev/exclude-outbound-networks"
)

// The injected containers, in their order.
const (
	AgentContainer = "federator-agent"
	ProxyContainer = "federator-proxy"
)

// What the manifests and the replicas agree on.
const (
	// ConfigurationName is that of the MutatingWebhookConfiguration.
	ConfigurationName = "federator"
	// ServiceName is that of the Service through which the API server and the sidecars reach the replicas.
	ServiceName = "federator-sidecars"
	// EarlierAddressLabel is "true" on the copies of that Service that have an address which it had before.
	EarlierAddressLabel = "federator.dev/earlier-address"
	// WebhookPort is where a replica serves [InjectPath] and [GuardPath] by default.
	WebhookPort = 7448
	// KubeletPort is open from every control plane to its nodes, and in a private GKE cluster also to its pods.
	KubeletPort = 10250
	// InjectPath adds the sidecar. GuardPath refuses a wrong [InjectedLabel], and replaces the sidecar of another installation.
	InjectPath, GuardPath = "/inject", "/guard"
)

// ServerName returns the name that the API server expects in the webhook's certificate.
func ServerName(namespace string) string { return ServiceName + "." + namespace + ".svc" }

// Has reports whether a pod has a sidecar. The label alone does not prove that. It reads the labels, hostNetwork
// and the names of the init containers.
func Has(pod *corev1.Pod) bool {
	return pod.Labels[InjectedLabel] == "true" && !pod.Spec.HostNetwork &&
		hasContainer(pod.Spec.InitContainers, AgentContainer) && hasContainer(pod.Spec.InitContainers, ProxyContainer)
}

// Skipped returns why a pod gets no sidecar even though its namespace asks for one, or "".
func Skipped(pod *corev1.Pod) string {
	_, static := pod.Annotations[corev1.MirrorPodAnnotationKey]
	// "federator mesh" adds this volume. Such a pod has mTLS already, and would get it twice.
	meshed := slices.ContainsFunc(pod.Spec.Volumes, func(v corev1.Volume) bool { return v.Name == "federator" && v.Projected != nil })
	switch {
	case pod.Labels[InjectLabel] == Disabled:
		return "it has the label " + InjectLabel + "=" + Disabled
	case pod.Spec.HostNetwork:
		return "it is on the host network"
	case pod.Spec.OS != nil && pod.Spec.OS.Name == corev1.Windows, pod.Spec.NodeSelector[corev1.LabelOSStable] == string(corev1.Windows):
		return "it runs on Windows"
	case static:
		return "it is a static pod"
	case meshed:
		return `"federator mesh" has patched it`
	}
	return SkippedForMesh(nil, pod)
}

// SkippedForMesh returns why a pod gets no sidecar if another mesh captures its connections, and otherwise "". The namespace,
// which may be nil, shows that before the other mesh's webhook has run. Two sidecars would redirect each other's connections.
func SkippedForMesh(namespace *corev1.Namespace, pod *corev1.Pod) string {
	if mesh := othermesh.Capturing(namespace, pod); mesh != "" {
		return mesh + " captures its connections"
	}
	return ""
}

func hasContainer(containers []corev1.Container, name string) bool {
	return slices.ContainsFunc(containers, func(c corev1.Container) bool { return c.Name == name })
}
