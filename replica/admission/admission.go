// Package admission admits replicas that present a join token, and issues certificates to pods that present a
// service account token.
package admission

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/timestamppb"
	"k8s.io/client-go/kubernetes"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/ca/issuer"
	"github.com/federator/federator/federation/ca/keystore"
	"github.com/federator/federator/federation/ca/provenance"
	"github.com/federator/federator/federation/consensus"
	"github.com/federator/federator/federation/gossip"
	"github.com/federator/federator/federation/registry"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/kube/attest"
	"github.com/federator/federator/mesh/inject"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/peering/membership"
	"github.com/federator/federator/peering/rpc"
	"github.com/federator/federator/peering/token"
)

// Admission decides which replicas may join and which pods get certificates. The enrollment server calls it as its
// [enroll.Backend]. A token of this region can admit a replica to this region, to another one, or to a new one.
type Admission struct {
	Members    *membership.Members
	Region     *consensus.Region
	Peers      *membership.Peers
	Keystore   *keystore.Store
	Verifier   *identity.Verifier
	Certs      *issuer.Issuer
	Authority  *registry.Registry
	Gossip     *gossip.Gossip
	Provenance *provenance.Tracker
	Log        *slog.Logger
	Sidecars   inject.Options
	// Ingress gives the pods of Gateways the certificate lifetime of sidecars.
	Ingress bool
	pods    *attest.Reviewer // nil without Kubernetes
	cluster kubernetes.Interface
	// svids counts the requests of pods by outcome.
	svids *prometheus.CounterVec
}

// Describe returns this replica's identity to a caller without a certificate.
func (a *Admission) Describe() enroll.Description {
	return enroll.Description{
		TrustDomain: a.Members.TrustDomain, Region: a.Members.Self.Region, Cluster: a.Members.Self.Cluster, Epoch: a.Members.Catalog.Version(a.Members.Self.Region).Epoch,
		MinProtocol: state.MinProtocol, MaxProtocol: state.Protocol, Build: a.Members.Self.Build,
		TrustList: a.Verifier.Signed(), Lineage: a.Verifier.SignedLineage(),
	}
}

// tokenReplicationWait is how long a token that another replica created may take to arrive here.
const tokenReplicationWait = 2 * time.Second

// Token looks up a join token. A follower waits briefly for an unknown token, because Raft may still be replicating it.
func (a *Admission) Token(ctx context.Context, id string) (enroll.TokenRecord, bool, error) {
	deadline := time.Now().Add(tokenReplicationWait)
	for {
		var t state.Token
		var ok bool
		a.Region.Read(func(s *state.State) { t, ok = s.Token(id) })
		if ok {
			return tokenRecord(t), true, nil
		}
		if time.Now().After(deadline) || a.Region.IsLeader() || !wait.For(ctx, 50*time.Millisecond) {
			return enroll.TokenRecord{}, false, nil
		}
	}
}

func tokenRecord(t state.Token) enroll.TokenRecord {
	purpose, _ := token.ParsePurpose(t.Purpose)
	record := enroll.TokenRecord{SecretHash: t.Hash, Expires: t.Expires, Region: purpose.Region, Cluster: purpose.Cluster}
	if t.Redeemed != nil {
		copy(record.UsedBy[:], t.Redeemed.CSRKey)
	}
	return record
}

// Redeem spends the token, and admits a replica of the local region in the same step.
func (a *Admission) Redeem(ctx context.Context, j enroll.Admission) error {
	if drill := a.Members.Catalog.Conditions().CutOff; drill != "" && j.Replica.Region != a.Members.Self.Region {
		return fmt.Errorf("%w: drill %s cuts region %s off from the others; use a token of another region, or wait until the drill ends", enroll.ErrUnavailable, drill, a.Members.Self.Region)
	}
	var t state.Token
	a.Region.Read(func(s *state.State) { t, _ = s.Token(j.TokenID) })
	// Record which credentials the replica derives from. A token that derives from a stolen (tainted) CA is refused.
	if err := a.Provenance.Redeem(ctx, joinMeta(j), t, j.Replica); errors.Is(err, provenance.ErrTainted) {
		return fmt.Errorf("%w (%w)", enroll.ErrUnknownToken, err)
	} else if _, isSuspended := errors.AsType[*provenance.Suspension](err); isSuspended {
		return enroll.FromCode(enroll.Code(enroll.ErrUnknownToken), err.Error())
	} else if err != nil {
		return consensus.EnrollError(err)
	}
	cmd := &state.RedeemToken{ID: j.TokenID, SecretHash: t.Hash, Purpose: t.Purpose}
	key := j.Request.KeyID()
	cmd.CSRKey = key[:]
	if j.Replica.Region == a.Members.Self.Region {
		if err := a.Authority.ClaimCluster(ctx, j.Replica.Cluster); err != nil {
			return consensus.EnrollError(err)
		}
		cmd.Admit = &state.AdmitReplica{Replica: j.Replica}
		cmd.Admit.Replica.Network = a.Members.Self.Network // Check has refused any other network
	} else {
		by, err := json.Marshal(redeemedElsewhere{
			Redeemer: token.Redeemer{Region: j.Replica.Region, Name: j.Replica.Name}, Cluster: j.Replica.Cluster, DiskID: j.Replica.DiskID,
		})
		if err != nil {
			return err
		}
		cmd.Result = by
	}
	_, err := a.Region.Propose(ctx, joinMeta(j), cmd)
	return consensus.EnrollError(err)
}

