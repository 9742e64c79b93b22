package cluster

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strconv"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/rest"
	"k8s.io/klog/v2"

	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/cmd/federator/internal/identity"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/provisioner"
	"github.com/federator/federator/ingress/secretreport"
	"github.com/federator/federator/internal/version"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/kube"
	"github.com/federator/federator/mesh/inject"
	"github.com/federator/federator/peering/svid"
)

// ingressControllerCmd runs in the Deployment of deploy/clusters/components/ingress.
// It has two jobs: it creates the Envoys of each Gateway, and serves the Gateways' Secrets (the report) to the replicas.
func (a *app) ingressControllerCmd() *cobra.Command {
	var pod identity.GatewayPod
	cmd := &cobra.Command{
		Use:    "ingress-controller",
		Short:  "Provision the cluster's Gateways, and pass their Secrets to the replicas (used by the manifests)",
		Hidden: true,
		Args:   usage.Args(cobra.NoArgs),
		RunE:   func(cmd *cobra.Command, _ []string) error { return a.runIngressController(cmd.Context(), &pod) },
	}
	pod.Flags(cmd.Flags(), a.Env)
	return usage.RunsLocally(cmd)
}

func (a *app) runIngressController(ctx context.Context, pod *identity.GatewayPod) error {
	log := a.Logger(cli.Log{Level: "info", Format: "json"})
	klog.SetSlogLogger(log)                   // redirect client-go's log
	keeper, err := pod.Keeper(a.App, log, "") // renews the pod's certificate, without a directory for it
	if err != nil {
		return err
	}
	region, cluster := pod.Place()
	secretServer := &secretreport.Server{TrustDomain: keeper.ID.TrustDomain, Region: region, Log: log}
	config := provisioner.Config{
		Namespace: keeper.ID.Namespace, Cluster: cluster, Report: secretServer, Log: log,
		EnvoyImage: cmp.Or(a.Env(ingress.EnvoyImageVariable), inject.DefaultEnvoyImage),
		OpenShift:  a.Env(ingress.OpenShiftVariable) == "true",
	}
	if err := connectController(&config); err != nil {
		return err
	}
	if config.Image, err = imageOf(ctx, config.Core, config.Namespace, a.Env("POD_NAME"), log); err != nil {
		return err
	}
	controller, err := provisioner.New(config)
	if err != nil {
		return err
	}
	secretServer.Authenticate = controller.Authenticate
	keeper.Retryable = wait.AnyError
	keeper.Take = func(renewed svid.Bundle) error { // receives each new certificate
		secretServer.SetCertificate(renewed)
		return nil
	}
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return keeper.Run(ctx) })
	g.Go(func() error { return controller.Run(ctx) })
	g.Go(func() error { return serveReport(ctx, secretServer, log) })
	return g.Wait()
}

// connectController fills in the clients of the pod's API server.
func connectController(c *provisioner.Config) error {
	restConfig, err := kube.Connect(kube.Access{}, version.Build())
	if err != nil {
		return err
	}
	cluster, err := kube.New(restConfig)
	if err != nil {
		return err
	}
	c.API, c.Core = cluster, cluster.Core
	if c.Dynamic, err = dynamic.NewForConfig(restConfig); err != nil {
		return err
	}
	noTimeout := rest.CopyConfig(restConfig)
	noTimeout.Timeout = 0 // a timeout would end every watch
	if c.Watches, err = kubernetes.NewForConfig(noTimeout); err != nil {
		return err
	}
	c.Metadata, err = metadata.NewForConfig(noTimeout)
	return err
}

// imageOf returns the image of a pod's container "federator", or of its first container if none has that name.
func imageOf(ctx context.Context, client kubernetes.Interface, namespace, name string, log *slog.Logger) (string, error) {
	var pod *corev1.Pod
	err := wait.Retry(ctx, log, "read the controller's own pod", wait.AnyError, func() (err error) {
		pod, err = client.CoreV1().Pods(namespace).Get(ctx, name, metav1.GetOptions{})
		return err
	})
	if err != nil {
		return "", err
	}
	i := slices.IndexFunc(pod.Spec.Containers, func(c corev1.Container) bool { return c.Name == "federator" })
	return pod.Spec.Containers[max(i, 0)].Image, nil
}

// serveReport serves the Gateways' Secrets to the replicas. An open port makes the pod ready, so it waits for them first.
func serveReport(ctx context.Context, server *secretreport.Server, log *slog.Logger) error {
	if !server.Await(ctx) {
		return nil
	}
	l, err := net.Listen("tcp", ":"+strconv.Itoa(ingress.ReportPort))
	if err != nil {
		return fmt.Errorf("listen for the replicas: %w", err)
	}
	log.Info("the ingress controller is ready")
	return server.Serve(ctx, l)
}
