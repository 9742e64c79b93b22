package podpatch

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/federator/federator/internal/lists"
)

const (
	// serveAnnotation lists the ports at which a pod's Envoy accepts connections for the program.
	serveAnnotation = "federator.dev/serve"
	// redirectsAnnotation records on a Service which target ports were changed, to undo that.
	redirectsAnnotation = "federator.dev/target-ports"
)

// redirect is the change of one Service port's targetPort from the program to Envoy.
type redirect struct {
	From intstr.IntOrString `json:"from"`
	To   int32              `json:"to"`
}

// redirects are those of a Service, by the number of its TCP port.
type redirects map[int32]redirect

// recorded returns the redirects that are in effect. A targetPort that its owner has changed since
// is the owner's again.
func recorded(s *corev1.Service) redirects {
	var all redirects
	_ = json.Unmarshal([]byte(s.Annotations[redirectsAnnotation]), &all) // none, if it was edited
	out := redirects{}
	for _, p := range tcpPorts(s) {
		if r, ok := all[p.Port]; ok && p.TargetPort == intstr.FromInt32(r.To) {
			out[p.Port] = r
		}
	}
	return out
}

// setRedirects makes these the redirects of a Service, and undoes all others.
func setRedirects(s *corev1.Service, wanted redirects) {
	before := recorded(s)
	for _, p := range tcpPorts(s) {
		if r, ok := wanted[p.Port]; ok {
			p.TargetPort = intstr.FromInt32(r.To)
		} else if r, ok := before[p.Port]; ok {
			p.TargetPort = r.From
		}
	}
	delete(s.Annotations, redirectsAnnotation)
	if len(wanted) > 0 {
		if s.Annotations == nil {
			s.Annotations = map[string]string{}
		}
		text, _ := json.Marshal(wanted) // numbers and strings
		s.Annotations[redirectsAnnotation] = string(text)
	}
}

func tcpPorts(s *corev1.Service) (ports []*corev1.ServicePort) {
	for i := range s.Spec.Ports {
		if p := &s.Spec.Ports[i]; cmp.Or(p.Protocol, corev1.ProtocolTCP) == corev1.ProtocolTCP {
			ports = append(ports, p)
		}
	}
	return ports
}

// servedPorts are the ports at which Envoy accepts connections to the pod's address, in order.
func (a *Addition) servedPorts() (ports []int32) {
	for at := range a.Serve {
		if at.Addr().IsUnspecified() {
			ports = append(ports, int32(at.Port()))
		}
	}
	slices.Sort(ports)
	return ports
}

// listenerFor returns where Envoy accepts connections for a port of the pod's program.
func (a *Addition) listenerFor(port int32) (netip.AddrPort, bool) {
	for _, at := range slices.SortedFunc(maps.Keys(a.Serve), netip.AddrPort.Compare) {
		program := a.Serve[at]
		if local := program.Addr().IsLoopback() || program.Addr().IsUnspecified(); local && at.Addr().IsUnspecified() && int32(program.Port()) == port {
			return at, true
		}
	}
	return netip.AddrPort{}, false
}

// podPort resolves a targetPort as Kubernetes does. It is 0 for a name that the pods do not have.
func (w *Workload) podPort(port int32, target intstr.IntOrString) int32 {
	if target.Type == intstr.Int {
		return cmp.Or(target.IntVal, port)
	}
	for _, c := range slices.Concat(w.template.Spec.Containers, w.template.Spec.InitContainers) {
		for _, p := range c.Ports {
			if p.Name == target.StrVal && cmp.Or(p.Protocol, corev1.ProtocolTCP) == corev1.ProtocolTCP {
				return p.ContainerPort
			}
		}
	}
	return 0
}

// strandedPorts are the ports of a Service that lead to the pods' present Envoy without a redirect
// that could be undone.
func (w *Workload) strandedPorts(s *corev1.Service) (ports []int32) {
	served := strings.Split(w.template.Annotations[serveAnnotation], ",")
	undone := recorded(s)
	for _, p := range tcpPorts(s) {
		if _, ok := undone[p.Port]; !ok && slices.Contains(served, strconv.Itoa(int(w.podPort(p.Port, p.TargetPort)))) {
			ports = append(ports, p.Port)
		}
	}
	return ports
}

