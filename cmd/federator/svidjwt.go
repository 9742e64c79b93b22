package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/jwtsvid"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/internal/workloadapi"
)

// tokenPoll is short beside the half of its life that each token of the socket has left.
const tokenPoll = 5 * time.Second

func (a *app) svidJWTCmd() *cobra.Command {
	var audience []string
	var socket, id, out string
	var renew bool
	cmd := &cobra.Command{
		Use: "jwt", Short: "Get a JWT SVID from the Workload API, for programs that read one from a file", Args: usage(cobra.NoArgs),
		Example: `  federator svid jwt --audience kubernetes
  federator svid jwt --audience sts.amazonaws.com --out "$AWS_WEB_IDENTITY_TOKEN_FILE" --renew`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := jwtsvid.ValidateAudience(audience); err != nil {
				return usageError{fmt.Errorf("--audience: %w", err)}
			}
			if renew && out == "" {
				return usageError{errors.New("--renew needs --out FILE")}
			}
			fetch := func() (string, error) {
				ctx, cancel := context.WithTimeout(cmd.Context(), a.timeout)
				defer cancel()
				return workloadapi.FetchToken(ctx, socket, id, audience)
			}
			token, err := fetch()
			switch {
			case err != nil:
				return err
			case out == "":
				return a.conclude(map[string]string{"token": token}, token)
			}
			if err := identity.WriteFile(out, []byte(token), 0o600); err != nil || !renew {
				return err
			}
			a.keepToken(cmd.Context(), out, token, fetch)
			return nil
		},
	}
	f := cmd.Flags()
	f.StringArrayVar(&audience, "audience", nil, "whom the token is for, repeatable")
	f.StringVar(&socket, "workload-api", or(a.env("SPIFFE_ENDPOINT_SOCKET"), workloadSocket), `the socket of "svid serve" (env SPIFFE_ENDPOINT_SOCKET)`)
	f.StringVar(&id, "id", "", "the SPIFFE ID, of a process that has several (default: its first)")
	f.StringVar(&out, "out", "", "write it to this file, with mode 0600")
	f.BoolVar(&renew, "renew", false, "stay, and write each next token")
	required(cmd, "audience")
	return cmd
}

func (a *app) keepToken(ctx context.Context, file, written string, fetch func() (string, error)) {
	for log, failed := a.svidLog(), false; wait.For(ctx, tokenPoll); {
		token, err := fetch()
		if err == nil && token != written {
			if err = identity.WriteFile(file, []byte(token), 0o600); err == nil {
				written = token
			}
		}
		if err != nil && !failed && ctx.Err() == nil {
			log.Warn("could not renew the token; trying again", "file", file, "error", err)
		}
		failed = err != nil
	}
}
