package kubecluster

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"strconv"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/tools/cache"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/ingress"
	"github.com/federator/federator/internal/ingress/kubesync"
	"github.com/federator/federator/internal/ingress/secretreport"
	"github.com/federator/federator/internal/kinds/objectsync"
)

func (c Config) hasIngress() bool { return c.Ingress != nil && c.Ingress.Cluster() != nil }

// openIngress prepares the reading of the cluster's Gateways, and of the ingress controller's report.
func (k *Cluster) openIngress(client dynamic.Interface) (err error) {
	log := k.Log.WithGroup("kube")
	k.report = &secretreport.Client{
		Address:    k.controllerAddress,
		TLS:        k.TLS,
		Controller: identity.WorkloadID(k.Members.TrustDomain, cmp.Or(k.Namespace, DefaultNamespace), ingress.ComponentName),
		Region:     k.self.Region,
		TokenFile:  ingress.TokenFile,
		Receive:    func(r secretreport.Report) { k.gateways.Receive(r) },
		Log:        log,
	}
	k.gateways, err = kubesync.New(kubesync.Config{
		API: k.API, Dynamic: client, Core: k.API.CoreInformers, Cluster: k.self.Cluster, Store: k.Ingress,
		Leading: k.Writer.Leading, ControllerFault: k.report.Fault, Log: log,
	})
	return err
}

func (k *Cluster) controllerAddress() (string, error) {
	namespace := cmp.Or(k.Namespace, DefaultNamespace)
	service, err := k.API.CoreInformers.Core().V1().Services().Lister().Services(namespace).Get(ingress.ComponentName)
	if err != nil {
		return "", fmt.Errorf("find the Service %s/%s: %w", namespace, ingress.ComponentName, err)
	}
	return net.JoinHostPort(service.Spec.ClusterIP, strconv.Itoa(ingress.ReportPort)), nil
}

// sharedInformers gives objectsync the informers that run for ingress. A second one for a resource would double the
// memory, and might miss the new list that follows an outage, which [kube.Cluster] tracks for each resource.
type sharedInformers struct {
	objectsync.API
	gateways *kubesync.Syncer
}

func (s sharedInformers) NewInformer(resource schema.GroupVersionResource) cache.SharedIndexInformer {
	if informer := s.gateways.Informer(resource); informer != nil {
		return runningInformer{informer}
	}
	return s.API.NewInformer(resource)
}

// runningInformer is run by its owner.
type runningInformer struct{ cache.SharedIndexInformer }

func (runningInformer) RunWithContext(context.Context) {}