// routing is how the ports of one Service are to reach the workload's pods.
type routing struct {
	service *corev1.Service
	wanted  redirects
	// viaEnvoy and direct are the Service's TCP ports that then lead to Envoy, and to the program.
	viaEnvoy, direct []int32
}

// route decides which ports of a Service are redirected to Envoy. A port stays as it is if the
// Service's owner has given Envoy a port of its own, which is how callers are moved step by step.
func (w *Workload) route(s *corev1.Service, a *Addition) (*routing, error) {
	r := &routing{service: s, wanted: redirects{}}
	before := recorded(s)
	original := func(p *corev1.ServicePort) intstr.IntOrString {
		if old, ok := before[p.Port]; ok {
			return old.From
		}
		return p.TargetPort
	}
	targets := lists.Map(tcpPorts(s), func(p *corev1.ServicePort) int32 { return w.podPort(p.Port, original(p)) })
	for i, p := range tcpPorts(s) {
		at, served := a.listenerFor(targets[i])
		_, redirected := before[p.Port]
		switch {
		case slices.Contains(a.servedPorts(), targets[i]):
			r.viaEnvoy = append(r.viaEnvoy, p.Port)
		case !served || !redirected && slices.Contains(targets, int32(at.Port())):
			r.direct = append(r.direct, p.Port)
		case slices.ContainsFunc(s.Spec.IPFamilies, func(f corev1.IPFamily) bool { return (f == corev1.IPv4Protocol) != at.Addr().Is4() }):
			return nil, fmt.Errorf("--serve %s listens in one IP family, but Service %s/%s has %v; use 0.0.0.0 or [::] to match a single-stack Service", at, s.Namespace, s.Name, s.Spec.IPFamilies)
		default:
			r.viaEnvoy = append(r.viaEnvoy, p.Port)
			r.wanted[p.Port] = redirect{From: original(p), To: int32(at.Port())}
		}
	}
	return r, nil
}

// kept are the redirects that are in effect and stay.
func (r *routing) kept() redirects {
	kept := recorded(r.service)
	maps.DeleteFunc(kept, func(port int32, old redirect) bool { return r.wanted[port] != old })
	return kept
}

// servicePatch is the result of a routing as a patch; nil if no port is or was redirected.
func (w *Workload) servicePatch(r *routing) Object {
	next, before := r.service.DeepCopy(), recorded(r.service)
	setRedirects(next, r.wanted)
	var ports []Object
	for _, p := range tcpPorts(next) {
		if r.wanted[p.Port].To != 0 || before[p.Port].To != 0 {
			ports = append(ports, Object{"port": p.Port, "protocol": corev1.ProtocolTCP, "targetPort": p.TargetPort})
		}
	}
	if len(ports) == 0 {
		return nil
	}
	o := w.object("v1", "Service", next.Name)
	o["spec"] = Object{"ports": ports}
	if len(r.wanted) > 0 {
		o["metadata"].(Object)["annotations"] = Object{redirectsAnnotation: next.Annotations[redirectsAnnotation]}
	}
	return o
}

// notes tell which connections to a Service would still bypass Envoy.
func (r *routing) notes(exported bool) []string {
	name := "Service " + r.service.Namespace + "/" + r.service.Name
	switch {
	case !exported && len(r.wanted) > 0:
		return []string{name + " is not exported, so it still points directly to the program, in plaintext; if you export it, run this command again"}
	case !exported:
		return nil
	case len(r.viaEnvoy) == 0:
		return []string{"no port of " + name + " has a targetPort that --serve names, so it does not offer mTLS; expected --serve 0.0.0.0:PORT=TARGETPORT"}
	case len(r.direct) > 0:
		return []string{"port " + numbers(r.direct) + " of " + name + " still points directly to the program, and cannot require mTLS"}
	}
	return nil
}

func numbers(ports []int32) string {
	texts := lists.Map(ports, func(p int32) string { return strconv.Itoa(int(p)) })
	return strings.Join(texts, ",")
}
