package inject

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"strings"
	"unicode"
)

// The environment variables that pass the settings to the replicas.
const (
	EnabledVariable    = "FEDERATOR_SIDECARS"
	CaptureVariable    = "FEDERATOR_SIDECAR_CAPTURE"
	EnvoyImageVariable = "FEDERATOR_SIDECAR_ENVOY_IMAGE"
)

const (
	// DaemonSetName is that of the DaemonSet for [CaptureCNI], and of its account and role.
	DaemonSetName = "federator-cni"
	// DaemonSetNamespace admits pods with access to their node, which federator's own namespace does not.
	DaemonSetNamespace = "kube-system"
	// ConfigVolume and BinaryVolume are the DaemonSet's volumes for the node's CNI directories.
	ConfigVolume, BinaryVolume = "cni-config", "cni-binaries"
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
}

// UsesCNI reports whether the installation includes the DaemonSet.
func (s Installation) UsesCNI() bool { return s.Enabled && s.Capture == CaptureCNI }

// Validate reports every invalid setting.
func (s Installation) Validate() error {
	var errs []error
	if !s.Enabled && s != (Installation{}) {
		return errors.New("--sidecar-capture, --sidecar-envoy-image, --cni-config-dir and --cni-binary-dir require --sidecars")
	}
	if capture := cmp.Or(s.Capture, CaptureInit); capture != CaptureInit && capture != CaptureCNI {
		errs = append(errs, fmt.Errorf("--sidecar-capture: expected init or cni, found %.80q", capture))
	}
	if len(s.EnvoyImage) > 512 || strings.ContainsFunc(s.EnvoyImage, unicode.IsSpace) {
		errs = append(errs, fmt.Errorf("--sidecar-envoy-image: expected NAME:TAG or NAME@DIGEST, found %.80q", s.EnvoyImage))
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
