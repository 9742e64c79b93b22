package inject

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"unicode"
)

// The environment variables that pass the settings to the replicas.
const (
	EnabledVariable     = "FEDERATOR_SIDECARS"
	CaptureVariable     = "FEDERATOR_SIDECAR_CAPTURE"
	EnvoyImageVariable  = "FEDERATOR_SIDECAR_ENVOY_IMAGE"
	WebhookPortVariable = "FEDERATOR_SIDECAR_WEBHOOK_PORT"
)

const (
	// ConfigVolume and BinaryVolume are the DaemonSet's volumes for the node's CNI directories.
	ConfigVolume, BinaryVolume = "cni-config", "cni-binaries"
	// HostNetworkPolicyName is that of the NetworkPolicy for [Installation.HostNetwork].
	HostNetworkPolicyName = "federator-hostnetwork"
)

// Installation say whether and how an installation injects sidecars. The zero value injects none.
type Installation struct {
	Enabled bool
	// Capture is [CaptureInit], the default, or [CaptureCNI].
	Capture string
	// EnvoyImage is empty for the release that federator is tested with.
	EnvoyImage string
	// CNIConfigDir and CNIBinaryDir are the directories of the nodes. Empty means the usual ones.
	CNIConfigDir, CNIBinaryDir string
	// WebhookPort is the replicas' port that the API server calls. Zero means [WebhookPort].
	WebhookPort int
	// HostNetwork runs the replicas on the network of their nodes, for an API server that cannot reach pods.
	HostNetwork bool
}

// Port returns the port of the webhook.
func (s Installation) Port() int { return cmp.Or(s.WebhookPort, WebhookPort) }

// UsesCNI reports whether the DaemonSet captures the injected pods.
func (s Installation) UsesCNI() bool { return s.Enabled && s.Capture == CaptureCNI }

// Validate reports every invalid setting.
func (s Installation) Validate() error {
	var errs []error
	if !s.Enabled && s != (Installation{}) {
		return errors.New("--sidecar-capture, --sidecar-envoy-image, --sidecar-webhook-port, --sidecar-webhook-host-network, " +
			"--cni-config-dir and --cni-binary-dir require --sidecars")
	}
	if capture := cmp.Or(s.Capture, CaptureInit); capture != CaptureInit && capture != CaptureCNI {
		errs = append(errs, fmt.Errorf("--sidecar-capture: expected init or cni, found %.80q", capture))
	}
	if len(s.EnvoyImage) > 512 || strings.ContainsFunc(s.EnvoyImage, unicode.IsSpace) {
		errs = append(errs, fmt.Errorf("--sidecar-envoy-image: expected NAME:TAG or NAME@DIGEST, found %.80q", s.EnvoyImage))
	}
	switch port := s.Port(); {
	case port < 1024 || port > 65535:
		errs = append(errs, fmt.Errorf("--sidecar-webhook-port: expected 1024 to 65535, found %d", port))
	case slices.Contains([]int{7443, 7444, 7480, 7946, 8053}, port):
		errs = append(errs, fmt.Errorf("--sidecar-webhook-port: the replicas already use port %d; choose another", port))
	case s.HostNetwork && port == KubeletPort:
		errs = append(errs, fmt.Errorf("--sidecar-webhook-port: on the host's network, the kubelet has port %d; pass another, such as %d",
			port, WebhookPort))
	}
	if !s.UsesCNI() && s.CNIConfigDir+s.CNIBinaryDir != "" {
		errs = append(errs, errors.New("--cni-config-dir and --cni-binary-dir require --sidecar-capture cni"))
	}
	for _, dir := range []string{s.CNIConfigDir, s.CNIBinaryDir} {
		if dir != "" && !path.IsAbs(dir) {
			errs = append(errs, fmt.Errorf("CNI directory %.80q: expected an absolute path", dir))
		}
	}
	return errors.Join(errs...)
}
