package identity

import (
	"context"
	"crypto"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/machine/workloadapi"
	"github.com/federator/federator/peering/machinetoken"
	"github.com/federator/federator/peering/svid"
)

const workloadSocket = "/run/spiffe/workload.sock"

// maxSocketPath is the longest path of a Unix socket on all supported systems, in bytes.
const maxSocketPath = 103

// signingPoll is how often the agent is asked whether its CA or the bundle has changed.
const signingPoll = 2 * time.Second

// svidSource provides the certificates that "svid serve" hands out.
type svidSource struct {
	// machine is nil unless the workload has a machine's token.
	machine *machinetoken.Machine

	trustDomain string
	entries     []workloadapi.Entry // each identity, and the processes that may have it
	fetch       func(context.Context, identity.ID, crypto.Signer) (svid.Fetched, error)
	agent       workloadapi.Agent // provides JWTs and trust bundles
	// watch, if set, calls outdated whenever all certificates should be renewed, until ctx ends.
	watch func(ctx context.Context, outdated func())
}

func (a *app) svidServeCmd() *cobra.Command {
	var auth authFlags
	var listen, file string
	cmd := &cobra.Command{
		Use: "serve", Short: "Serve the SPIFFE Workload API and Envoy's SDS on a Unix socket", Args: usage.Args(cobra.NoArgs),
		Long: `Serve X.509 SVIDs, JWT SVIDs and bundles to clients such as go-spiffe, java-spiffe and
Envoy. Renewed certificates are pushed to the clients.

On a machine, --file maps users, groups and programs to identities. This requires the admin
role, like "svid issue". For a single identity, you can pass a machine token instead.

In a pod, the command authenticates like "svid fetch". Every container that mounts the
socket's directory gets the pod's identity.`,
		Example: `  federator svid serve -f workloads.yaml
  federator svid serve --join token --state /var/lib/federator-db
  federator svid serve --listen /run/spiffe/workload.sock`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			path, err := filepath.Abs(strings.TrimPrefix(listen, "unix:"))
			if err != nil || listen == "" || strings.Contains(path, ":") {
				return usage.Errorf("--listen %q: expected the path of a Unix socket, without a colon; TCP is not supported, because callers could not be identified", listen)
			}
			if len(path) > maxSocketPath {
				return usage.Errorf("--listen %s: expected a path of at most %d bytes, found %d; choose a shorter one", path, maxSocketPath, len(path))
			}
			log := a.svidLog()
			start := startup{log: log, longRunning: true}
			source, err := a.svidSource(cmd.Context(), auth, file, start)
			if err != nil {
				return ignoreStop(cmd.Context(), start.longRunning, err)
			}
			defer followReplicas(cmd.Context(), source.machine, log)()
			return source.serve(cmd.Context(), path, log)
		},
	}
	auth.flags(cmd, a.Env)
	cmd.Flags().StringVar(&listen, "listen", workloadSocket, "the socket to listen on")
	cmd.Flags().StringVarP(&file, "file", "f", "", "on a machine: the file that lists the workloads and how to identify their processes")
	return cmd
}

// svidSource chooses the credential: a machine token, else the admin role if there is a workloads file, else the pod's token.
func (a *app) svidSource(ctx context.Context, auth authFlags, file string, start startup) (s svidSource, err error) {
	if file != "" {
		text, err := a.ReadFile(file)
		if err != nil {
			return s, err
		}
		if s.entries, err = workloadapi.ParseEntries(text); err != nil {
			return s, fmt.Errorf("%s: %w", file, err)
		}
	}
	switch {
	case !auth.onMachine() && file != "":
		return a.adminSource(ctx, s.entries, start)
	case !auth.onMachine() && auth.trustDomain == "" && len(auth.pins) == 0:
		return s, usage.Errorf("no identity to serve: expected --file or --state on a machine, or in a pod the environment that \"federator svid trust\" prints")
	}
	client, machine, err := a.authenticate(ctx, auth, start)
	if err != nil {
		return s, err
	}
	entry := workloadapi.Entry{Namespace: client.id.Namespace, Account: client.id.Name}
	if auth.onMachine() { // any local user can connect to the socket, so serve only this process's user
		entry.UIDs = []int{os.Geteuid()}
	}
	// A token grants one identity. A file can then only choose the processes that get it.
	if file == "" {
		s.entries = []workloadapi.Entry{entry}
	} else if len(s.entries) != 1 || s.entries[0].Namespace != entry.Namespace || s.entries[0].Account != entry.Account {
		return s, usage.Errorf("%s: expected only %s/%s, for which the token was issued, but the file lists other workloads; give each workload its own token and socket", file, entry.Namespace, entry.Account)
	}
	s.trustDomain, s.agent = client.id.TrustDomain, client.agent()
	s.machine = machine
	s.fetch = func(ctx context.Context, _ identity.ID, key crypto.Signer) (svid.Fetched, error) {
		return client.fetch(ctx, key)
	}
	return s, nil
}

