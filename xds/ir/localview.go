package ir

import (
	"net/netip"
	"reflect"
	"strings"
	"sync"
	"time"

	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/locality"
)

// localScope follows NAME.NAMESPACE in the clusters of a local Service. No federated name has a third label like it.
const localScope = ".local"

// LocalView is the directory of the replica's own cluster as xDS needs it. It compiles only the Services that a
// sidecar has asked for. One goroutine updates it, and all streams read it.
type LocalView struct {
	Directory   sidecar.Directory
	trustDomain string

	mu sync.Mutex
	// services has each Service by consumer; see [sidecar.Destination].
	services map[catalog.ServiceName]map[string]*Service
	expiring map[catalog.ServiceName]time.Time
}

func NewLocalView(d sidecar.Directory, trustDomain string) *LocalView {
	return &LocalView{
		Directory:   d,
		trustDomain: trustDomain,
		services:    map[catalog.ServiceName]map[string]*Service{},
		expiring:    map[catalog.ServiceName]time.Time{},
	}
}

// Service returns a Service as the callers in a consumer's namespace see it, or nil. A nil view has none.
func (l *LocalView) Service(name catalog.ServiceName, consumer string) *Service {
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if s := l.services[name][consumer]; s != nil {
		return s
	}
	return l.compile(name, consumer, time.Now())
}

// compile stores the latest state of a Service. The caller holds the mutex.
func (l *LocalView) compile(name catalog.ServiceName, consumer string, now time.Time) *Service {
	in := locality.Input{Service: l.Directory.Service(name, consumer), Conditions: l.Directory.Conditions()}
	if in.Service == nil {
		delete(l.services[name], consumer)
		if len(l.services[name]) == 0 {
			delete(l.services, name)
		}
		return nil
	}
	scope := localScope
	if consumer != "" {
		scope += "." + consumer
	}
	s := nextService(in, l.services[name][consumer], scope, l.trustDomain, now)
	if l.services[name] == nil {
		l.services[name] = map[string]*Service{}
	}
	l.services[name][consumer] = s
	Put(l.expiring, name, wait.Earliest(l.expiring[name], s.expires))
	return s
}

// LookupTopics returns the topics of the addresses, pods and egress rules that have changed.
func LookupTopics(ch sidecar.Changes) map[Topic]bool {
	changed := map[Topic]bool{}
	for _, address := range ch.Addresses {
		changed[Topic{Aspect: DestinationOf, Address: address}] = true
	}
	for _, pod := range ch.Pods {
		changed[PodTopic(pod)] = true
	}
	for _, namespace := range ch.Egress {
		changed[EgressTopic(namespace)] = true
	}
	return changed
}

// Take applies changes of the directory, and returns the topics that they affect.
func (l *LocalView) Take(ch sidecar.Changes, now time.Time) map[Topic]bool {
	changed := LookupTopics(ch)
	l.mu.Lock()
	defer l.mu.Unlock()
	if ch.All {
		changed[Topic{Aspect: AnyLocal}] = true
		for name := range l.services {
			l.update(name, now, changed)
		}
	}
	for _, name := range ch.Services {
		l.update(name, now, changed)
	}
	return changed
}

// Expire rebuilds the Services of which a part has expired. A nil view has none.
func (l *LocalView) Expire(now time.Time) map[Topic]bool {
	if l == nil {
		return nil
	}
	changed := map[Topic]bool{}
	l.mu.Lock()
	defer l.mu.Unlock()
	for name, at := range l.expiring {
		if !now.Before(at) {
			l.update(name, now, changed)
		}
	}
	return changed
}

func (l *LocalView) update(name catalog.ServiceName, now time.Time, changed map[Topic]bool) {
	delete(l.expiring, name)
	reconfigured := len(l.services[name]) == 0 // a client may be waiting for it
	for consumer, old := range l.services[name] {
		next := l.compile(name, consumer, now)
		reconfigured = reconfigured || next == nil || !reflect.DeepEqual(&old.Config, &next.Config)
	}
	changed[Topic{Aspect: EndpointsOf, Service: name}] = true
	if reconfigured {
		changed[Topic{Aspect: ConfigOf, Service: name}] = true
	}
}

// PodTopic is the topic of [sidecar.Directory.Pod].
func PodTopic(pod sidecar.PodName) Topic {
	return Topic{Aspect: PodOf, Service: catalog.ServiceName{Namespace: pod.Namespace, Name: pod.Name}}
}

// EgressTopic is the topic of [sidecar.Directory.Egress].
func EgressTopic(namespace string) Topic {
	return Topic{Aspect: EgressOf, Service: catalog.ServiceName{Namespace: namespace}}
}

// ParseLocalCluster reads the name of a cluster of a [LocalView].
func ParseLocalCluster(cluster string) (name catalog.ServiceName, consumer string, ok bool) {
	host, _, _ := strings.Cut(cluster, ":")
	labels := strings.SplitN(host, ".", 4)
	if len(labels) < 3 || "."+labels[2] != localScope {
		return name, "", false
	}
	if len(labels) == 4 {
		consumer = labels[3]
	}
	return catalog.ServiceName{Name: labels[0], Namespace: labels[1]}, consumer, true
}

// Collector returns the service to which a sidecar sends spans: the federated one, or else the Service of its cluster.
func (v *View) Collector(name catalog.ServiceName) *Service {
	if s := v.Service(name); s != nil {
		return s
	}
	return v.Local.Service(name, "")
}

// AddIPv4Fallbacks lets Envoy try the IPv4 address of each dual-stack pod or Service whose IPv6 address fails. Many
// programs listen only on IPv4. A client would fall back by itself, but its connection to a sidecar always succeeds.
func (l *LocalView) AddIPv4Fallbacks(localities []*endpointv3.LocalityLbEndpoints) {
	for _, group := range localities {
		for _, e := range group.GetLbEndpoints() {
			socket := e.GetEndpoint().GetAddress().GetSocketAddress()
			ip, _ := netip.ParseAddr(socket.GetAddress())
			if fallback := l.Directory.IPv4Of(ip); fallback.IsValid() {
				at := netip.AddrPortFrom(fallback, uint16(socket.GetPortValue()))
				e.GetEndpoint().AdditionalAddresses = []*endpointv3.Endpoint_AdditionalAddress{{Address: SocketAt(at)}}
			}
		}
	}
}
