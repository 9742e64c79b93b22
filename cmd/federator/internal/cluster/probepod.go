package cluster

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/install/probe"
)

// probePodCmd runs in the pods of "check --probe". The server pod answers with WORD, by which the client pod recognizes it.
func (a *app) probePodCmd() *cobra.Command {
	return &cobra.Command{
		Use: probe.Command + " ACTION ARGUMENT...", Short: "Serve or make a call in a pod (used by check --probe)",
		Hidden: true, Annotations: usage.WithLocal(nil),
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case len(args) == 2 && args[0] == probe.Serve: // serve WORD
				return probe.ServeWord(cmd.Context(), args[1])
			case len(args) == 4 && args[0] == probe.Serve: // serve WORD NAMESPACE LIFETIME
				lifetime, err := time.ParseDuration(args[3])
				if err != nil {
					return usage.Wrap(err)
				}
				both, ctx := errgroup.WithContext(cmd.Context())
				both.Go(func() error { return probe.ServeWord(ctx, args[1]) })
				both.Go(func() error { return probe.DeleteNamespaceAfter(ctx, args[2], lifetime) })
				return both.Wait()
			case len(args) == 3: // ACTION HOST EXPECTED
				result := probe.Passed
				if err := probe.Try(cmd.Context(), args[0], args[1], args[2]); err != nil {
					result = err.Error()
				}
				_, err := fmt.Fprintln(a.Out, result)
				return err
			}
			return usage.Wrap(errors.New("expected serve WORD [NAMESPACE LIFETIME], or ACTION HOST EXPECTED"))
		},
	}
}
