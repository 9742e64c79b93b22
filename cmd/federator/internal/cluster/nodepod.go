package cluster

import (
	"errors"
	"log/slog"
	"os"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/federator/federator/catalog/kubenames"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/deploy"
	"github.com/federator/federator/mesh/cni"
	"github.com/federator/federator/mesh/inject"
	"github.com/federator/federator/node/daemon"
)

// nodePodCmd takes its parts from variables, because kustomize merges those of two components, but replaces arguments.
func (a *app) nodePodCmd() *cobra.Command {
	return &cobra.Command{
		Use:         "node-pod",
		Short:       "Run a node's daemon, capture its injected pods, or both (used by the manifests)",
		Hidden:      true,
		Annotations: usage.WithLocal(nil),
		Args:        usage.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			node := a.Env("NODE_NAME")
			if node == "" {
				return errors.New("NODE_NAME is not set; this command runs only in the DaemonSet " + kubenames.NodeDaemon)
			}
			captures := a.Env(inject.CaptureVariable) == inject.CaptureCNI
			namespace := a.Env(deploy.NodeNamespaceVariable)
			if !captures && namespace == "" {
				return errors.New("the DaemonSet has nothing to do; add the kustomize component node-daemon, or remove the component node")
			}
			config, err := rest.InClusterConfig()
			if err != nil {
				return err
			}
			client, err := kubernetes.NewForConfig(config)
			if err != nil {
				return err
			}
			program, err := os.Executable()
			if err != nil {
				return err
			}
			log := slog.New(slog.NewJSONHandler(a.Err, nil))
			parts, ctx := errgroup.WithContext(cmd.Context())
			if captures {
				capturer := cni.Daemon{
					Client:    client,
					Node:      node,
					ConfigDir: "/host/cni/config",
					BinaryDir: "/host/cni/binaries",
					Program:   program,
					Log:       log,
				}
				parts.Go(func() error { return capturer.Run(ctx) })
			}
			if namespace != "" {
				replicas := &daemon.Connector{Client: client, Namespace: namespace, TokenFile: "/var/run/secrets/federator/token"}
				parts.Go(func() error {
					return daemon.Run(ctx, daemon.Config{Client: client, Node: node, Connect: replicas.Connect, Log: log})
				})
			}
			return parts.Wait()
		},
	}
}
