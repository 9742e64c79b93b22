package provisioner

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/api/validate/content"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/validation"
)

// maxParameter limits the value of one parameter, in bytes.
const maxParameter = 1024

// parameters are the settings of a Gateway's Deployment and Service. They come from the ConfigMap that its
// GatewayClass refers to, and then from the one that it refers to itself.
type parameters struct {
	// replicas is nil to start with [defaultReplicas], and to leave the number to others, such as an autoscaler.
	replicas                  *int32
	concurrency, drainSeconds int32
	resources                 corev1.ResourceRequirements
	nodeSelector              map[string]string
	tolerations               []corev1.Toleration
	imagePullSecrets          []corev1.LocalObjectReference

	serviceType           corev1.ServiceType
	externalTrafficPolicy corev1.ServiceExternalTrafficPolicy
	loadBalancerClass     string
}

const defaultReplicas = 2

func defaultParameters() parameters {
	return parameters{
		concurrency:  2,
		drainSeconds: 30,
		resources:    resources("100m", "128Mi", "1Gi"),
		serviceType:  corev1.ServiceTypeLoadBalancer,
		// The gateway then sees the client's address, which policies and rate limits need.
		externalTrafficPolicy: corev1.ServiceExternalTrafficPolicyLocal,
	}
}

func resources(cpu, memory, memoryLimit string) corev1.ResourceRequirements {
	return corev1.ResourceRequirements{
		Requests: corev1.ResourceList{corev1.ResourceCPU: resource.MustParse(cpu), corev1.ResourceMemory: resource.MustParse(memory)},
		Limits:   corev1.ResourceList{corev1.ResourceMemory: resource.MustParse(memoryLimit)},
	}
}

// read overrides the parameters with the entries of a ConfigMap.
func (p *parameters) read(data map[string]string) error {
	setters := p.setters()
	for _, key := range slices.Sorted(maps.Keys(data)) {
		set, value := setters[key], data[key]
		switch {
		case set == nil:
			return fmt.Errorf("%s is not a parameter; expected one of %s", key, strings.Join(slices.Sorted(maps.Keys(setters)), ", "))
		case len(value) > maxParameter:
			return fmt.Errorf("%s: expected at most %d bytes", key, maxParameter)
		}
		if err := set(strings.TrimSpace(value)); err != nil {
			return fmt.Errorf("%s: %w, found %.80q", key, err, value)
		}
	}
	return nil
}

func (p *parameters) setters() map[string]func(string) error {
	return map[string]func(string) error{
		"replicas": func(text string) error {
			p.replicas = new(int32)
			return number(p.replicas, 0, 1000)(text)
		},
		"concurrency":           number(&p.concurrency, 1, 64),
		"drainSeconds":          number(&p.drainSeconds, 1, 3600),
		"cpuRequest":            quantity(p.resources.Requests, corev1.ResourceCPU),
		"cpuLimit":              quantity(p.resources.Limits, corev1.ResourceCPU),
		"memoryRequest":         quantity(p.resources.Requests, corev1.ResourceMemory),
		"memoryLimit":           quantity(p.resources.Limits, corev1.ResourceMemory),
		"nodeSelector":          p.setNodeSelector,
		"tolerations":           p.setTolerations,
		"imagePullSecrets":      p.setImagePullSecrets,
		"serviceType":           choice(&p.serviceType, corev1.ServiceTypeLoadBalancer, corev1.ServiceTypeNodePort, corev1.ServiceTypeClusterIP),
		"externalTrafficPolicy": choice(&p.externalTrafficPolicy, corev1.ServiceExternalTrafficPolicyLocal, corev1.ServiceExternalTrafficPolicyCluster),
		"loadBalancerClass":     p.setLoadBalancerClass,
	}
}

func number(into *int32, least, most int64) func(string) error {
	return func(text string) error {
		n, err := strconv.ParseInt(text, 10, 32)
		if err != nil || n < least || n > most {
			return fmt.Errorf("expected a number from %d to %d", least, most)
		}
		*into = int32(n)
		return nil
	}
}

// A quantity with a large exponent takes very long to parse.
var plainQuantity = regexp.MustCompile(`^[0-9]{1,12}(\.[0-9]{1,3})?(m|k|Ki|M|Mi|G|Gi)?$`)

func quantity(into corev1.ResourceList, name corev1.ResourceName) func(string) error {
	return func(text string) error {
		switch {
		case text == "":
			delete(into, name)
		case plainQuantity.MatchString(text):
			into[name] = resource.MustParse(text)
		default:
			return errors.New("expected a quantity such as 500m or 256Mi")
		}
		return nil
	}
}

func choice[T ~string](into *T, choices ...T) func(string) error {
	return func(text string) error {
		if !slices.Contains(choices, T(text)) {
			return fmt.Errorf("expected one of %v", choices)
		}
		*into = T(text)
		return nil
	}
}

func words(list string) []string { return strings.Fields(strings.ReplaceAll(list, ",", " ")) }

func (p *parameters) setNodeSelector(text string) (err error) {
	if p.nodeSelector, err = labels.ConvertSelectorToLabelsMap(text); err != nil {
		return errors.New("expected labels of the form KEY=VALUE, separated by commas")
	}
	return nil
}

func (p *parameters) setTolerations(text string) error {
	p.tolerations = nil
	for _, taint := range words(text) {
		if len(content.IsLabelKey(taint)) > 0 {
			return errors.New("expected the keys of taints, separated by commas")
		}
		p.tolerations = append(p.tolerations, corev1.Toleration{Key: taint, Operator: corev1.TolerationOpExists})
	}
	return nil
}

func (p *parameters) setImagePullSecrets(text string) error {
	p.imagePullSecrets = nil
	for _, name := range words(text) {
		if len(validation.IsDNS1123Subdomain(name)) > 0 {
			return errors.New("expected the names of Secrets, separated by commas")
		}
		p.imagePullSecrets = append(p.imagePullSecrets, corev1.LocalObjectReference{Name: name})
	}
	return nil
}

func (p *parameters) setLoadBalancerClass(text string) error {
	if text != "" && len(content.IsLabelKey(text)) > 0 {
		return errors.New("expected a name such as example.com/internal")
	}
	p.loadBalancerClass = text
	return nil
}