// redeemedElsewhere is stored with a token that a replica of another region used. A retry must send the same request.
type redeemedElsewhere struct {
	token.Redeemer
	Cluster string `json:"cluster"`
	DiskID  string `json:"diskID"`
}

func joinMeta(j enroll.Admission) state.Meta {
	return state.Meta{Actor: "token:" + j.TokenID, From: j.Origin}
}

// Admit admits a replica to the local region, to another region, or as the first replica of a new region.
func (a *Admission) Admit(ctx context.Context, j enroll.Admission) (*pb.EnrollResponse, error) {
	switch {
	case j.Replica.Region == a.Members.Self.Region:
		answer, err := a.AdmitHere(ctx, j.Replica, j.CSR)
		return answer, consensus.EnrollError(err)
	case a.createsRegion(j.Replica):
		return a.createRegion(ctx, j)
	}
	return a.admitElsewhere(ctx, j)
}

// admitElsewhere asks the joining replica's region to admit it. That region trusts this one to have checked the token.
func (a *Admission) admitElsewhere(ctx context.Context, j enroll.Admission) (*pb.EnrollResponse, error) {
	answer, err := membership.Ask(ctx, a.Peers, a.Members.Of(j.Replica.Region), 10*time.Second, func(ctx context.Context, c *grpc.ClientConn) (*pb.AdmitReplicaResponse, error) {
		return pb.NewFederationClient(c).AdmitReplica(ctx, &pb.AdmitReplicaRequest{
			Csr: j.CSR, Replica: enroll.ReplicaToWire(&j.Replica), IssuingRegion: a.Members.Self.Region, TokenId: j.TokenID,
		})
	})
	if err != nil {
		return nil, refusalOrUnavailable(err, j.Replica.Region)
	}
	return answer.GetAdmission(), nil
}

// refusalOrUnavailable returns another region's refusal unchanged, and marks every other error as retryable.
func refusalOrUnavailable(err error, region string) error {
	if rpc.Reason(err) != "" {
		return enroll.FromStatus(err)
	}
	return fmt.Errorf("%w: region %s must approve the join: %w", enroll.ErrUnavailable, region, err)
}

// AdmitHere issues the certificate of a replica that is in the Raft state, and returns everything that it
// needs to start.
func (a *Admission) AdmitHere(ctx context.Context, replica catalog.Replica, csr []byte) (*pb.EnrollResponse, error) {
	record, err := a.admitted(replica)
	if err != nil {
		return nil, err
	}
	chain, err := a.Certs.Certify(ctx, csr)
	if err != nil {
		return nil, err
	}
	out, err := a.joinResponse(*record)
	if err != nil {
		return nil, err
	}
	out.SvidChain = chain
	if len(a.Region.Replicas()) == 2 {
		out.Warnings = append(out.Warnings, "two replicas are one voter and a standby: the region survives the loss of the standby only; join a third")
	}
	return out, nil
}

// admitted returns the Raft record of a joining replica, after checking that the record has the same public key.
func (a *Admission) admitted(replica catalog.Replica) (record *catalog.Replica, err error) {
	a.Region.Read(func(s *state.State) { record = s.Replica(replica.Name) })
	switch {
	case record == nil:
		return nil, fmt.Errorf("%w: the record of replica %s has not reached this replica, or was removed in the meantime", enroll.ErrUnavailable, replica.Name)
	case !bytes.Equal(record.PublicKey, replica.PublicKey):
		return nil, fmt.Errorf("%w: the name %q was given to another replica", enroll.ErrNameTaken, replica.Name)
	}
	return record, nil
}

// joinResponse builds the response that every admitted replica receives.
func (a *Admission) joinResponse(replica catalog.Replica) (*pb.EnrollResponse, error) {
	ring := a.Keystore.Keyring()
	if ring.Version == 0 {
		return nil, fmt.Errorf("%w: the gossip keys are not unsealed here yet", enroll.ErrUnavailable)
	}
	sealed, err := keystore.SealKeyring(ring, []string{replica.Recipient})
	if err != nil {
		return nil, fmt.Errorf("%w: recipient: %w", enroll.ErrInvalid, err)
	}
	out := &pb.EnrollResponse{
		TrustList: a.Certs.AgreedTrust(), TrustDomain: a.Members.TrustDomain, Region: replica.Region,
		Epoch: a.Members.Catalog.Version(a.Members.Self.Region).Epoch, SealedKeyring: sealed, AuthorityRegion: a.Members.Authority(),
		Time: timestamppb.Now(), Protocol: state.Protocol, Network: replica.Network,
	}
	for _, known := range a.Members.All() {
		out.Directory = append(out.Directory, enroll.ReplicaToWire(&known))
	}
	return out, nil
}

