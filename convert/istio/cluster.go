package istio

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/validate/content"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/lists"
)

// podTemplates has the path to the pods of each kind of workload.
var podTemplates = map[string][]string{
	"v1 Pod":                             {},
	"apps Deployment":                    {"spec", "template"},
	"apps StatefulSet":                   {"spec", "template"},
	"apps DaemonSet":                     {"spec", "template"},
	"apps ReplicaSet":                    {"spec", "template"},
	"extensions Deployment":              {"spec", "template"},
	"batch Job":                          {"spec", "template"},
	"batch CronJob":                      {"spec", "jobTemplate", "spec", "template"},
	"argoproj.io Rollout":                {"spec", "template"},
	"apps.openshift.io DeploymentConfig": {"spec", "template"},
}

// labels are those of a pod, or a selector.
type labels map[string]string

// selects reports whether a pod with at least the other labels is selected.
func (l labels) selects(other labels) bool {
	for key, value := range l {
		if found, ok := other[key]; !ok || found != value {
			return false
		}
	}
	return true
}

// and returns the selector for the pods that both select, or false if there can be none.
func (l labels) and(other labels) (labels, bool) {
	both := labels{}
	maps.Copy(both, l)
	maps.Copy(both, other)
	return both, l.selects(both)
}

func (l labels) String() string {
	pairs := lists.Map(slices.Sorted(maps.Keys(l)), func(key string) string { return key + "=" + l[key] })
	return strings.Join(pairs, ",")
}

// cluster is what the input says about Kubernetes.
type cluster struct {
	services map[traffic.Name]*service
	// servicesIn and workloadsIn are by namespace.
	servicesIn  map[string][]*service
	workloadsIn map[string][]*workload
	// namespaceLabels has those of each Namespace, and gatewayClasses the class of each Gateway of the Gateway API.
	namespaceLabels map[string]labels
	gatewayClasses  map[traffic.Name]string
}

type workload struct {
	source    *source
	namespace string
	labels    labels
	// annotations are those of its pods. The first that has a key counts.
	annotations []*node
	account     string
	ports       []corev1.ContainerPort
	// hasProxy is true if it declares Istio's container, and isGateway if it is a gateway.
	hasProxy, isGateway bool
}

type service struct {
	// source is nil unless the Service is in the input.
	source   *source
	name     traffic.Name
	selector labels
	// ports has only those of TCP.
	ports    []corev1.ServicePort
	headless bool
	// balancer is nil if the conversion has created the Service.
	balancer *balancer
	// parent is set if the conversion has created the Service, for some pods of that one.
	parent *service
	// pods are the workloads of the input that it selects.
	pods []*workload
}

func (c *conversion) readCluster() {
	c.cluster = cluster{
		services:        map[traffic.Name]*service{},
		servicesIn:      map[string][]*service{},
		workloadsIn:     map[string][]*workload{},
		namespaceLabels: map[string]labels{},
		gatewayClasses:  map[traffic.Name]string{},
	}
	for _, s := range c.sources {
		switch s.group + " " + s.kind {
		case "v1 Namespace":
			c.namespaceLabels[s.name.Name] = s.root.get("metadata", "labels").labels()
		case gatewayGroup + " Gateway":
			c.gatewayClasses[s.name] = s.spec().get("gatewayClassName").text()
		}
		if path := podTemplates[s.group+" "+s.kind]; path != nil {
			c.workloadsIn[s.name.Namespace] = append(c.workloadsIn[s.name.Namespace], readWorkload(s, s.root.get(path...)))
		} else if !s.isIstio() {
			c.unique(s.kind+" "+s.name.Namespace, s.name.Name) // no converted object may replace it
		}
	}
	for _, s := range slices.Backward(c.sources) {
		isValid := traffic.IsLabel(s.name.Namespace) && traffic.IsLabel(s.name.Name)
		if s.kind == "Service" && isValid && c.services[s.name] == nil && s.spec().get("type").text() != "ExternalName" {
			c.addService(readService(s))
		}
	}
	for _, all := range c.servicesIn {
		slices.SortFunc(all, func(a, b *service) int { return a.name.Compare(b.name) })
	}
}

