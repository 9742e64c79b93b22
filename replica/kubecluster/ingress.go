package kubecluster

import (
	"fmt"
	"net"
	"strconv"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/secretreport"
	"github.com/federator/federator/replica/kubesync"
	"github.com/federator/federator/replica/objectsync"
)

func (c Config) hasIngress() bool { return c.Ingress != nil && c.Ingress.Cluster() != nil }

// openIngress creates the syncer of the cluster's Gateway API resources, and the client that receives the ingress controller's
// report on the Secrets that they refer to.
func (k *Cluster) openIngress(api *objectsync.ClusterAPI) (err error) {
	log := k.Log.WithGroup("kube")
	k.report = &secretreport.Client{
		Address:    k.controllerAddress,
		TLS:        k.TLS,
		Controller: identity.WorkloadID(k.Members.TrustDomain, k.Namespace, ingress.ComponentName),
		Region:     k.self.Region,
		TokenFile:  ingress.TokenFile,
		Receive:    func(r secretreport.Report) { k.gateways.Receive(r) },
		Log:        log,
	}
	k.gateways, err = kubesync.New(kubesync.Config{
		API: api, CRD: api.CRD, Client: api.Interface, Core: k.API.CoreInformers, Cluster: k.self.Cluster, Store: k.Ingress,
		Leading: k.Writer.Leading, ControllerFault: k.report.Fault, Log: log,
	})
	return err
}

func (k *Cluster) controllerAddress() (string, error) {
	service, err := k.API.CoreInformers.Core().V1().Services().Lister().Services(k.Namespace).Get(ingress.ComponentName)
	if err != nil {
		return "", fmt.Errorf("find the Service %s/%s: %w", k.Namespace, ingress.ComponentName, err)
	}
	return net.JoinHostPort(service.Spec.ClusterIP, strconv.Itoa(ingress.ReportPort)), nil
}
