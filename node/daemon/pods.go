package daemon

import (
	"cmp"
	"errors"
	"maps"
	"net/netip"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/mesh/cni"
	"github.com/federator/federator/mesh/inject"
	"github.com/federator/federator/mesh/sockets"
)

// rememberFor is how long the address of a pod that has ended is known. Servers remember a caller for as long.
const rememberFor = 6 * time.Hour

// pod is what the daemon needs to know of one.
type pod struct {
	uid string
	// name and workload are NAMESPACE/NAME. hasOwner is false for a pod that nothing would replace.
	name, workload string
	hasOwner       bool
	// hasSidecar is true if an Envoy makes and reports its calls, and isGateway if it only carries those of other networks.
	hasSidecar, isGateway, hasHostNetwork bool
	// probesPerSecond is how often the kubelet sends it a request.
	probesPerSecond float64
	// ended is zero while it runs.
	ended time.Time
}

// pods follows those of the node.
type pods struct {
	informer cache.SharedIndexInformer
	// changed wakes the loop that watches the servers.
	changed chan struct{}

	mu        sync.Mutex
	byAddress map[netip.Addr]pod
	// processes has one process of each pod, by its UID, as of searched.
	processes map[string]int
	searched  time.Time
}

func newPods(client kubernetes.Interface, node string) (*pods, error) {
	onNode := fields.OneTermEqualSelector("spec.nodeName", node)
	list := cache.NewListWatchFromClient(client.CoreV1().RESTClient(), "pods", metav1.NamespaceAll, onNode)
	p := &pods{
		informer:  cache.NewSharedIndexInformer(list, &corev1.Pod{}, 0, nil),
		changed:   make(chan struct{}, 1),
		byAddress: map[netip.Addr]pod{},
	}
	_, err := p.informer.AddEventHandler(cache.ResourceEventHandlerFuncs{
		AddFunc:    func(object any) { p.note(object, false) },
		UpdateFunc: func(_, object any) { p.note(object, false) },
		DeleteFunc: func(object any) { p.note(object, true) },
	})
	return p, err
}

func (p *pods) note(object any, isDeleted bool) {
	if gone, isGone := object.(cache.DeletedFinalStateUnknown); isGone {
		object = gone.Obj
	}
	o := object.(*corev1.Pod)
	next := describe(o)
	if isDeleted || o.Status.Phase == corev1.PodSucceeded || o.Status.Phase == corev1.PodFailed {
		next.ended = time.Now()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, ip := range o.Status.PodIPs {
		address, err := netip.ParseAddr(ip.IP)
		known, isKnown := p.byAddress[address]
		isTaken := isKnown && known.uid != next.uid && !next.ended.IsZero() // the next pod already has the address
		if err == nil && !isTaken && (known.ended.IsZero() || next.ended.IsZero()) {
			p.byAddress[address] = next
		}
	}
	maps.DeleteFunc(p.byAddress, func(_ netip.Addr, old pod) bool { return !old.ended.IsZero() && time.Since(old.ended) > rememberFor })
	wait.Wake(p.changed)
}

// runOfCronJob ends the name of a Job that a CronJob has made.
var runOfCronJob = regexp.MustCompile(`-\d{8,}$`)

func describe(o *corev1.Pod) pod {
	p := pod{
		uid:            string(o.UID),
		name:           o.Namespace + "/" + o.Name,
		workload:       o.Namespace + "/" + o.Name,
		hasSidecar:     o.Labels[inject.InjectedLabel] != "",
		isGateway:      o.Spec.ServiceAccountName == catalog.GatewayAccount,
		hasHostNetwork: o.Spec.HostNetwork,
	}
	if owner := metav1.GetControllerOf(o); owner != nil {
		p.hasOwner = true
		p.workload = o.Namespace + "/" + owner.Name
		switch owner.Kind {
		case "ReplicaSet": // each deploy has a new one
			p.workload = strings.TrimSuffix(p.workload, "-"+cmp.Or(o.Labels["pod-template-hash"], o.Labels["rollouts-pod-template-hash"]))
		case "Job":
			p.workload = runOfCronJob.ReplaceAllString(p.workload, "")
		}
	}
	for _, c := range slices.Concat(o.Spec.InitContainers, o.Spec.Containers) {
		for _, probe := range []*corev1.Probe{c.ReadinessProbe, c.LivenessProbe} {
			if probe != nil && (probe.HTTPGet != nil || probe.GRPC != nil) { // a TCP probe sends nothing, and so is no call anyway
				p.probesPerSecond += 1 / float64(max(1, probe.PeriodSeconds))
			}
		}
	}
	return p
}

// at returns the pod that has an address, or that had it last. Of the pods in the node's own network, it returns any.
func (p *pods) at(address netip.Addr) (pod, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	found, isKnown := p.byAddress[address]
	return found, isKnown
}

// all returns the pods by their addresses, also those that have ended.
func (p *pods) all() map[netip.Addr]pod {
	p.mu.Lock()
	defer p.mu.Unlock()
	return maps.Clone(p.byAddress)
}

// open returns the network namespace of a pod, which the caller must close.
func (p *pods) open(uid string) (sockets.Namespace, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	isOfPod := func(pid int) bool { return cni.PodOf("/proc/"+strconv.Itoa(pid)) == uid }
	if !isOfPod(p.processes[uid]) && time.Since(p.searched) > time.Second {
		p.processes = findProcesses()
		p.searched = time.Now()
	}
	pid := p.processes[uid]
	namespace, err := sockets.OpenNamespace(pid)
	if pid == 0 || !isOfPod(pid) { // it may have ended, and another process may have got its number
		namespace.Close()
		return sockets.Namespace{}, errors.New("no process of the pod runs on the node")
	}
	return namespace, err
}

// openClients is for [rescue.Clients]. A sidecar finds other endpoints by itself, and a gateway's connections end with those of its clients.
func (p *pods) openClients(addresses map[netip.Addr]bool) (namespaces []sockets.Namespace) {
	opened := map[string]bool{}
	for address, one := range p.all() {
		isPlain := !one.hasSidecar && !one.isGateway && !one.hasHostNetwork
		if addresses != nil && !addresses[address] || !one.ended.IsZero() || !isPlain || opened[one.uid] {
			continue
		}
		opened[one.uid] = true
		if namespace, err := p.open(one.uid); err == nil { // a pod without processes has no connections
			namespaces = append(namespaces, namespace)
		}
	}
	return namespaces
}

// findProcesses returns one process of each pod. The one with the lowest number is usually its sandbox, which lasts longest.
func findProcesses() map[string]int {
	found := map[string]int{}
	entries, _ := os.ReadDir("/proc") // without it, no pod is found
	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if err != nil {
			continue
		}
		if uid := cni.PodOf("/proc/" + entry.Name()); uid != "" {
			found[uid] = min(cmp.Or(found[uid], pid), pid)
		}
	}
	return found
}
