package gateway

import (
	"errors"
	"fmt"
	"strings"
	"unicode"

	"k8s.io/apimachinery/pkg/labels"
)

const (
	// EnabledVariable tells the replicas that their cluster runs the Envoys.
	EnabledVariable = "FEDERATOR_EGRESS_GATEWAY"
	maxReplicas     = 32
)

// Installation says whether and how an installation runs the Envoys. The zero value runs none.
type Installation struct {
	Enabled bool
	// Replicas is zero for the default.
	Replicas int
	// NodeSelector is KEY=VALUE[,KEY=VALUE], or empty.
	NodeSelector string
	// EnvoyImage is empty for the release that federator is tested with.
	EnvoyImage string
}

// Validate reports an invalid setting.
func (s Installation) Validate() error {
	switch _, err := s.NodeLabels(); {
	case !s.Enabled && s != Installation{}:
		return errors.New("--egress-replicas, --egress-node-selector and --egress-envoy-image require --egress-gateway")
	case s.Replicas < 0 || s.Replicas > maxReplicas:
		return fmt.Errorf("--egress-replicas: expected 1 to %d, found %d", maxReplicas, s.Replicas)
	case err != nil:
		return fmt.Errorf("--egress-node-selector: expected KEY=VALUE[,KEY=VALUE]: %w", err)
	case len(s.EnvoyImage) > 512 || strings.ContainsFunc(s.EnvoyImage, unicode.IsSpace):
		return fmt.Errorf("--egress-envoy-image: expected NAME:TAG or NAME@DIGEST, found %.80q", s.EnvoyImage)
	}
	return nil
}

// NodeLabels returns the parsed NodeSelector.
func (s Installation) NodeLabels() (map[string]string, error) {
	return labels.ConvertSelectorToLabelsMap(s.NodeSelector)
}
