package inject

import (
	"errors"
	"fmt"
	"maps"

	corev1 "k8s.io/api/core/v1"
)

// Sizing is what changes the default resources of the containers that are added to the pods of one namespace.
type Sizing struct {
	Installation Resources
	// Namespace has the namespace's annotations, which override Installation.
	Namespace map[string]string
	// Limits are the items of its LimitRanges.
	Limits []corev1.LimitRangeItem
}

// Resources are the agent's setting kubernetes.sidecars.resources.
type Resources struct {
	// Proxy is for Envoy's container.
	Proxy Amounts `json:"proxy,omitzero"`
	// Agent is for federator's container.
	Agent Amounts `json:"agent,omitzero"`
}

// Amounts are quantities of Kubernetes. An empty one leaves the default.
type Amounts struct {
	// CPU is the request, and also the limit unless cpuLimit is set.
	CPU string `json:"cpu,omitempty"`
	// CPULimit is only the limit.
	CPULimit string `json:"cpuLimit,omitempty"`
	// Memory is the request, and also the limit unless memoryLimit is set.
	Memory string `json:"memory,omitempty"`
	// MemoryLimit is only the limit.
	MemoryLimit string `json:"memoryLimit,omitempty"`
}

// annotations returns the annotations with the same meaning.
func (r Resources) annotations() map[string]string {
	all := map[string]string{}
	for container, a := range map[string]Amounts{ProxyContainer: r.Proxy, AgentContainer: r.Agent} {
		cpu := amountKey(container, corev1.ResourceCPU)
		memory := amountKey(container, corev1.ResourceMemory)
		maps.Copy(all, map[string]string{cpu: a.CPU, cpu + "-limit": a.CPULimit, memory: a.Memory, memory + "-limit": a.MemoryLimit})
	}
	maps.DeleteFunc(all, func(_, amount string) bool { return amount == "" })
	return all
}

func (r Resources) validate() error {
	_, proxyErr := proxySizes().with(r.annotations(), ProxyContainer)
	_, agentErr := agentSizes().with(r.annotations(), AgentContainer)
	if err := errors.Join(proxyErr, agentErr); err != nil {
		return fmt.Errorf("kubernetes.sidecars.resources, as the %w", err)
	}
	return nil
}

// defaults returns the sizes of a container in the namespace.
func (z Sizing) defaults(container string, builtin sizes) (sizes, error) {
	s, err := builtin.with(z.Installation.annotations(), container)
	if err != nil {
		return s, err
	}
	if s, err = s.with(z.Namespace, container); err != nil {
		return s, fmt.Errorf("the namespace's %w", err)
	}
	return s, nil
}

// with returns the sizes that annotations make of these. A Guaranteed pod gets their limit as its request too.
func (s sizes) with(annotations map[string]string, container string) (sizes, error) {
	s.requests = s.requests.DeepCopy()
	s.limits = s.limits.DeepCopy()
	s.guaranteed = s.guaranteed.DeepCopy()
	for _, name := range qosResources() {
		key := amountKey(container, name)
		if err := setAmount(annotations, key, name, s.requests, s.limits, s.guaranteed); err != nil {
			return s, err
		}
		if err := setAmount(annotations, key+"-limit", name, s.limits, s.guaranteed); err != nil {
			return s, err
		}
		if _, explicit := annotations[key]; !explicit && milli(s.requests, name) > milli(s.limits, name) {
			s.requests[name] = s.limits[name]
		}
		if err := checkOrder(key, s.requests[name], s.limits[name]); err != nil {
			return s, err
		}
	}
	return s, nil
}
