package cluster

import (
	"errors"
	"log/slog"
	"os"

	"github.com/spf13/cobra"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/mesh/cni"
)

func (a *app) cniDaemonCmd() *cobra.Command {
	return &cobra.Command{
		Use:         "cni-daemon",
		Short:       "Capture the traffic of a node's injected pods (used by the manifests)",
		Hidden:      true,
		Annotations: usage.WithLocal(nil),
		Args:        usage.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			node := a.Env("NODE_NAME")
			if node == "" {
				return errors.New("NODE_NAME is not set; this command runs only in the DaemonSet federator-cni")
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
			return cni.Daemon{
				Client:    client,
				Node:      node,
				ConfigDir: "/host/cni/config",
				BinaryDir: "/host/cni/binaries",
				Program:   program,
				Log:       slog.New(slog.NewJSONHandler(a.Err, nil)),
			}.Run(cmd.Context())
		},
	}
}
