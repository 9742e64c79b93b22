package keeping

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/federator/federator/kube/imports"
	"github.com/federator/federator/kube/keptname"
	"github.com/federator/federator/kube/laptop"
)

// Selection chooses Services of a namespace by their labels, except for some names.
type Selection struct {
	Namespace string
	Labels    labels.Selector
	Except    []string
}

// Exportable returns the selected Services, in order. It leaves out those that have no endpoints of their own to offer.
func (s Selection) Exportable(ctx context.Context, c *laptop.Cluster) ([]string, error) {
	services, err := s.services(ctx, c)
	if err != nil {
		return nil, err
	}
	var names []string
	for name, service := range services {
		isAPIServer := s.Namespace == metav1.NamespaceDefault && name == "kubernetes"
		if s.has(name, service.Labels) && service.Spec.Type != corev1.ServiceTypeExternalName && !isAPIServer {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return nil, fmt.Errorf("context %s has no such Service to export in namespace %s; see kubectl --context %[1]s -n %[2]s get services",
			c.Context, s.Namespace)
	}
	slices.Sort(names)
	return names, nil
}

// Exported returns the names of the selected ServiceExports, in order. One without a Service has no labels.
func (s Selection) Exported(ctx context.Context, c *laptop.Cluster) (names []string, err error) {
	services, err := s.services(ctx, c)
	if err != nil {
		return nil, err
	}
	exports, err := c.MCS.MulticlusterV1beta1().ServiceExports(s.Namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("context %s: list the ServiceExports of namespace %s: %w", c.Context, s.Namespace, err)
	}
	for _, x := range exports.Items {
		if s.has(x.Name, services[x.Name].Labels) {
			names = append(names, x.Name)
		}
	}
	slices.Sort(names)
	return names, nil
}

func (s Selection) has(name string, serviceLabels labels.Set) bool {
	return s.Labels.Matches(serviceLabels) && !slices.Contains(s.Except, name)
}

// services returns the users' Services by name. An exception that names none is an error, because a typo would include that Service.
func (s Selection) services(ctx context.Context, c *laptop.Cluster) (map[string]corev1.Service, error) {
	list, err := c.Core.CoreV1().Services(s.Namespace).List(ctx, metav1.ListOptions{LabelSelector: "!" + imports.LabelImport + ",!" + keptname.PodsLabel})
	if err != nil {
		return nil, fmt.Errorf("context %s: list the Services of namespace %s: %w", c.Context, s.Namespace, err)
	}
	services := map[string]corev1.Service{}
	for _, service := range list.Items {
		services[service.Name] = service
	}
	for _, name := range s.Except {
		if _, found := services[name]; !found {
			return nil, fmt.Errorf("--except %.70q: context %s has no such Service in namespace %s; nothing was changed", name, c.Context, s.Namespace)
		}
	}
	return services, nil
}
