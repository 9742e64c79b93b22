// Package localsource describes a Kubernetes cluster to a [localcatalog.Catalog]: its Services, EndpointSlices,
// pods and ServiceCIDRs. The routes and policies come from package objectsync.
package localsource

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/kube"
	"github.com/federator/federator/kube/keptname"
	"github.com/federator/federator/mesh/localcatalog"
)

const (
	// byService is the index of EndpointSlices by their Service, "NAMESPACE/NAME".
	byService = "federator.dev/local-service"
	// The ServiceCIDRs are listed and not watched, because they rarely change and older clusters lack them. The
	// catalog covers the addresses outside them anyway.
	rangesEvery, rangesTimeout = 5 * time.Minute, 5 * time.Second
	// complainEvery is how often a source that is not ready says what it waits for.
	complainEvery = 30 * time.Second
)

// Source is a catalog that follows a cluster. It becomes ready when the informers have synced, and
// [Source.SetObjects] has been called.
type Source struct {
	*localcatalog.Catalog
	client   kubernetes.Interface
	log      *slog.Logger
	sidecars bool

	// reading lets only one handler at a time read the stores, so that an older state never replaces a newer one.
	reading  sync.Mutex
	services cache.Indexer
	slices   cache.Indexer
	// pods is nil without sidecars.
	pods cache.Indexer

	awaited    []awaited
	hasObjects func()
}

// awaited is something without which the catalog is not ready.
type awaited struct {
	what string
	done <-chan struct{}
}

// New asks the cluster's informers for what the source needs. Call it before the cluster runs.
// Only sidecars need the pods and the ServiceCIDRs.
func New(cluster *kube.Cluster, config localcatalog.Config, sidecars bool, log *slog.Logger) (*Source, error) {
	services := cluster.CoreInformers.Core().V1().Services().Informer()
	endpointSlices := cluster.CoreInformers.Discovery().V1().EndpointSlices().Informer()
	if err := endpointSlices.AddIndexers(cache.Indexers{byService: indexSlice}); err != nil {
		return nil, err
	}
	s := &Source{Catalog: localcatalog.New(config), client: cluster.Core, log: log, services: services.GetIndexer(), slices: endpointSlices.GetIndexer()}
	s.sidecars = sidecars
	type followed struct {
		resource string
		informer cache.SharedIndexInformer
		handler  cache.ResourceEventHandler
	}
	all := []followed{{"services", services, s.serviceHandler()}, {"endpointslices", endpointSlices, s.serviceHandler()}}
	if sidecars {
		pods := cluster.CoreInformers.Core().V1().Pods().Informer()
		if err := pods.AddIndexers(cache.Indexers{withKill: indexKill}); err != nil {
			return nil, err
		}
		s.pods = pods.GetIndexer()
		all = append(all, followed{"pods", pods, s.podHandler()})
	}
	for _, one := range all {
		registration, err := one.informer.AddEventHandler(one.handler)
		if err != nil {
			return nil, err
		}
		s.awaited = append(s.awaited, awaited{one.resource, registration.HasSyncedChecker().Done()})
	}
	objects := make(chan struct{})
	s.awaited, s.hasObjects = append(s.awaited, awaited{"routes and policies", objects}), sync.OnceFunc(func() { close(objects) })
	return s, nil
}

// SetObjects replaces the cluster's routes and policies.
func (s *Source) SetObjects(o localcatalog.Objects) {
	s.Catalog.SetObjects(o)
	s.hasObjects()
}

// Run works until ctx ends.
func (s *Source) Run(ctx context.Context) error {
	var following sync.WaitGroup
	defer following.Wait()
	following.Go(func() { s.Catalog.Run(ctx) })
	if !s.await(ctx) {
		return nil
	}
	s.readRanges(ctx)
	s.SetReady()
	for wait.For(ctx, rangesEvery) {
		s.readRanges(ctx)
	}
	return nil
}

