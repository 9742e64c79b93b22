package main

import (
	"context"
	"crypto"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/joined"
	"github.com/federator/federator/internal/workloadapi"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/peering/pb"
	"github.com/federator/federator/peering/svid"
	"github.com/federator/federator/peering/token"
)

// proofFlags say how a workload proves itself that has no admin at hand: as a pod, or by a machine's token.
type proofFlags struct {
	podTrust
	state, join string
}

func (p *proofFlags) flags(cmd *cobra.Command, env func(string) string) {
	p.podTrust.flags(cmd.Flags(), env)
	cmd.Flags().StringVar(&p.state, "state", "", "on a machine with a token: the directory that keeps the machine's key")
	cmd.Flags().StringVar(&p.join, "join", "", `redeem this token of "svid token create", unless --state has it: a file, or - for standard input`)
}

func (p *proofFlags) onMachine() bool { return p.state != "" || p.join != "" }

// proven is a workload that gets its own certificates from the replicas.
type proven struct {
	id       identity.ID
	certify  func(context.Context, crypto.Signer) (*enroll.SVID, error)
	replicas func(context.Context) (enroll.Replicas, error)
	timeout  time.Duration
}

// atOneReplica bounds the attempt at one address, so that one that is silent leaves
// time for the others.
const atOneReplica = 8 * time.Second

func newJoiner() *enroll.Joiner { return &enroll.Joiner{Now: time.Now, Timeout: atOneReplica} }

func (a *app) prove(ctx context.Context, p proofFlags) (proven, error) {
	if !p.onMachine() {
		f, id, err := p.fetcher()
		return proven{id, f.certify, f.replicas, a.timeout}, err
	}
	if p.state == "" {
		return proven{}, usageError{errors.New("--join needs --state DIR, where the machine keeps the key that the token is spent on")}
	}
	var given *token.Token
	if p.join != "" {
		t, err := token.Load(p.join, a.in)
		if err != nil {
			return proven{}, usageError{fmt.Errorf("--join: %w", err)}
		}
		given = &t
	}
	ctx, cancel := context.WithTimeout(ctx, a.timeout)
	defer cancel()
	m, err := joined.Open(ctx, p.state, given, newJoiner())
	if errors.Is(err, joined.ErrNoToken) {
		return proven{}, usageError{fmt.Errorf("--state %w; see whether it is the right directory, or give --join with a token of \"federator svid token create\"", err)}
	} else if err != nil {
		return proven{}, err
	}
	return proven{m.ID, m.Fetch, func(context.Context) (enroll.Replicas, error) { return m.Replicas(), nil }, a.timeout}, nil
}

func (p proven) fetch(ctx context.Context, key crypto.Signer) (svid.Fetched, error) {
	ctx, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()
	got, err := p.certify(ctx, key)
	if err != nil {
		return svid.Fetched{}, err
	}
	return svid.Fetched{Chain: got.Chain, Leaf: got.Leaf, Roots: got.Roots, Upstream: got.Upstream, From: got.Address}, nil
}

func (p proven) agent() workloadapi.Agent {
	return workloadapi.Agent{IssueJWT: atReplicas(p, pb.EnrollmentClient.FetchJWT), GetBundles: atReplicas(p, pb.EnrollmentClient.FetchBundles)}
}

func atReplicas[Q, A any](p proven, call method[pb.EnrollmentClient, Q, A]) func(context.Context, Q) (A, error) {
	return func(ctx context.Context, request Q) (answer A, err error) {
		ctx, cancel := context.WithTimeout(ctx, p.timeout)
		defer cancel()
		replicas, err := p.replicas(ctx)
		if err != nil {
			return answer, err
		}
		err = newJoiner().Ask(ctx, replicas, func(ctx context.Context, client pb.EnrollmentClient) (err error) {
			answer, err = call(client, ctx, request)
			return err
		})
		return answer, err
	}
}
