package inject

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/identity"
)

const (
	// DefaultEnvoyImage is the Envoy release that federator is tested with.
	DefaultEnvoyImage = "envoyproxy/envoy:distroless-v1.40.2"
	// previousEnvoyImage is the default of release 0.8.0.
	previousEnvoyImage = "envoyproxy/envoy:distroless-v1.40.0"
	// DefaultCertificateLifetime leaves at least 12 hours for an outage, because renewal begins at half of it.
	DefaultCertificateLifetime = identity.MaxWorkloadTTL

	// CaptureInit lets each pod install its own capture rules. CaptureCNI leaves that to the DaemonSet.
	CaptureInit, CaptureCNI = "init", "cni"
)

// Options are the agent's setting kubernetes.sidecars.
type Options struct {
	// Enabled makes the replica inject and serve sidecars. Default false.
	Enabled bool `json:"enabled,omitempty"`
	// Image is the image of federator in the pods. Default: that of the replica's own pod.
	Image string `json:"image,omitempty"`
	// EnvoyImage is the image of the proxy. Default: Envoy's official image of release 1.40.
	EnvoyImage string `json:"envoyImage,omitempty"`
	// Capture is what installs the rules of a pod: init, the default, for the pod itself, or cni for the DaemonSet.
	Capture string `json:"capture,omitempty"`
	// WebhookPort is the TCP port at which the replica serves the admission webhook. Default 7448.
	WebhookPort int `json:"webhookPort,omitempty"`
	// Resources replace the default resources of the added containers.
	Resources Resources `json:"resources,omitzero"`
	// CertificateLifetime is that of the certificates of sidecars and of gateways. It applies to gateways
	// even if sidecars are not enabled. 5 minutes to 24h, default 24h.
	CertificateLifetime catalog.Duration `json:"certificateLifetime,omitempty"`
}

// WithDefaults fills in the unset fields if sidecars are enabled.
func (o Options) WithDefaults() Options {
	if !o.Enabled {
		return o
	}
	o.EnvoyImage = cmp.Or(o.EnvoyImage, DefaultEnvoyImage)
	o.Capture = cmp.Or(o.Capture, CaptureInit)
	o.CertificateLifetime = catalog.Duration(o.Lifetime())
	return o
}

// Lifetime returns the lifetime of the certificates of sidecars and gateways.
func (o Options) Lifetime() time.Duration {
	return cmp.Or(time.Duration(o.CertificateLifetime), DefaultCertificateLifetime)
}

// Validate reports every invalid field.
func (o Options) Validate() error {
	errs := []error{validateImage("image", o.Image), validateImage("envoyImage", o.EnvoyImage), o.Resources.validate()}
	if o.Capture != "" && o.Capture != CaptureInit && o.Capture != CaptureCNI {
		errs = append(errs, fmt.Errorf("kubernetes.sidecars.capture: expected %s or %s, found %.80q", CaptureInit, CaptureCNI, o.Capture))
	}
	if o.WebhookPort < 0 || o.WebhookPort > 65535 {
		errs = append(errs, fmt.Errorf("kubernetes.sidecars.webhookPort: expected 1 to 65535, found %d", o.WebhookPort))
	}
	if life := o.Lifetime(); life < identity.MinWorkloadTTL || life > identity.MaxWorkloadTTL {
		errs = append(errs, fmt.Errorf("kubernetes.sidecars.certificateLifetime: expected %s to %s, found %s",
			identity.MinWorkloadTTL, identity.MaxWorkloadTTL, life))
	}
	return errors.Join(errs...)
}

func validateImage(field, image string) error {
	if len(image) > 512 || strings.ContainsFunc(image, unicode.IsSpace) {
		return fmt.Errorf("kubernetes.sidecars.%s %.80q: expected an image reference of at most 512 characters, without spaces", field, image)
	}
	return nil
}

// UpgradeEnvoyImage returns the image that an installed Envoy gets in an upgrade. The default of the previous release becomes
// [DefaultEnvoyImage]. Any other image stays, because the user has chosen it.
func UpgradeEnvoyImage(installed string) string {
	if installed == previousEnvoyImage {
		return DefaultEnvoyImage
	}
	return installed
}
