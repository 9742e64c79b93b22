package keeping

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/kube/installed"
	"github.com/federator/federator/kube/keptname"
	"github.com/federator/federator/kube/laptop"
)

var codeNeeded = problem.DeclareForCluster("names-stop-working", problem.Warning, "Names depend on the replicas",
	"`uninstall` or `unlink` is about to stop the replicas that write all ready endpoints of some [kept "+
		"names](services.md#keep-a-services-name).")

// dependence returns why the name of a Service works only with federator's slices, or "".
func dependence(ctx context.Context, c *laptop.Cluster, namespace, name string) (string, error) {
	service, err := c.Core.CoreV1().Services(namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return "", err
	}
	own, err := slicesOf(ctx, c, namespace, name)
	return whyDependent(service, own), err
}

func hasReadyEndpoint(s *discoveryv1.EndpointSlice) bool {
	return slices.ContainsFunc(s.Endpoints, func(e discoveryv1.Endpoint) bool { return e.Conditions.Ready == nil || *e.Conditions.Ready })
}

func whyDependent(service *corev1.Service, own []*discoveryv1.EndpointSlice) string {
	var readyByFederator bool
	for _, s := range own {
		ready := hasReadyEndpoint(s)
		if ready && !keptname.Wrote(s) {
			return ""
		}
		readyByFederator = readyByFederator || ready
	}
	switch {
	case !keptname.SelectsPods(service) && (readyByFederator || len(service.Spec.Selector) > 0):
		return "its Service selects no pods"
	case readyByFederator:
		return "none of its own pods is ready"
	}
	return ""
}

// dependentNames are the names that stop working without the cluster's replicas, each with the reason.
type dependentNames struct {
	names []string
	// unseen says why some may be missing.
	unseen error
}

// LookAtDependents finds the names that stop working without the cluster's replicas.
func LookAtDependents(ctx context.Context, c *laptop.Cluster) installed.Snapshot {
	all, err := askingExports(ctx, c)
	if err != nil || len(all) == 0 {
		return &dependentNames{unseen: err}
	}
	services, servicesErr := c.Core.CoreV1().Services("").List(ctx, metav1.ListOptions{})
	list, slicesErr := c.Core.DiscoveryV1().EndpointSlices("").List(ctx, metav1.ListOptions{})
	d := &dependentNames{unseen: errors.Join(servicesErr, slicesErr)}
	if d.unseen != nil {
		return d
	}
	own := map[string][]*discoveryv1.EndpointSlice{} // by the DNS name of their Service
	for i, s := range list.Items {
		name := s.Labels[discoveryv1.LabelServiceName] + "." + s.Namespace
		own[name] = append(own[name], &list.Items[i])
	}
	kept := map[string]bool{}
	for _, x := range all {
		kept[x.Name+"."+x.Namespace] = true
	}
	for i, s := range services.Items {
		name := s.Name + "." + s.Namespace
		if why := whyDependent(&services.Items[i], own[name]); kept[name] && why != "" {
			d.names = append(d.names, name+".svc ("+why+")")
		}
	}
	return d
}

// Examine lists all those names.
func (d *dependentNames) Examine(*installed.Facts) []feature.Examination {
	const expected = "no Service name that works only with federator"
	const action = "first give each of these Services a selector that matches ready pods"
	e := feature.Examination{Name: installed.Check}
	if len(d.names) > 0 {
		e.Note(feature.Warning, codeNeeded, expected, "these names will stop working: "+strings.Join(d.names, ", "), action)
	}
	if d.unseen != nil {
		e.Note(feature.Warning, codeNeeded, expected, "they cannot be listed: "+d.unseen.Error(),
			"look for ServiceExports with the annotation "+keptname.Annotation+", and "+action)
	}
	return []feature.Examination{e}
}

func writtenSlices(ctx context.Context, c *laptop.Cluster) ([]discoveryv1.EndpointSlice, error) {
	list, err := c.Core.DiscoveryV1().EndpointSlices("").List(ctx, metav1.ListOptions{LabelSelector: keptname.Label})
	if err != nil {
		return nil, fmt.Errorf("list the EndpointSlices of kept names in %s: %w", c.Context, err)
	}
	return list.Items, nil
}

// Remaining describes the slices that federator has written for kept names. It is empty if none are found.
func Remaining(ctx context.Context, c *laptop.Cluster) []string {
	if all, _ := writtenSlices(ctx, c); len(all) > 0 {
		return []string{fmt.Sprintf("%d EndpointSlices that federator added to Services that keep their names", len(all))}
	}
	return nil
}

// DeleteSlices deletes those slices, whose addresses other pods would get later. The replicas must have stopped.
func DeleteSlices(ctx context.Context, c *laptop.Cluster) error {
	all, err := writtenSlices(ctx, c)
	for _, s := range all {
		err := c.Core.DiscoveryV1().EndpointSlices(s.Namespace).Delete(ctx, s.Name, metav1.DeleteOptions{})
		if err != nil && !apierrors.IsNotFound(err) {
			return fmt.Errorf("delete EndpointSlice %s/%s in %s: %w", s.Namespace, s.Name, c.Context, err)
		}
	}
	return err
}
