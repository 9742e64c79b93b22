// Package kubecontext opens the Kubernetes clusters that --context selects.
package kubecontext

import (
	"context"
	"fmt"
	"log/slog"

	"k8s.io/klog/v2"

	"github.com/federator/federator/cmd/federator/internal/connect"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/version"
	"github.com/federator/federator/kube/laptop"
)

// Connect connects to an agent through the API server of the one context that was given.
func Connect(ctx context.Context, flags *connect.Flags) (connect.Conn, error) {
	cluster, err := Cluster(flags)
	if err != nil {
		return nil, err
	}
	agent, err := cluster.Agent(ctx)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", connect.ErrUnreachable, err)
	}
	return agent, nil
}

// Cluster opens the cluster of --context, which must be given exactly once.
func Cluster(flags *connect.Flags) (*laptop.Cluster, error) {
	if len(flags.Contexts) != 1 {
		return nil, usage.Errorf("expected one --context, found %d; only check, export and names accept several", len(flags.Contexts))
	}
	return Open(flags, flags.Contexts[0])
}

// Open opens the cluster of a context.
func Open(flags *connect.Flags, name string) (*laptop.Cluster, error) {
	// Errors are returned. Discard client-go's log, which would mix with the command's output.
	klog.SetSlogLogger(slog.New(slog.DiscardHandler))
	cluster, err := laptop.Open(laptop.Access{
		Kubeconfig:     flags.Kubeconfig,
		KubeconfigData: string(flags.KubeconfigData),
		Context:        name,
		Namespace:      flags.Namespace,
		Build:          version.Build(),
	})
	if err != nil {
		return nil, usage.Wrap(err)
	}
	return cluster, nil
}
