// Package kubesync connects the compiler of a replica to its Kubernetes cluster. It gives the compiler the cluster's
// objects and the ingress controller's report, and writes the statuses back.
//
// The compiler becomes ready only with the first report. A replica that starts while the controller is down therefore
// serves no Gateway, and Envoys keep the configuration that they have.
package kubesync

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/informers"
	gateway "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/compile"
	"github.com/federator/federator/ingress/kubefeed"
	"github.com/federator/federator/ingress/secretreport"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/kube"
)

// The rate of status updates, in the cluster and in one namespace.
const (
	clusterStatusEvery   = 20 * time.Millisecond
	namespaceStatusEvery = 40 * time.Millisecond
	statusBurst          = 50
)

// Config holds the dependencies of a [Syncer].
type Config struct {
	API kubefeed.API
	// CRD is [objectsync.ClusterAPI.CRD].
	CRD func(ctx context.Context, name string) (*metav1.ObjectMeta, error)
	// Client writes the statuses.
	Client dynamic.Interface
	// Core is run by the caller.
	Core    informers.SharedInformerFactory
	Cluster string
	Store   *compile.Store
	// Leading reports whether this replica is the cluster's writer.
	Leading func() bool
	// ControllerFault is [secretreport.Client.Fault].
	ControllerFault func() (time.Time, error)
	Log             *slog.Logger
}

// Syncer follows a cluster for one replica.
type Syncer struct {
	Config
	source   *compile.Source
	feed     *kubefeed.Feed
	delayer  *delayer
	statuses *kube.StatusWriter

	hasPolicies, ready atomic.Bool
	// versions is the condition SupportedVersion, or nil before the CRDs have been read.
	versions atomic.Pointer[metav1.Condition]

	mu     sync.Mutex
	report secretreport.Report
}

// New returns a Syncer. Call it before the informers of Core run.
func New(c Config) (*Syncer, error) {
	s := &Syncer{Config: c, source: c.Store.Cluster()}
	controllerDown := func() bool {
		_, err := c.ControllerFault()
		return err != nil
	}
	s.delayer = newDelayer(controllerDown, func() bool { return s.feed.PoliciesAreStale() })
	statusLimit := kube.NewWriteLimiter(clusterStatusEvery, statusBurst, namespaceStatusEvery, statusBurst)
	s.statuses = kube.NewStatusWriter(statusLimit, c.Log, s.nextStatus)
	core := c.Core.Core().V1()
	configMaps := core.ConfigMaps().Informer()
	err := configMaps.SetTransform(onlyAuthorities)
	if err != nil {
		return nil, err
	}
	s.feed, err = kubefeed.New(kubefeed.Config{
		API: c.API, Kinds: kubefeed.AllKinds(), Cluster: c.Cluster, Source: s.source, Log: c.Log,
		Namespaces: core.Namespaces().Informer(), ConfigMaps: configMaps, Admit: s.delayer.admit, Changed: s.changed,
	})
	if err != nil {
		return nil, err
	}
	s.feed.Expect("traffic policies", s.hasPolicies.Load)
	s.feed.Expect("the ingress controller", func() bool { return s.latest().Secrets != nil })
	return s, kubefeed.Follow(s.feed, "services", core.Services().Informer(), s.setService)
}

// onlyAuthorities keeps the rest of the cluster's ConfigMaps out of memory.
func onlyAuthorities(object any) (any, error) {
	config, ok := object.(*corev1.ConfigMap)
	if !ok {
		return nil, errors.New("expected a ConfigMap")
	}
	return &corev1.ConfigMap{
		ObjectMeta: metav1.ObjectMeta{Namespace: config.Namespace, Name: config.Name, ResourceVersion: config.ResourceVersion},
		Data:       map[string]string{kubefeed.AuthoritiesKey: config.Data[kubefeed.AuthoritiesKey]},
	}, nil
}

// Run works until ctx ends.
func (s *Syncer) Run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { s.statuses.Run(ctx) })
	running.Go(func() { s.feed.Run(ctx) })
	running.Go(func() { s.followVersions(ctx) })
	if !s.feed.Await(ctx) {
		return nil
	}
	s.delayer.start()
	s.source.SetReady()
	running.Go(func() { s.delayer.run(ctx) })
	s.ready.Store(true)
	s.followStatuses(ctx)
	return nil
}

