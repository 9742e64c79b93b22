package ingress

import (
	"errors"
	"fmt"
	"strings"
	"unicode"
)

// InstallationOptions are the agent's setting kubernetes.ingress.
type InstallationOptions struct {
	// Enabled makes the replica serve the cluster's Gateways. Default false.
	Enabled bool `json:"enabled,omitempty"`
}

// Installation say whether and how an installation provisions Gateways. The zero value provisions none.
type Installation struct {
	Enabled bool
	// EnvoyImage is empty for the release that federator is tested with.
	EnvoyImage string
}

// Validate reports an invalid setting.
func (s Installation) Validate() error {
	switch {
	case !s.Enabled && s.EnvoyImage != "":
		return errors.New("--ingress-envoy-image requires --ingress")
	case len(s.EnvoyImage) > 512 || strings.ContainsFunc(s.EnvoyImage, unicode.IsSpace):
		return fmt.Errorf("--ingress-envoy-image: expected NAME:TAG or NAME@DIGEST, found %.80q", s.EnvoyImage)
	}
	return nil
}

const (
	// ComponentName is that of the controller's Deployment, Service and service account, and of the replicas' roles for ingress.
	ComponentName = "federator-ingress"
	// ControllerRole names the roles of the controller, and their bindings.
	ControllerRole = "federator-ingress-controller"
	// ReportPort is where the replicas read the controller's report.
	ReportPort = 7449
	// TokenFile is where a replica finds a token with the audience [ComponentName], which proves that it runs in this cluster.
	TokenFile = "/var/run/secrets/federator-ingress/token"

	// ManagedByLabel has the value [ComponentName] on the objects that the controller creates for a Gateway.
	ManagedByLabel = "app.kubernetes.io/managed-by"
	// FieldManager is the name under which the API server records the writes for ingress.
	FieldManager = "federator-ingress"

	// The environment variables that pass the settings to the replicas and to the controller.
	EnabledVariable    = "FEDERATOR_INGRESS"
	EnvoyImageVariable = "FEDERATOR_INGRESS_ENVOY_IMAGE"
	// OpenShiftVariable is "true" if the controller must leave the user IDs of the Gateways' pods to OpenShift.
	OpenShiftVariable = "FEDERATOR_OPENSHIFT"
)