func readWorkload(s *source, pod *node) *workload {
	spec := pod.get("spec")
	w := &workload{
		source:      s,
		namespace:   s.name.Namespace,
		annotations: []*node{pod.get("metadata", "annotations")},
		labels:      pod.get("metadata", "labels").labels(),
		account:     cmp.Or(spec.get("serviceAccountName").text(), spec.get("serviceAccount").text(), "default"),
	}
	for _, container := range slices.Concat(spec.get("containers").items(), spec.get("initContainers").items()) {
		isProxy := container.get("name").text() == "istio-proxy"
		w.hasProxy = w.hasProxy || isProxy
		for _, p := range container.get("ports").items() {
			if isTCP(p) && !isProxy {
				number := int32(p.get("containerPort").port())
				w.ports = append(w.ports, corev1.ContainerPort{Name: p.get("name").text(), ContainerPort: number})
			}
		}
	}
	return w
}

func isTCP(port *node) bool { return cmp.Or(port.get("protocol").text(), "TCP") == "TCP" }

func readService(s *source) *service {
	svc := &service{
		source:   s,
		name:     s.name,
		selector: s.spec().get("selector").labels(),
		headless: s.spec().get("clusterIP").text() == "None",
		ports:    readPorts(s.spec().get("ports")),
		balancer: readBalancer(s.root, func(key string) *node { return s.spec().get(key) }, "ClusterIP"),
	}
	svc.balancer.annotations = s.root.get("metadata", "annotations").labels()
	return svc
}

func readPorts(list *node) (ports []corev1.ServicePort) {
	for _, p := range list.items() {
		port := corev1.ServicePort{Name: p.get("name").text(), Port: int32(p.get("port").port())}
		port.TargetPort = intstr.FromInt32(port.Port)
		if target := p.get("targetPort").text(); target != "" {
			port.TargetPort = intstr.Parse(target)
		}
		if protocol := p.get("appProtocol").text(); protocol != "" {
			port.AppProtocol = &protocol
		}
		if isTCP(p) && port.Port != 0 {
			ports = append(ports, port)
		}
	}
	return ports
}

func (c *conversion) addService(s *service) {
	workloads := c.workloadsIn[s.name.Namespace]
	if len(s.selector) > 0 && c.spend(len(workloads)) {
		for _, w := range workloads {
			if s.selector.selects(w.labels) {
				s.pods = append(s.pods, w)
			}
		}
	}
	c.services[s.name] = s
	c.servicesIn[s.name.Namespace] = append(c.servicesIn[s.name.Namespace], s)
}

// narrowed returns a Service with the ports of a parent, for those of its pods that a selector selects. It writes one
// unless there is one already. It returns nil if there can be no such pods.
func (c *conversion) narrowed(from *source, parent *service, suffix string, selector labels) *service {
	both, possible := parent.selector.and(selector)
	for key, value := range both {
		possible = possible && content.IsLabelKey(key) == nil && content.IsLabelValue(value) == nil
	}
	others := c.servicesIn[parent.name.Namespace]
	if !possible || len(parent.selector) == 0 || len(parent.ports) == 0 || !c.spend(len(others)) {
		return nil
	}
	samePort := func(a, b corev1.ServicePort) bool { return a.Port == b.Port && a.TargetPort == b.TargetPort }
	wanted := asLabel(parent.name.Name + "-" + suffix)
	for _, other := range others {
		if strings.HasPrefix(other.name.Name, wanted) && maps.Equal(other.selector, both) &&
			slices.EqualFunc(other.ports, parent.ports, samePort) {
			return other
		}
	}
	s := &service{name: c.newName("Service", parent.name.Namespace, wanted), selector: both, ports: parent.ports, parent: parent}
	c.write(from, "Service", s.name, struct {
		Selector labels               `json:"selector"`
		Ports    []corev1.ServicePort `json:"ports"`
	}{both, s.ports})
	c.addService(s)
	return s
}