// followStatuses queues the objects whose status has changed, and all of them when the replica becomes the writer.
func (s *Syncer) followStatuses(ctx context.Context) {
	watcher := s.source.Watch()
	defer watcher.Close()
	for led := false; ; {
		leading := s.Leading()
		if leading && !led {
			for _, k := range s.feed.Kinds {
				s.queueStatuses(s.feed.Keys(k.Name)...)
			}
		}
		led = leading
		select {
		case <-ctx.Done():
			return
		case <-watcher.Changed():
			s.queueStatuses(watcher.Take()...)
		case <-wait.NextPoll(ctx, time.Second):
		}
	}
}

func (s *Syncer) queueStatuses(keys ...compile.Key) {
	for _, key := range keys {
		s.statuses.Add(kube.StatusKey{Kind: string(key.Kind), Namespace: key.Name.Namespace, Name: key.Name.Name})
	}
}

// nextStatus returns nil if an object needs no update now.
func (s *Syncer) nextStatus(queued kube.StatusKey) *kube.StatusUpdate {
	kind := traffic.Kind(queued.Kind)
	key := compile.Key{Kind: kind, Name: traffic.Name{Namespace: queued.Namespace, Name: queued.Name}}
	object := s.feed.Object(key)
	if object == nil || !s.ready.Load() || !s.Leading() || !s.feed.InEffect(key, object) {
		return nil
	}
	compiled := s.source.Status(key)
	if versions := s.versions.Load(); versions != nil && compiled != nil && compiled.Class != nil {
		compiled = &compile.Status{Class: &gateway.GatewayClassStatus{Conditions: append(slices.Clip(compiled.Class.Conditions), *versions)}}
	}
	status := merge(kind, object, compiled, s.invalidParameters(key), time.Now())
	if status == nil || reflect.DeepEqual(status, object.Object["status"]) {
		return nil
	}
	i := slices.IndexFunc(s.feed.Kinds, func(k kubefeed.Kind) bool { return k.Name == kind })
	return &kube.StatusUpdate{Kind: queued.Kind, Object: object, Status: status, Write: func(ctx context.Context) error {
		return kube.WriteStatus(ctx, s.Client.Resource(s.feed.Kinds[i].Resource), ingress.FieldManager, object, status)
	}}
}

func (s *Syncer) latest() secretreport.Report {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.report
}

// Receive takes a report of the controller. Only one goroutine may call it.
func (s *Syncer) Receive(next secretreport.Report) {
	old := s.latest()
	for _, name := range secretreport.Changed(old.Secrets, next.Secrets) {
		s.source.SetSecret(name, next.Secrets[name])
	}
	s.delayer.setKnown(next.Secrets)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.report = next
	for _, key := range secretreport.Changed(old.States, next.States) {
		s.applyState(key)
	}
}

// changed handles an event of an object.
func (s *Syncer) changed(key compile.Key) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.applyState(key)
}

// applyState passes on what the report says about an object, and queues its status. The caller holds the lock.
func (s *Syncer) applyState(key compile.Key) {
	defer s.queueStatuses(key)
	if key.Kind != compile.Gateway {
		return
	}
	if state := s.stateOf(s.report, key); state != nil {
		s.source.SetDeployment(key.Name, &state.Deployment)
	} else {
		s.source.SetDeployment(key.Name, nil)
	}
}

// stateOf returns nil if the report knows only an earlier object of that name.
func (s *Syncer) stateOf(report secretreport.Report, key compile.Key) *secretreport.State {
	state := report.States[key]
	object := s.feed.Object(key)
	if state == nil || object == nil || state.UID != object.GetUID() {
		return nil
	}
	return state
}

// invalidParameters says what is wrong with the parameters of a Gateway or a GatewayClass, or returns "".
func (s *Syncer) invalidParameters(key compile.Key) string {
	if state := s.stateOf(s.latest(), key); state != nil && state.Reason == gateway.GatewayReasonInvalidParameters {
		return state.Message
	}
	return ""
}

func (s *Syncer) setService(name traffic.Name, service *corev1.Service) {
	if service == nil {
		s.source.SetService(name, nil)
		return
	}
	converted := &compile.Service{ExternalName: service.Spec.Type == corev1.ServiceTypeExternalName}
	for _, p := range service.Spec.Ports {
		if p.Protocol == corev1.ProtocolTCP {
			converted.Ports = append(converted.Ports, traffic.Port{Number: uint16(p.Port), Name: p.Name})
			converted.Declare(uint16(p.Port), p.Name, *cmp.Or(p.AppProtocol, new(string)))
		}
	}
	s.source.SetService(name, converted)
}
