package identity

import (
	"cmp"
	"context"
	"crypto"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/federator/federator/cmd/federator/internal/connect"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/machine/lease"
	"github.com/federator/federator/machine/workloadapi"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/peering/machinetoken"
	"github.com/federator/federator/peering/svid"
	"github.com/federator/federator/peering/token"
)

// authFlags select how a workload authenticates without the admin role: as a pod, or with a machine token.
type authFlags struct {
	podTrust
	state, join string
	agentFlag   *pflag.Flag
}

func (p *authFlags) flags(cmd *cobra.Command, env func(string) string) {
	p.podTrust.flags(cmd.Flags(), env)
	p.agentFlag = cmd.Flags().Lookup("agent")
	p.agentFlag.Usage += "; on a machine, replicas to try first"
	cmd.Flags().StringVar(&p.state, "state", "", "on a machine with a token: the directory that stores the machine's key")
	cmd.Flags().StringVar(&p.join, "join", "", `the token from "svid token create", as a file or - for standard input; ignored if --state already has it`)
}

func (p *authFlags) onMachine() bool { return p.state != "" || p.join != "" }

// workloadClient requests one workload's certificates from the replicas.
type workloadClient struct {
	id       identity.ID
	certify  func(context.Context, crypto.Signer) (*enroll.SVID, error)
	replicas func(context.Context) (enroll.Replicas, error)
	// rotate makes the next call begin with another replica. Otherwise a few unresponsive replicas
	// at the front of the list would use up the timeout of every call.
	rotate  func()
	timeout time.Duration
}

func (f *fetcher) client(
	id identity.ID, certify func(context.Context, crypto.Signer) (*enroll.SVID, error), timeout time.Duration,
) workloadClient {
	return workloadClient{id: id, certify: certify, replicas: f.replicas, rotate: func() { f.failures.Add(1) }, timeout: timeout}
}

// followReplicas keeps a machine's list of replica addresses up to date, until stop is called. m is nil in a pod.
func followReplicas(ctx context.Context, m *machinetoken.Machine, log *slog.Logger) (stop func()) {
	if m == nil {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() { lease.Watch(ctx, lease.Config{Machine: m, Log: log, Learned: m.Learn}) })
	return func() {
		cancel()
		watching.Wait()
	}
}

func newJoiner() *enroll.Joiner {
	return &enroll.Joiner{Now: time.Now, Timeout: connect.ReplicaTimeout}
}

// authenticate identifies the workload from the pod's token or from the machine's state. m is nil in a pod.
func (a *app) authenticate(ctx context.Context, p authFlags, start startup) (client workloadClient, m *machinetoken.Machine, err error) {
	if p.onMachine() {
		if m, err = a.authenticateMachine(ctx, p, start); err != nil {
			return client, nil, err
		}
		replicas := func(context.Context) (enroll.Replicas, error) { return m.Replicas(), nil }
		return workloadClient{id: m.ID, certify: m.Fetch, replicas: replicas, rotate: m.Rotate, timeout: a.Timeout}, m, nil
	}
	err = start.await(ctx, "read the pod's token", func() error {
		f, id, err := p.fetcher()
		client = f.client(id, f.certify, a.Timeout)
		return err
	})
	return client, nil, err
}

// authenticateMachine loads the machine's credential from --state, or first redeems the token of --join for one. A long-running
// command retries. A pendingFileError makes it wait for a file that is missing, whereas other usage errors end it.
func (a *app) authenticateMachine(ctx context.Context, p authFlags, start startup) (*machinetoken.Machine, error) {
	if p.state == "" {
		return nil, usage.Errorf("--join needs --state DIR: the directory that stores the machine's key")
	}
	var preferred []string
	if p.agentFlag != nil && p.agentFlag.Changed { // its default is for pods
		preferred = p.agents
	}
	if err := checkAgents(preferred); err != nil {
		return nil, err
	}
	var m *machinetoken.Machine
	var joinToken *token.Token
	err := start.await(ctx, "load or redeem the machine's token", func() (err error) {
		var loadErr error
		if joinToken != nil { // this is a retry, so begin with another replica
			joinToken.Addresses = rotated(joinToken.Addresses, 1)
		} else if p.join != "" {
			joinToken, loadErr = a.loadMachineToken(p.join)
			if loadErr != nil && !errors.As(loadErr, new(pendingFileError)) {
				return loadErr
			}
			if joinToken != nil {
				joinToken.Addresses = slices.Concat(preferred, joinToken.Addresses)
			}
		}
		ctx, cancel := context.WithTimeout(ctx, a.Timeout)
		defer cancel()
		// The token file may be deleted after its use, so loadErr is reported only if the state directory has no token either.
		if m, err = machinetoken.OpenMachine(ctx, p.state, joinToken, newJoiner()); errors.Is(err, machinetoken.ErrNoToken) {
			return cmp.Or(loadErr, error(pendingFileError{usage.Errorf("--state %w; check the directory's path, or pass --join with a token from \"federator svid token create\"", err)}))
		}
		return err
	})
	if err == nil && len(preferred) > 0 {
		m.Prefer(preferred)
	}
	return m, err
}

// loadMachineToken reads the argument of --join. The error is [pendingFileError] for a file that is missing
// or empty, which provisioning may still write.
func (a *app) loadMachineToken(arg string) (*token.Token, error) {
	t, err := token.Load(arg, a.In)
	if err == nil {
		return &t, nil
	}
	usageErr := usage.Errorf("--join: %w", err)
	info, statErr := os.Stat(arg)
	isMissing := arg != "-" && errors.Is(statErr, fs.ErrNotExist) && errors.Is(err, token.ErrGarbage) // neither a file nor a token
	isEmpty := statErr == nil && info.Mode().IsRegular() && info.Size() == 0
	if isMissing || isEmpty {
		return nil, pendingFileError{usageErr}
	}
	return nil, usageErr
}

// rotated returns the addresses, beginning with the one at index n modulo their number.
func rotated(addresses []string, n uint32) []string {
	if len(addresses) == 0 {
		return nil
	}
	n %= uint32(len(addresses))
	return slices.Concat(addresses[n:], addresses[:n])
}

func (c workloadClient) fetch(ctx context.Context, key crypto.Signer) (svid.Fetched, error) {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	got, err := c.certify(ctx, key)
	if err != nil {
		c.rotate()
		return svid.Fetched{}, err
	}
	return svid.Fetched{Chain: got.Chain, Leaf: got.Leaf, Roots: got.Roots, Upstream: got.Upstream, From: got.Address}, nil
}

// agent returns the calls through which the Workload API server gets JWTs and trust bundles from the replicas.
func (c workloadClient) agent() workloadapi.Agent {
	return workloadapi.Agent{
		IssueJWT:   callReplicas(c, pb.EnrollmentClient.FetchJWT),
		GetBundles: callReplicas(c, pb.EnrollmentClient.FetchBundles),
	}
}

func callReplicas[Req, Resp any](c workloadClient, call method[pb.EnrollmentClient, Req, Resp]) func(context.Context, Req) (Resp, error) {
	return func(ctx context.Context, request Req) (answer Resp, err error) {
		ctx, cancel := context.WithTimeout(ctx, c.timeout)
		defer cancel()
		replicas, err := c.replicas(ctx)
		if err != nil {
			return answer, err
		}
		err = newJoiner().Ask(ctx, replicas, func(ctx context.Context, client pb.EnrollmentClient) (err error) {
			answer, err = call(client, ctx, request)
			return err
		})
		if err != nil {
			c.rotate()
		}
		return answer, err
	}
}