// namespaces returns those that have a Service or a workload, except the ones of Kubernetes itself.
func (c *cluster) namespaces() []string {
	all := slices.AppendSeq(slices.Collect(maps.Keys(c.servicesIn)), maps.Keys(c.workloadsIn))
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(name string) bool { return !traffic.IsLabel(name) || name == "kube-system" })
}

// podPorts returns the numbers on which the pods receive a port's connections. It is empty if the input lacks them.
func (s *service) podPorts(port corev1.ServicePort) (numbers []uint16) {
	if port.TargetPort.Type == intstr.Int {
		return []uint16{uint16(port.TargetPort.IntVal)}
	}
	for _, w := range s.pods {
		for _, p := range w.ports {
			if p.Name == port.TargetPort.StrVal {
				numbers = append(numbers, uint16(p.ContainerPort))
			}
		}
	}
	return numbers
}

func (s *service) carriesHTTP(number uint16) bool {
	return slices.ContainsFunc(s.ports, func(p corev1.ServicePort) bool { return p.Port == int32(number) && protocolOf(p) == access.HTTP })
}

// protocolOf returns what federator takes a port for.
func protocolOf(p corev1.ServicePort) access.Protocol {
	return access.ProtocolOf(p.Name, appProtocol(p))
}

func appProtocol(p corev1.ServicePort) string {
	if p.AppProtocol == nil {
		return ""
	}
	return *p.AppProtocol
}

// isOpaque reports whether one of the two meshes reads no HTTP on a port. On other ports that declare nothing, Istio
// detects the protocol.
func isOpaque(p corev1.ServicePort) bool {
	if protocolOf(p) != access.Undeclared {
		return protocolOf(p) == access.TCP
	}
	serverSpeaksFirst := []int32{25, 53, 3306, 27017}
	declared, _, _ := strings.Cut(access.DeclaredProtocol(p.Name, appProtocol(p)), "-")
	return slices.Contains([]string{"https", "tls", "wss", "tcp"}, declared) || slices.Contains(serverSpeaksFirst, p.Port)
}

// fullHost completes a short name, which is relative to the namespace of its object.
func fullHost(host, namespace string) string {
	host = strings.ToLower(host)
	if host == "*" || strings.ContainsAny(host, ".:") {
		return host
	}
	return host + "." + namespace + ".svc.cluster.local"
}

// serviceOf returns the Service that a full host name stands for. It need not be in the input.
func (c *cluster) serviceOf(host string) (traffic.Name, bool) {
	parts := strings.SplitN(host, ".", 4)
	if len(parts) < 4 || parts[2] != "svc" || !traffic.IsLabel(parts[0]) || !traffic.IsLabel(parts[1]) {
		return traffic.Name{}, false
	}
	name := traffic.Name{Namespace: parts[1], Name: parts[0]}
	return name, parts[3] == "cluster.local" || parts[3] != "clusterset.local" && c.services[name] != nil
}

// canonicalHost is fullHost, with one spelling for each Service.
func (c *cluster) canonicalHost(host, namespace string) string {
	host = fullHost(host, namespace)
	if name, ok := c.serviceOf(host); ok {
		return hostOf(name)
	}
	return host
}

func hostOf(service traffic.Name) string { return fullHost(service.Name, service.Namespace) }

// covers reports whether a host name, which may be a wildcard, includes all of another.
func covers(wide, narrow string) bool {
	suffix, isWildcard := strings.CutPrefix(wide, "*")
	return wide == narrow || isWildcard && strings.HasSuffix(narrow, suffix)
}

// commonHost returns the narrower of two host names, or false if they share no name.
func commonHost(a, b string) (string, bool) {
	if covers(a, b) {
		return b, true
	}
	return a, covers(b, a)
}

// narrowestCover returns the narrowest of the host names that covers one, or "".
func narrowestCover(hosts []string, host string) (found string) {
	for _, h := range hosts {
		if covers(h, host) && (found == "" || covers(found, h)) {
			found = h
		}
	}
	return found
}
