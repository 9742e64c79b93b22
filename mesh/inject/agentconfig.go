package inject

import (
	"encoding/json"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/mesh/capture"
)

// What the agent container finds in its pod.
const (
	// ConfigVariable holds the [AgentConfig] as JSON.
	ConfigVariable = "FEDERATOR_SIDECAR_CONFIG"
	// Directory is the volume that only the two injected containers mount, and BootstrapFile is Envoy's bootstrap in it.
	Directory, BootstrapFile = "/run/federator-sidecar", "envoy.json"
	// StartedPath, on the agent's port, answers once the pod's own containers may start.
	StartedPath = "/started"
	// FlushedPath answers once Envoy has delivered what those containers have sent.
	FlushedPath = "/flushed"
)

// maxConfig is half of what Linux allows for one variable, in bytes.
const maxConfig = 64 << 10

// AgentConfig is what the agent knows of its pod's manifest.
type AgentConfig struct {
	// Capture is [CaptureInit] or [CaptureCNI].
	Capture  string         `json:"capture"`
	Excluded capture.Config `json:"excluded,omitzero"`
	// ClientCertificates are the names of the mounted Secrets.
	ClientCertificates []string `json:"clientCertificates,omitempty"`
	// Actions are the probes and hooks that the agent performs, by the path that the kubelet requests.
	Actions map[string]Action `json:"actions,omitempty"`
}

// ParseAgentConfig reads the value of [ConfigVariable], as the container sees it.
func ParseAgentConfig(text string) (AgentConfig, error) {
	var c AgentConfig
	if len(text) > maxConfig {
		return c, fmt.Errorf("%s: expected at most %d bytes, found %d", ConfigVariable, maxConfig, len(text))
	}
	if err := json.Unmarshal([]byte(text), &c); err != nil {
		return c, fmt.Errorf("%s: %w", ConfigVariable, err)
	}
	if c.Capture != CaptureInit && c.Capture != CaptureCNI {
		return c, fmt.Errorf("%s: expected the capture mode %s or %s, found %.80q", ConfigVariable, CaptureInit, CaptureCNI, c.Capture)
	}
	return c, nil
}

// encode returns the value of [ConfigVariable]. It has no dollar sign, because the kubelet expands $(NAME).
func (c AgentConfig) encode() (string, error) {
	raw, err := json.Marshal(c)
	if err != nil {
		return "", err
	}
	text := strings.ReplaceAll(string(raw), "$", `\u0024`)
	if len(text) > maxConfig {
		return "", fmt.Errorf("its probes and hooks take %d bytes, and at most %d fit; shorten their paths and headers", len(text), maxConfig)
	}
	return text, nil
}

// agentVariable returns a variable of a pod's agent container, or "".
func agentVariable(pod *corev1.Pod, name string) string {
	for _, v := range initContainer(pod, AgentContainer).Env {
		if v.Name == name {
			return v.Value
		}
	}
	return ""
}

// initContainer returns the init container with a name, or an empty one.
func initContainer(pod *corev1.Pod, name string) corev1.Container {
	return lists.First(pod.Spec.InitContainers, func(c corev1.Container) bool { return c.Name == name })
}
