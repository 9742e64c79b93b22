package main

import (
	"context"
	"crypto"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/internal/workloadapi"
	"github.com/federator/federator/peering/svid"
)

// signingPoll is how often the agent is asked whether its CA or the bundle has changed.
const signingPoll = 2 * time.Second

// supplier is where the certificates of a socket come from.
type supplier struct {
	trustDomain string
	entries     []workloadapi.Entry
	fetch       func(context.Context, identity.ID, crypto.Signer) (svid.Fetched, error)
	// watch, if set, calls outdated whenever all certificates should be renewed, until ctx ends.
	watch func(ctx context.Context, outdated func())
}

func (a *app) svidServeCmd() *cobra.Command {
	var trust podTrust
	var listen, file string
	cmd := &cobra.Command{
		Use: "serve", Short: "Serve the SPIFFE Workload API and Envoy's SDS on a Unix socket", Args: usage(cobra.NoArgs),
		Long: `Hand X.509 SVIDs and the bundle to go-spiffe, java-spiffe and Envoy, and push each renewal.
On a machine, a file says which user, group and program has which identity; that takes the
role admin, as "svid issue" does. In a pod it proves the pod as "svid fetch" does, and each
container that mounts the socket's directory has the pod's identity.`,
		Example: `  federator svid serve -f workloads.yaml
  federator svid serve --listen /run/spiffe/workload.sock`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			path, err := filepath.Abs(strings.TrimPrefix(listen, "unix:"))
			if err != nil || listen == "" || strings.Contains(path, ":") {
				return usageError{fmt.Errorf("--listen %q: expected the path of a Unix socket, without a colon; over TCP nobody could tell who calls", listen)}
			}
			var from supplier
			if file == "" {
				from, err = a.podSupplier(trust)
			} else {
				from, err = a.machineSupplier(cmd.Context(), file)
			}
			if err != nil {
				return err
			}
			return from.serve(cmd.Context(), path, a.svidLog())
		},
	}
	trust.flags(cmd.Flags(), a.env)
	cmd.Flags().StringVar(&listen, "listen", "/run/spiffe/workload.sock", "the socket to open")
	cmd.Flags().StringVarP(&file, "file", "f", "", "on a machine: the workloads, and how each is recognised")
	return cmd
}

func (a *app) podSupplier(trust podTrust) (supplier, error) {
	if trust.trustDomain == "" && len(trust.pins) == 0 {
		return supplier{}, usageError{errors.New("expected --file on a machine, or in a pod the environment that \"federator svid trust\" prints; found neither")}
	}
	f, id, err := trust.fetcher(a.timeout)
	return supplier{
		trustDomain: trust.trustDomain, entries: []workloadapi.Entry{{Namespace: id.Namespace, Account: id.Name}},
		fetch: func(ctx context.Context, _ identity.ID, key crypto.Signer) (svid.Fetched, error) {
			return f.fetch(ctx, key)
		},
	}, err
}

func (a *app) machineSupplier(ctx context.Context, file string) (s supplier, err error) {
	text, err := a.readFile(file)
	if err != nil {
		return s, err
	}
	if s.entries, err = workloadapi.ParseEntries(text); err != nil {
		return s, fmt.Errorf("%s: %w", file, err)
	}
	trust, err := a.getTrust(ctx)
	s.trustDomain = trust.GetTrustDomain()
	var oneCall sync.Mutex // a rotation makes all certificates due at once
	s.fetch = func(ctx context.Context, id identity.ID, key crypto.Signer) (svid.Fetched, error) {
		oneCall.Lock()
		defer oneCall.Unlock()
		return a.signSVID(ctx, id, key, identity.WorkloadTTL)
	}
	s.watch = func(ctx context.Context, outdated func()) {
		for known := trust.GetSigningVersion(); wait.For(ctx, signingPoll); {
			oneCall.Lock()
			latest, _ := a.getTrust(ctx) // renewals tell of an agent that is away
			oneCall.Unlock()
			if version := latest.GetSigningVersion(); version != "" && version != known {
				known = version
				outdated()
			}
		}
	}
	return s, err
}

// serve keeps a certificate for each entry, and hands them out at a socket.
func (s supplier) serve(ctx context.Context, path string, log *slog.Logger) error {
	server := workloadapi.New(s.trustDomain, s.entries, log)
	group, ctx := errgroup.WithContext(ctx)
	var keepers []chan struct{}
	for _, e := range s.entries {
		k, outdated := newKeeper(log), make(chan struct{}, 1)
		k.ID, k.Dir, k.Outdated = identity.WorkloadID(s.trustDomain, e.Namespace, e.Account), filepath.Dir(path), outdated
		k.Fetch = func(ctx context.Context, key crypto.Signer) (svid.Fetched, error) { return s.fetch(ctx, k.ID, key) }
		k.Take = func(b svid.Bundle) error { return server.Put(k.ID, b) }
		group.Go(func() error { return k.Run(ctx) })
		keepers = append(keepers, outdated)
	}
	group.Go(func() error { return server.Serve(ctx, path) })
	if s.watch != nil {
		s.watch(ctx, func() {
			for _, outdated := range keepers {
				select {
				case outdated <- struct{}{}:
				default: // it is due already
				}
			}
		})
	}
	return group.Wait()
}
