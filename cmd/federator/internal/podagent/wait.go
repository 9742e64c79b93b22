package podagent

import (
	"context"
	"fmt"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/internal/wait"
)

func (a *app) waitCmd() *cobra.Command {
	return usage.RunsLocally(&cobra.Command{
		Use: "wait", Short: "Wait until Envoy's bootstrap is written", Args: usage.Args(cobra.NoArgs),
		Long: `Wait until "federator sidecar run" in the same container has written the files that Envoy needs.
As a postStart hook, it makes the kubelet start Envoy only after that.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx, cancel := context.WithTimeout(cmd.Context(), a.Timeout)
			defer cancel()
			client := &http.Client{Transport: &http.Transport{}} // without a proxy from the environment
			for {
				err := get(ctx, client, fmt.Sprintf("http://127.0.0.1:%d%s", sidecar.ProbePort, preparedPath))
				if err == nil {
					return nil
				}
				if !wait.For(ctx, pollEvery) {
					return fmt.Errorf("the sidecar's agent did not start: %w; see the log of this container", err)
				}
			}
		},
	})
}
