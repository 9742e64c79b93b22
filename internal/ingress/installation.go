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
