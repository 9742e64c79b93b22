package inject

import (
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"

	"github.com/federator/federator/internal/sidecar/capture"
)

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
