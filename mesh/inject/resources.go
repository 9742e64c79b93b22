package inject

import (
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
)

// sizes are the default resources of an added container.
type sizes struct {
	requests, limits corev1.ResourceList
	// guaranteed are both its requests and its limits in a pod of that QoS class.
	guaranteed corev1.ResourceList
	// viable are the lowest limits to which a LimitRange can lower them.
	viable corev1.ResourceList
	// percent is its share of what a LimitRange for whole pods leaves.
	percent int64
}

func proxySizes() sizes {
	return sizes{
		requests:   amounts("100m", "64Mi"),
		limits:     amounts("1", "512Mi"),
		guaranteed: amounts("250m", "256Mi"),
		viable:     amounts("10m", "64Mi"),
		percent:    75,
	}
}

func agentSizes() sizes {
	return sizes{
		requests:   amounts("5m", "16Mi"),
		limits:     amounts("1", "128Mi"),
		guaranteed: amounts("100m", "64Mi"),
		viable:     amounts("5m", "32Mi"),
		percent:    25,
	}
}

func amounts(cpu, memory string) corev1.ResourceList {
	return corev1.ResourceList{corev1.ResourceCPU: resource.MustParse(cpu), corev1.ResourceMemory: resource.MustParse(memory)}
}

// ProxyResources returns the default resources of a proxy in a pod that does not have it yet. They have limits,
// which a ResourceQuota may demand, and keep a Guaranteed pod Guaranteed. In a pod with pod-level resources the
// proxy shares those.
func ProxyResources(pod *corev1.PodSpec) corev1.ResourceRequirements { return proxySizes().in(pod) }

func (s sizes) in(pod *corev1.PodSpec) corev1.ResourceRequirements {
	switch {
	case pod.Resources != nil:
		return noResources()
	case guaranteed(pod):
		return corev1.ResourceRequirements{Requests: s.guaranteed, Limits: s.guaranteed.DeepCopy()}
	}
	return corev1.ResourceRequirements{Requests: s.requests, Limits: s.limits}
}

func noResources() corev1.ResourceRequirements {
	return corev1.ResourceRequirements{Requests: corev1.ResourceList{}, Limits: corev1.ResourceList{}}
}

// qosResources are the resources that decide a pod's QoS class.
func qosResources() []corev1.ResourceName {
	return []corev1.ResourceName{corev1.ResourceCPU, corev1.ResourceMemory}
}

func guaranteed(pod *corev1.PodSpec) bool {
	for _, c := range slices.Concat(pod.Containers, pod.InitContainers) {
		for _, name := range qosResources() {
			limit := c.Resources.Limits[name]
			if request, set := c.Resources.Requests[name]; limit.IsZero() || set && request.Cmp(limit) != 0 {
				return false
			}
		}
	}
	return true
}

func bestEffort(pod *corev1.PodSpec) bool {
	for _, c := range slices.Concat(pod.Containers, pod.InitContainers) {
		for _, name := range qosResources() {
			if request, limit := c.Resources.Requests[name], c.Resources.Limits[name]; !request.IsZero() || !limit.IsZero() {
				return false
			}
		}
	}
	return true
}

// resourcesOf returns the resources of an injected container, which keep the pod's QoS class unless its annotations
// say otherwise. For federator-proxy, federator.dev/proxy-cpu sets the request and the limit, and
// federator.dev/proxy-cpu-limit only the limit.
func resourcesOf(pod *corev1.Pod, container string, builtin sizes, z Sizing) (corev1.ResourceRequirements, error) {
	defaults, err := z.defaults(container, builtin)
	if err != nil {
		return noResources(), err
	}
	r := defaults.in(&pod.Spec)
	if bestEffort(&pod.Spec) { // admission has applied the namespace's defaults already
		r = noResources()
	}
	for _, name := range qosResources() {
		allowed := boundsOf(z.Limits, name, &pod.Spec, defaults.percent)
		if _, hasDefault := r.Limits[name]; hasDefault {
			allowed.fit(r, name, milli(defaults.viable, name), milli(defaults.guaranteed, name))
		}
		key := amountKey(container, name)
		if err := setAmount(pod.Annotations, key, name, r.Requests, r.Limits); err != nil {
			return r, err
		}
		if err := setAmount(pod.Annotations, key+"-limit", name, r.Limits); err != nil {
			return r, err
		}
		if err := checkOrder(key, r.Requests[name], r.Limits[name]); err != nil {
			return r, err
		}
		if _, explicit := pod.Annotations[key]; !explicit {
			allowed.raiseRequest(r, name)
		}
	}
	return r, nil
}

// amountKey returns the annotation that sets a container's request and limit.
func amountKey(container string, name corev1.ResourceName) string {
	return "federator.dev/" + strings.TrimPrefix(container, "federator-") + "-" + string(name)
}

func checkOrder(key string, request, limit resource.Quantity) error {
	if request.Cmp(limit) <= 0 {
		return nil
	}
	return fmt.Errorf("annotation %s-limit: expected at least the request of %s, found %s; lower the request with %[1]s",
		key, &request, &limit)
}

// setAmount copies the quantity in an annotation, if the pod has it, to the lists.
func setAmount(annotations map[string]string, key string, name corev1.ResourceName, lists ...corev1.ResourceList) error {
	text, set := annotations[key]
	if !set {
		return nil
	}
	invalid := fmt.Errorf("annotation %s: expected a positive quantity, such as 500m for CPU or 256Mi for memory, found %.40q", key, text)
	if len(text) > 20 || strings.ContainsAny(text, "eE") { // a large exponent takes minutes to compare
		return invalid
	}
	amount, err := resource.ParseQuantity(text)
	if err != nil || amount.Sign() <= 0 {
		return invalid
	}
	for _, list := range lists {
		list[name] = amount
	}
	return nil
}