// await returns false if ctx ends.
func (s *Source) await(ctx context.Context) bool {
	complain := time.NewTicker(complainEvery)
	defer complain.Stop()
	for pending := s.awaited; len(pending) > 0; {
		select {
		case <-ctx.Done():
			return false
		case <-pending[0].done:
			pending = pending[1:]
		case <-complain.C:
			s.log.Warn("no sidecar or Gateway is served until the cluster has been read; run federator check", "waiting_for", pending[0].what)
		}
	}
	return true
}

func (s *Source) readRanges(ctx context.Context) {
	if !s.sidecars {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, rangesTimeout)
	defer cancel()
	list, err := s.client.NetworkingV1().ServiceCIDRs().List(ctx, metav1.ListOptions{})
	if err != nil {
		s.log.Debug("cannot list the ServiceCIDRs; using the networks around the cluster IPs", "error", err)
		return
	}
	var networks []netip.Prefix
	for _, item := range list.Items {
		for _, written := range item.Spec.CIDRs {
			if network, err := netip.ParsePrefix(written); err == nil {
				networks = append(networks, network)
			}
		}
	}
	s.SetServiceRanges(networks)
}

func indexSlice(object any) ([]string, error) {
	if name := serviceNameOf(object); name.Name != "" {
		return []string{name.String()}, nil
	}
	return nil, nil
}

// serviceNameOf returns the name of a Service, or that of an EndpointSlice's Service. A pods Service is part of the Service that it copies.
func serviceNameOf(object any) catalog.ServiceName {
	switch o := object.(type) {
	case cache.DeletedFinalStateUnknown:
		return serviceNameOf(o.Obj)
	case *corev1.Service:
		return catalog.ServiceName{Namespace: o.Namespace, Name: keptname.OwnerOf(o)}
	case *discoveryv1.EndpointSlice:
		return catalog.ServiceName{Namespace: o.Namespace, Name: keptname.ServiceOf(o)}
	}
	return catalog.ServiceName{}
}

func (s *Source) serviceHandler() cache.ResourceEventHandler {
	read := func(object any) { s.readService(serviceNameOf(object)) }
	return cache.ResourceEventHandlerFuncs{
		AddFunc: read, DeleteFunc: read,
		UpdateFunc: func(old, next any) {
			read(next)
			if serviceNameOf(old) != serviceNameOf(next) {
				read(old)
			}
		},
	}
}

func (s *Source) readService(name catalog.ServiceName) {
	s.reading.Lock()
	defer s.reading.Unlock()
	object, _, _ := s.services.GetByKey(name.String())
	service, exists := object.(*corev1.Service)
	if !exists || service.Spec.Type == corev1.ServiceTypeExternalName {
		s.DeleteService(name)
		return
	}
	var endpointSlices []*discoveryv1.EndpointSlice
	found, _ := s.slices.ByIndex(byService, name.String()) // the index is there
	for _, slice := range found {
		endpointSlices = append(endpointSlices, slice.(*discoveryv1.EndpointSlice))
	}
	slices.SortFunc(endpointSlices, byName)
	converted := convertService(service, endpointSlices)
	if !s.sidecars { // the catalog would wait for the pod of each endpoint
		for i := range converted.Endpoints {
			converted.Endpoints[i].Pod = ""
		}
	}
	s.SetService(converted)
}

func (s *Source) podHandler() cache.ResourceEventHandler {
	remove := func(object any) {
		if name, err := cache.DeletionHandlingObjectToName(object); err == nil {
			s.DeletePod(sidecar.PodName{Namespace: name.Namespace, Name: name.Name})
		}
	}
	put := func(object any) {
		// A finished pod still reports its address, which another pod may have by now.
		if pod := object.(*corev1.Pod); pod.Status.Phase == corev1.PodSucceeded || pod.Status.Phase == corev1.PodFailed {
			remove(pod)
		} else {
			s.SetPod(convertPod(pod))
		}
	}
	return cache.ResourceEventHandlerFuncs{AddFunc: put, DeleteFunc: remove, UpdateFunc: func(_, next any) { put(next) }}
}
