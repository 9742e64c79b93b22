package enroll

import (
	"context"
	"crypto"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/token"
)

// Replicas tells a client, such as a workload or a machine, where a region's replicas are and how to verify them.
type Replicas struct {
	TrustDomain string           `json:"trustDomain"`
	Region      string           `json:"region"`
	Pins        []identity.KeyID `json:"pins"`
	Addresses   []string         `json:"addresses"`
}

// Ask verifies and calls each replica in turn, until one accepts or rejects the call.
func (j *Joiner) Ask(ctx context.Context, to Replicas, call func(context.Context, pb.EnrollmentClient) error) error {
	return j.ask(ctx, to, func(ctx context.Context, client pb.EnrollmentClient, _ *serverVerifier, _ string) error {
		return FromStatus(call(ctx, client))
	})
}

type verifiedCall func(ctx context.Context, client pb.EnrollmentClient, verifier *serverVerifier, address string) error

func (j *Joiner) ask(ctx context.Context, to Replicas, call verifiedCall) error {
	return j.tryAddresses(ctx, to.Addresses, func(ctx context.Context, address string) error {
		verifier := &serverVerifier{pins: identity.Pins{TrustDomain: to.TrustDomain, Roots: to.Pins}, region: to.Region, now: j.Now}
		client, done, err := j.connect(ctx, address, verifier)
		if err != nil {
			return err
		}
		defer done()
		if _, err := j.greet(ctx, client, verifier); err != nil {
			return err
		}
		return call(ctx, client, verifier, address)
	})
}

// Machine is the state of a machine that has a token. Each response updates it.
type Machine struct {
	Replicas
	TokenID string `json:"token"`
	// Workload is NAMESPACE/ACCOUNT; empty until the token is redeemed.
	Workload string        `json:"workload"`
	Key      crypto.Signer `json:"-"`
	// Ticket shows that Key redeemed a token for a group of machines. It is empty for a single-use token.
	Ticket []byte `json:"ticket,omitempty"`
	// Scope is what the token lets the machine register, as the replicas describe it.
	Scope json.RawMessage `json:"scope,omitempty"`
	// Sidecar is set if the machine's certificates are for a sidecar.
	Sidecar bool `json:"-"`
}

// Redeem binds a token to the key of a machine. The same key may do so again.
func (j *Joiner) Redeem(ctx context.Context, t token.Token, key crypto.Signer) (Machine, error) {
	m := Machine{Replicas: Replicas{t.TrustDomain, t.Region, t.Pins, t.Addresses}, TokenID: t.ID, Key: key}
	err := j.asMachine(ctx, &m, &pb.MachineSVIDRequest{Secret: t.Secret[:]}, ignoreResponse)
	return m, err
}

// Refresh updates the addresses and pins of a machine that has redeemed its token.
func (j *Joiner) Refresh(ctx context.Context, m *Machine) error {
	return j.asMachine(ctx, m, &pb.MachineSVIDRequest{}, ignoreResponse)
}

// MachineSVID requests a certificate for the machine's workload.
func (j *Joiner) MachineSVID(ctx context.Context, m *Machine, id identity.ID, key crypto.Signer) (got *SVID, err error) {
	csr, err := identity.NewRequest(key, id, nil, nil)
	if err != nil {
		return nil, err
	}
	req := &pb.MachineSVIDRequest{Csr: csr, Sidecar: m.Sidecar}
	err = j.asMachine(ctx, m, req, func(verifier *serverVerifier, r *pb.MachineSVIDResponse, address string) (err error) {
		issued := &pb.IssueSVIDResponse{SvidChain: r.GetSvidChain(), TrustList: r.GetTrustList()}
		got, err = verifier.svid(issued, SVIDRequest{ID: id, Key: key}, address)
		return err
	})
	return got, err
}

func ignoreResponse(*serverVerifier, *pb.MachineSVIDResponse, string) error { return nil }

// asMachine signs req with the machine's key, sends it, and updates m from the verified response.
func (j *Joiner) asMachine(ctx context.Context, m *Machine, req *pb.MachineSVIDRequest,
	handleResponse func(verifier *serverVerifier, resp *pb.MachineSVIDResponse, address string) error) error {
	var keyErr, signErr error
	req.TokenId, req.Ticket = m.TokenID, m.Ticket
	req.MachineKey, keyErr = identity.MarshalPublic(m.Key.Public())
	req.Signature, signErr = identity.MachineRequest.Sign(machineStatement(req), m.Key)
	if err := errors.Join(keyErr, signErr); err != nil {
		return err
	}
	return j.ask(ctx, m.Replicas, func(ctx context.Context, client pb.EnrollmentClient, verifier *serverVerifier, address string) error {
		answer, err := client.MachineSVID(ctx, req)
		if err != nil {
			return FromStatus(err)
		}
		trust, err := verifier.trustFrom(answer.GetTrustList())
		if err != nil {
			return fmt.Errorf("%w: %w", ErrAnswer, err)
		}
		if err := handleResponse(verifier, answer, address); err != nil {
			return err
		}
		m.Ticket, m.Scope = answer.GetTicket(), answer.GetScope()
		m.Workload = answer.GetWorkload()
		m.Pins = identity.KeyIDs(trust.Roots())
		m.Addresses = addressesToStore(answer.GetAddresses(), address)
		return nil
	})
}

// addressesToStore returns the addresses that a machine stores, in the region's order and up to a limit. The address that worked
// comes first if the region does not list it, which is the case for a load balancer.
func addressesToStore(offered []string, worked string) []string {
	kept := offered[:min(len(offered), token.MaxAddresses)]
	if slices.Contains(kept, worked) {
		return kept
	}
	return append([]string{worked}, kept[:min(len(kept), token.MaxAddresses-1)]...)
}
