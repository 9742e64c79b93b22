package convert

import (
	"cmp"
	"errors"
	"strconv"
	"strings"
)

const (
	serviceNameLabel = "kubernetes.io/service-name"
	headlessLabel    = "service.kubernetes.io/headless"
)

// The rules for the keys of Kubernetes objects that are not converted.
var (
	manifestRules = keyRules{ignored: []string{"apiVersion", "addressType"}}
	metadataRules = keyRules{ignored: []string{
		"name", // of an EndpointSlice, whose service is named by a label
		"generateName", "uid", "resourceVersion", "generation", "creationTimestamp", "selfLink", "managedFields", "ownerReferences", "finalizers",
	}}
	labelRules = keyRules{
		ignored: []string{"endpointslice.kubernetes.io/managed-by", "endpoints.kubernetes.io/managed-by", "endpointslice.kubernetes.io/skip-mirror"},
		others:  "labels are left out, because services have none",
	}
	annotationRules = keyRules{
		ignored:     []string{"endpoints.kubernetes.io/last-change-trigger-time", "kubectl.kubernetes.io/last-applied-configuration"},
		unsupported: map[string]string{"endpoints.kubernetes.io/over-capacity": "Kubernetes has cut this list at 1000 addresses: convert the EndpointSlices instead"},
		others:      "annotations are left out, because services have none",
	}
	kubeEndpointRules = keyRules{
		ignored:     []string{"nodeName", "targetRef"},
		unsupported: map[string]string{"hints": "topology hints are left out: clients prefer the endpoints of their own zone"},
	}
	conditionRules = keyRules{ignored: []string{"serving", "terminating"}} // both are part of "ready"
)

// kubeEndpoints are ready endpoints that have the same ports: a subset of an Endpoints
// object, or an EndpointSlice.
type kubeEndpoints struct {
	source    *value
	endpoints []*endpoint
}

// endpoints reads the output of "kubectl get endpoints" and "kubectl get endpointslices",
// in YAML or JSON.
func (c *conversion) endpoints(input *value) error {
	var errs []error
	for _, m := range input.items() {
		errs = append(errs, c.manifest(m, ""))
	}
	return errors.Join(errs...)
}

// manifest reads one object. The items of a list from the API server have no kind of their
// own: itemKind is the one that the list implies.
func (c *conversion) manifest(m *value, itemKind string) error {
	kind, metadata := cmp.Or(m.text("kind"), itemKind), m.object("metadata")
	var errs []error
	switch {
	case kind == "Endpoints" || kind == "EndpointSlice":
		errs = append(errs, c.kubeService(m, kind))
	case m.peek("items") != nil:
		for _, item := range m.objects("items") {
			errs = append(errs, c.manifest(item, strings.TrimSuffix(kind, "List")))
		}
	default:
		c.report(m, "%s %q is left out, because it is neither Endpoints nor an EndpointSlice", cmp.Or(kind, "the object"), metadata.peekText("name"))
	}
	if m.outcome != reported {
		c.apply(m, manifestRules)
		c.apply(metadata, metadataRules)
		c.apply(metadata.object("labels"), labelRules)
		c.apply(metadata.object("annotations"), annotationRules)
	}
	return errors.Join(errs...)
}

func (c *conversion) kubeService(m *value, kind string) error {
	metadata := m.object("metadata")
	labels := metadata.object("labels")
	given, readGroups := "", c.subsets
	if kind == "Endpoints" {
		given = metadata.text("name")
	} else if given, readGroups = labels.text(serviceNameLabel), c.slice; given == "" {
		return errorAt(m, "EndpointSlice %q has no label %s, which names its service: add the label", metadata.peekText("name"), serviceNameLabel)
	}
	name, err := c.serviceName(m, metadata.text("namespace"), given)
	if err != nil {
		return err
	}
	groups, err := readGroups(m)
	if err != nil {
		return err
	}
	if len(groups) == 0 {
		c.report(m, "the %s object is left out, because it has no ready endpoint with an IP address", kind)
		return nil
	}
	for _, group := range groups {
		ports, err := c.kubePorts(group.source)
		if err != nil {
			return err
		}
		for _, e := range group.endpoints {
			c.add(name, ports, e)
		}
	}
	if headless := labels.peek(headlessLabel); headless != nil {
		headless.mark(ignored) // only its presence counts
		c.services[name].Headless = true
	}
	return nil
}

const notReady = "endpoints that are not ready are left out"

func (c *conversion) subsets(m *value) (groups []kubeEndpoints, err error) {
	for _, subset := range m.objects("subsets") {
		group := kubeEndpoints{source: subset}
		for _, a := range subset.objects("addresses") {
			address, err := parseAddress(a, a.text("ip"))
			if err != nil {
				return nil, err
			}
			group.endpoints = append(group.endpoints, &endpoint{Address: address, Hostname: c.label(a.peek("hostname")), source: a})
			c.apply(a, kubeEndpointRules)
		}
		if len(group.endpoints) == 0 {
			c.report(subset, notReady)
			continue
		}
		c.apply(subset, keyRules{unsupported: map[string]string{"notReadyAddresses": notReady}})
		groups = append(groups, group)
	}
	return groups, nil
}

func (c *conversion) slice(m *value) ([]kubeEndpoints, error) {
	if m.peekText("addressType") == "FQDN" {
		return nil, nil
	}
	group := kubeEndpoints{source: m}
	for _, e := range m.objects("endpoints") {
		conditions, addresses := e.object("conditions"), e.all("addresses")
		_, err := strconv.ParseBool(conditions.peekText("ready"))
		if ready := conditions.flag("ready"); !ready && err == nil || len(addresses) == 0 { // an unknown state counts as ready
			c.report(e, notReady)
			continue
		}
		hostname, zone := c.label(e.peek("hostname")), c.label(e.peek("zone"))
		for _, a := range addresses {
			address, err := parseAddress(a, a.take())
			if err != nil {
				return nil, err
			}
			group.endpoints = append(group.endpoints, &endpoint{Address: address, Hostname: hostname, Zone: zone, source: e})
		}
		c.apply(conditions, conditionRules)
		c.apply(e, kubeEndpointRules)
	}
	if len(group.endpoints) == 0 {
		return nil, nil
	}
	return []kubeEndpoints{group}, nil
}

func (c *conversion) kubePorts(o *value) (ports []port, err error) {
	for _, p := range o.objects("ports") {
		number, err := portNumber(p.peek("port"))
		if err != nil {
			return nil, err
		}
		if number == 0 {
			c.report(p, "a port without a number is left out")
			continue
		}
		protocol := p.text("protocol")
		if protocol == "TCP" {
			protocol = "" // the default
		}
		ports = append(ports, port{Name: c.portName(p.peek("name")), Number: number, Protocol: protocol, AppProtocol: p.text("appProtocol"), source: p})
	}
	return ports, nil
}