// method is a method expression of a gRPC client.
type method[Client, Req, Resp any] func(Client, context.Context, Req, ...grpc.CallOption) (Resp, error)

// callAgent wraps an operator RPC. Calls that share the mutex run one at a time.
func callAgent[Req, Resp any](a *app, mu *sync.Mutex, call method[pb.OperatorClient, Req, Resp]) func(context.Context, Req) (Resp, error) {
	return func(ctx context.Context, request Req) (answer Resp, err error) {
		mu.Lock()
		defer mu.Unlock()
		err = a.Call(ctx, func(ctx context.Context, agent pb.OperatorClient) (err error) {
			answer, err = call(agent, ctx, request)
			return err
		})
		return answer, err
	}
}

// adminSource gets the certificates of all entries through the agent's operator API, which requires the admin role.
func (a *app) adminSource(ctx context.Context, entries []workloadapi.Entry, start startup) (s svidSource, err error) {
	trust, err := a.awaitTrust(ctx, start)
	s.trustDomain, s.entries = trust.GetTrustDomain(), entries
	var callMu sync.Mutex // a CA rotation renews all certificates at once, which must not flood the agent
	s.agent = workloadapi.Agent{IssueJWT: callAgent(a, &callMu, pb.OperatorClient.IssueJWT), GetBundles: callAgent(a, &callMu, pb.OperatorClient.GetBundles), Poll: signingPoll}
	s.fetch = func(ctx context.Context, id identity.ID, key crypto.Signer) (svid.Fetched, error) {
		callMu.Lock()
		defer callMu.Unlock()
		return a.signSVID(ctx, id, key, identity.WorkloadTTL)
	}
	s.watch = func(ctx context.Context, outdated func()) {
		for known := trust.GetSigningVersion(); wait.For(ctx, signingPoll); {
			callMu.Lock()
			latest, _ := a.getTrust(ctx) // renewals already report an unreachable agent
			callMu.Unlock()
			if version := latest.GetSigningVersion(); version != "" && version != known {
				known = version
				outdated()
			}
		}
	}
	return s, err
}

// serve keeps a certificate for each entry, and serves them on a socket.
func (s svidSource) serve(ctx context.Context, path string, log *slog.Logger) error {
	server := workloadapi.New(s.trustDomain, s.entries, s.agent, log)
	group, ctx := errgroup.WithContext(ctx)
	var renewSignals []chan struct{}
	for _, e := range s.entries {
		outdated := make(chan struct{}, 1)
		k := newKeeper(log)
		k.ID = identity.WorkloadID(s.trustDomain, e.Namespace, e.Account)
		k.Dir = filepath.Dir(path)
		k.Outdated = outdated
		k.Fetch = func(ctx context.Context, key crypto.Signer) (svid.Fetched, error) { return s.fetch(ctx, k.ID, key) }
		k.Take = func(b svid.Bundle) error { return server.Put(k.ID, b) } // keeps the certificate in memory, not in k.Dir
		group.Go(func() error { return k.Run(ctx) })
		renewSignals = append(renewSignals, outdated)
	}
	group.Go(func() error { return server.Serve(ctx, path) })
	if s.watch != nil {
		s.watch(ctx, func() {
			for _, outdated := range renewSignals {
				wait.Wake(outdated)
			}
		})
	}
	return group.Wait()
}
