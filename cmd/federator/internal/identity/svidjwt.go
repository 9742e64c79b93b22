package identity

import (
	"cmp"
	"context"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/identity/jwtsvid"
	"github.com/federator/federator/internal/host/files"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/machine/workloadapi"
)

// tokenPoll is the interval at which the token is fetched. The Workload API returns tokens with at least half of their lifetime left.
// This interval is much shorter than that, so the token in the file does not expire.
const tokenPoll = 5 * time.Second

func (a *app) svidJWTCmd() *cobra.Command {
	var audience []string
	var socket, id, out string
	var renew bool
	cmd := &cobra.Command{
		Use: "jwt", Short: "Get a JWT SVID from the Workload API, and print it or write it to a file", Args: usage.Args(cobra.NoArgs),
		Example: `  federator svid jwt --audience kubernetes
  federator svid jwt --audience sts.amazonaws.com --out "$AWS_WEB_IDENTITY_TOKEN_FILE" --renew`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := jwtsvid.ValidateAudience(audience); err != nil {
				return usage.Errorf("--audience: %w", err)
			}
			if out == "-" {
				out = "" // standard output
			}
			if renew && out == "" {
				return usage.Errorf("--renew needs --out FILE")
			}
			fetch := func() (string, error) {
				ctx, cancel := context.WithTimeout(cmd.Context(), a.Timeout)
				defer cancel()
				return workloadapi.FetchToken(ctx, socket, id, audience)
			}
			if renew {
				return a.keepToken(cmd.Context(), out, fetch)
			}
			if out != "" {
				return writeToken(out, fetch)
			}
			token, err := fetch()
			if err != nil {
				return err
			}
			return a.PrintResult(map[string]string{"token": token}, token)
		},
	}
	f := cmd.Flags()
	f.StringArrayVar(&audience, "audience", nil, "the token's audience, repeatable")
	f.StringVar(&socket, "workload-api", cmp.Or(a.Env("SPIFFE_ENDPOINT_SOCKET"), workloadSocket), `the socket of "svid serve" (env SPIFFE_ENDPOINT_SOCKET)`)
	f.StringVar(&id, "id", "", "the SPIFFE ID to use, if the process has several (default: the first)")
	f.StringVar(&out, "out", "", "write the token to this file, with mode 0600")
	f.BoolVar(&renew, "renew", false, "keep running, and write each renewed token")
	usage.Required(cmd, "audience")
	return cmd
}

// writeToken fetches a token and writes it to a file, unless the file already holds it.
func writeToken(file string, fetch func() (string, error)) error {
	token, err := fetch()
	if err != nil {
		return err
	}
	if err := files.MakePublicDir(filepath.Dir(file)); err != nil {
		return err
	}
	return files.WriteIfChanged(file, []byte(token), 0o600)
}

// keepToken keeps a valid token in a file until ctx ends.
func (a *app) keepToken(ctx context.Context, file string, fetch func() (string, error)) error {
	log := a.svidLog().With("file", file)
	write := func() error { return writeToken(file, fetch) }
	if err := wait.Retry(ctx, log, "get the first token", retryable, write); err != nil {
		return ignoreStop(ctx, true, err) // true marks a long-running command, for which a stop is not a failure
	}
	for wait.For(ctx, tokenPoll) {
		_ = wait.Retry(ctx, log, "renew the token", wait.AnyError, write) // fails only when ctx ends
	}
	return nil
}