// createRegion asks the authority region to register a new region.
func (a *Admission) createRegion(ctx context.Context, j enroll.Admission) (*pb.EnrollResponse, error) {
	if len(j.IntermediateCSR) == 0 {
		return nil, fmt.Errorf("%w: region %s is new, and the request has no key for its certificate authority", enroll.ErrInvalid, j.Replica.Region)
	}
	answer, err := a.register(ctx, j)
	if err != nil {
		return nil, err
	}
	a.Certs.LearnTrust(answer.GetTrustList())
	j.Replica.Network = answer.GetRegion().GetSeed().GetNetwork()
	out, err := a.joinResponse(j.Replica)
	if err != nil {
		return nil, err
	}
	out.Founding = true // the replica is the first of its region, and signs its own certificate with the new CA
	out.Epoch = answer.GetRegion().GetEpoch()
	out.Intermediate, out.TrustList = answer.GetIntermediate(), answer.GetTrustList()
	for _, secret := range a.Region.Secrets() {
		if strings.HasPrefix(secret.Name, keystore.SecretSpare) {
			out.SealedSpares = append(out.SealedSpares, secret.Blob)
		}
	}
	a.describeNetwork(j.Replica, out)
	return out, nil
}

func (a *Admission) register(ctx context.Context, j enroll.Admission) (*pb.RegisterRegionResponse, error) {
	if a.Authority.IsOurs() && a.Authority.HoldsRoot() {
		answer, err := a.Authority.Register(ctx, joinMeta(j), j.Replica, j.IntermediateCSR)
		return answer, consensus.EnrollError(err)
	}
	founder := enroll.ReplicaToWire(&j.Replica)
	founder.PublicKey = j.Replica.PublicKey
	req := &pb.RegisterRegionRequest{
		Region: j.Replica.Region, Cluster: j.Replica.Cluster, Founder: founder, IntermediateCsr: j.IntermediateCSR,
		IssuingRegion: a.Members.Self.Region, TokenId: j.TokenID,
	}
	answer, err := registry.Ask(ctx, a.Authority, 10*time.Second, func(ctx context.Context, c *grpc.ClientConn) (*pb.RegisterRegionResponse, error) {
		return pb.NewFederationClient(c).RegisterRegion(ctx, req)
	})
	if err != nil {
		return nil, refusalOrUnavailable(err, a.Members.Authority())
	}
	return answer, nil
}

// Renew certifies the enrolled key of a replica whose certificate has expired.
func (a *Admission) Renew(ctx context.Context, j enroll.Renewal) (*pb.RenewResponse, error) {
	if j.Region != a.Members.Self.Region {
		return nil, fmt.Errorf("%w: this is a replica of region %s, not of %s", enroll.ErrUnknownReplica, a.Members.Self.Region, j.Region)
	}
	chain, err := a.Certs.Certify(ctx, j.CSR)
	if err != nil {
		return nil, err
	}
	return &pb.RenewResponse{SvidChain: chain, TrustList: a.Verifier.Signed(), Time: timestamppb.Now()}, nil
}

// AdmitFor admits a replica whose token another region redeemed.
func (a *Admission) AdmitFor(ctx context.Context, id identity.ID, req *pb.AdmitReplicaRequest) (*pb.AdmitReplicaResponse, error) {
	replica, err := enroll.ReplicaFromWire(req.GetReplica())
	if err != nil {
		return nil, fmt.Errorf("%w: %w", enroll.ErrInvalid, err)
	}
	request, err := identity.ParseRequest(req.GetCsr())
	if err != nil {
		return nil, fmt.Errorf("%w: %w", enroll.ErrInvalid, err)
	}
	replica.PublicKey = request.SPKI
	meta := state.Meta{Actor: id.String(), From: fmt.Sprintf("token %s of %s", req.GetTokenId(), req.GetIssuingRegion())}
	if err := a.nameFree(replica.Cluster, replica.Name, replica.PublicKey); err != nil {
		return nil, err
	}
	if replica.Network, err = a.Authority.NetworkFor(replica); err != nil {
		return nil, err
	}
	if err := a.Authority.ClaimCluster(ctx, replica.Cluster); err != nil {
		return nil, err
	}
	if _, err := a.Region.Propose(ctx, meta, &state.AdmitReplica{Replica: replica}); err != nil {
		return nil, err
	}
	admission, err := a.AdmitHere(ctx, replica, req.GetCsr())
	if err != nil {
		return nil, err
	}
	return &pb.AdmitReplicaResponse{Admission: admission}, nil
}
