package inject

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/federator/federator/mesh/capture"
)

// Settings are what a cluster puts into its pods.
type Settings struct {
	Image, EnvoyImage string
	// Capture is [CaptureInit] or [CaptureCNI].
	Capture string
	Release string
	// Sizing is that of the pod's namespace.
	Sizing Sizing
	// User replaces the usual user of the injected containers, if it is not zero and Capture is [CaptureCNI].
	User int64

	TrustDomain, Region, Cluster string
	// Pins are those of the current roots. A sidecar follows later rotations from them.
	Pins []string
	// Agents and XDS are the IP:PORT of the replicas' Service. They are not names, because a pod may have its own DNS settings.
	Agents, XDS string

	// Secret is a random word that only the kubelet and the readers of the pod know. It protects the pod's hooks.
	Secret string
}

// variables are the settings in the agent's environment, named as for "svid fetch".
func (s Settings) variables() []corev1.EnvVar {
	return []corev1.EnvVar{
		{Name: "FEDERATOR_TRUST_DOMAIN", Value: s.TrustDomain},
		{Name: "FEDERATOR_REGION", Value: s.Region},
		{Name: "FEDERATOR_CLUSTER", Value: s.Cluster},
		{Name: "FEDERATOR_PINS", Value: strings.Join(s.Pins, ",")},
		{Name: "FEDERATOR_AGENTS", Value: s.Agents},
		{Name: "FEDERATOR_XDS", Value: s.XDS},
	}
}

// SettingsOf returns the settings with which a pod was injected, without the secret and the sizing.
func SettingsOf(pod *corev1.Pod) Settings {
	return Settings{
		Image:       initContainer(pod, AgentContainer).Image,
		EnvoyImage:  initContainer(pod, ProxyContainer).Image,
		Capture:     pod.Annotations[CaptureAnnotation],
		Release:     pod.Annotations[ReleaseAnnotation],
		User:        UserOf(pod),
		TrustDomain: agentVariable(pod, "FEDERATOR_TRUST_DOMAIN"),
		Region:      agentVariable(pod, "FEDERATOR_REGION"),
		Cluster:     agentVariable(pod, "FEDERATOR_CLUSTER"),
		Pins:        strings.Split(agentVariable(pod, "FEDERATOR_PINS"), ","),
		Agents:      agentVariable(pod, "FEDERATOR_AGENTS"),
		XDS:         agentVariable(pod, "FEDERATOR_XDS"),
	}
}

// sidecarAnnotations returns the annotations with which users configure a sidecar.
func sidecarAnnotations() []string {
	names := []string{ExcludeInboundPorts, ExcludeOutboundPorts, ExcludeOutboundNetworks, ConcurrencyAnnotation, ClientCertificatesAnnotation}
	for _, amount := range []string{"proxy-cpu", "proxy-memory", "agent-cpu", "agent-memory"} {
		names = append(names, "federator.dev/"+amount, "federator.dev/"+amount+"-limit")
	}
	return names
}

// checkSpelling refuses labels and annotations that are meant for the sidecar but would have no effect. A
// warning would not do, because nobody sees the warnings that a controller gets.
func checkSpelling(pod *corev1.Pod) error {
	var errs []error
	if value, set := pod.Labels[InjectLabel]; set && value != Enabled && value != Disabled {
		errs = append(errs, fmt.Errorf("label %s: expected %s or %s, found %.80q", InjectLabel, Enabled, Disabled, value))
	}
	if value, set := pod.Annotations[InjectLabel]; set && value != Enabled {
		errs = append(errs, errors.New(InjectLabel+" has no effect as an annotation"))
	}
	known := sidecarAnnotations()
	for _, name := range slices.Sorted(maps.Keys(pod.Annotations)) {
		family, _, _ := strings.Cut(name, "-")
		related := slices.DeleteFunc(slices.Clone(known), func(k string) bool { return !strings.HasPrefix(k, family+"-") })
		if len(related) > 0 && !slices.Contains(related, name) {
			errs = append(errs, fmt.Errorf("annotation %.120q is unknown: expected one of %s", name, strings.Join(related, ", ")))
			break
		}
	}
	return errors.Join(errs...)
}

// CaptureOf returns what the annotations of a pod exclude from capture.
func CaptureOf(annotations map[string]string) (capture.Config, error) {
	var c capture.Config
	var inbound, outbound, networks error
	c.ExcludeInboundPorts, inbound = capture.ParsePorts(annotations[ExcludeInboundPorts])
	c.ExcludeOutboundPorts, outbound = capture.ParsePorts(annotations[ExcludeOutboundPorts])
	c.ExcludeOutboundNetworks, networks = capture.ParseNetworks(annotations[ExcludeOutboundNetworks])
	return c, errors.Join(
		inAnnotation(ExcludeInboundPorts, inbound),
		inAnnotation(ExcludeOutboundPorts, outbound),
		inAnnotation(ExcludeOutboundNetworks, networks),
	)
}

// ExcludedInbound returns, in order, the ports of a pod that are not behind its sidecar.
func ExcludedInbound(annotations map[string]string) []uint16 {
	ports, _ := capture.ParsePorts(annotations[ExcludeInboundPorts]) // the webhook refuses an invalid list
	return ports
}

// WaitsForPlugin reports whether the CNI plugin has to install the capture rules of a pod.
func WaitsForPlugin(pod *corev1.Pod) bool {
	return Has(pod) && pod.Annotations[CaptureAnnotation] == CaptureCNI
}

func inAnnotation(name string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("annotation %s: %w", name, err)
}
