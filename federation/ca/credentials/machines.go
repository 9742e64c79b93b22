package credentials

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/ca/provenance"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/machinetoken"
	"github.com/federator/federator/peering/token"
)

// CreateMachineToken creates a token for a machine. Only a hash of its secret is stored.
func (s *Service) CreateMachineToken(ctx context.Context, r *pb.CreateMachineTokenRequest) (*pb.CreateMachineTokenResponse, error) {
	namespace, account, _ := strings.Cut(r.GetWorkload(), "/")
	if new(identity.Request).CheckWorkload(identity.WorkloadID(s.TrustDomain, namespace, account)) != nil {
		return nil, apierror.Invalid("workload %.100q: expected NAMESPACE/ACCOUNT, for example shop/db", r.GetWorkload())
	}
	if err := (token.JoinPurpose{Description: r.GetDescription()}).Validate(); err != nil {
		return nil, apierror.Invalid("%v", err)
	}
	scope, err := s.machineScope(r)
	if err != nil {
		return nil, err
	}
	maxTTL := maxTokenTTL
	if r.GetMachines() > 0 { // the token is for a group of that many machines
		maxTTL = machinetoken.MaxGroupTTL
	}
	t, text, err := s.newToken(r.GetTtl().AsDuration(), maxTTL, s.Now())
	if err != nil {
		return nil, err
	}
	hash := t.Secret.Hash()
	record := machinetoken.Record{
		Machine: token.Machine{Workload: r.GetWorkload(), Description: r.GetDescription(), SecretHash: hash[:], Expires: t.Expires},
		Scope:   scope,
	}
	if r.GetMachines() > 0 {
		if record.Group, err = machinetoken.NewGroup(s.Random, t.Secret, int(r.GetMachines())); err != nil {
			return nil, apierror.Refused(err)
		}
	}
	const renewed = false
	if err := s.recordCreator(ctx, provenance.Machine(t.ID), renewed); err != nil {
		return nil, err
	}
	stored, err := s.Write(ctx, token.MachineKey(t.ID), record)
	if err != nil {
		return nil, err
	}
	return &pb.CreateMachineTokenResponse{Token: text, Info: s.machineInfo(stored)}, nil
}

// machineScope validates what the machines of a new token may register, and how many machines may use it.
func (s *Service) machineScope(r *pb.CreateMachineTokenRequest) (scope machinetoken.Scope, err error) {
	registers := len(r.GetServices()) > 0 || len(r.GetCidrs()) > 0 || r.GetCluster() != ""
	if !registers && r.GetMachines() == 0 {
		return scope, nil
	}
	if r.GetMachines() > machinetoken.MaxMachines {
		return scope, apierror.Invalid("a token can be for at most %d machines, found %d", machinetoken.MaxMachines, r.GetMachines())
	}
	if registers {
		if scope, err = machinetoken.ParseScope(r.GetServices(), cmp.Or(r.GetCluster(), s.Self.Cluster), r.GetCidrs()); err != nil {
			return scope, apierror.Invalid("%v", err)
		}
		if !slices.ContainsFunc(s.Replicas(), func(r catalog.Replica) bool { return r.Cluster == scope.Cluster }) {
			return scope, apierror.Invalid("cluster %s has no replica in region %s; create the token on a replica of that cluster",
				scope.Cluster, s.Self.Region)
		}
	}
	return scope, nil
}

// closeMachineToken stops further machines from redeeming a token. The machines of a group keep their identities.
func (s *Service) closeMachineToken(ctx context.Context, o *catalog.Object) (err error) {
	var m machinetoken.Record
	switch s.machineInfo(o).GetState() {
	case "unused": // a token for one machine: delete it
		err = s.revoke(ctx, o)
	case "open": // a token for a group of machines: let it expire now
		if err = json.Unmarshal(o.Spec, &m); err == nil {
			m.Expires = s.Now().UTC().Truncate(time.Second)
			_, err = s.Write(ctx, o.ObjectKey, m)
		}
	}
	return err
}

func (s *Service) machineInfo(o *catalog.Object) *pb.MachineTokenInfo {
	var m machinetoken.Record
	_ = json.Unmarshal(o.Spec, &m) // an unreadable token is listed as expired, and cannot be used
	out := &pb.MachineTokenInfo{Id: o.Name, Workload: m.Workload, State: "unused", Expires: timestamppb.New(m.Expires),
		Description: m.Description, UsedFrom: m.From, Meta: objectapi.MetaOf(o)}
	out.Services, out.Cluster, out.Cidrs = m.Scope.Services, m.Scope.Cluster, m.Scope.CIDRTexts()
	if m.Group != nil {
		out.State = "open"
		out.Machines = uint32(m.Group.Machines)
	}
	if !m.Key.IsZero() {
		out.State = "used"
	} else if !s.Now().Before(m.Expires) {
		out.State = "expired"
	}
	return out
}

// ListMachineTokens lists the machine tokens of all regions.
func (s *Service) ListMachineTokens(_ context.Context, r *pb.ListMachineTokensRequest) (*pb.ListMachineTokensResponse, error) {
	part, next, err := objectapi.Page(r.GetPage(), s.valid(token.KindMachine), objectapi.NameOf, s.machineInfo)
	for _, info := range part {
		if s.Provenance.IsSuspended(provenance.Machine(info.GetId())) {
			info.State = "suspended"
		}
	}
	return &pb.ListMachineTokensResponse{Tokens: part, NextPage: next}, err
}

// RevokeMachineToken revokes a token. The machines that have used it can no longer renew
// their certificates, and their endpoints are withdrawn.
//
// An ID of the form TOKEN/KEY revokes one machine of a group. That is not a field of the request, because an older
// replica would ignore the field, and revoke the whole group.
func (s *Service) RevokeMachineToken(ctx context.Context, r *pb.RevokeTokenRequest) (*pb.RevokeTokenResponse, error) {
	if id, key, isMachine := strings.Cut(r.GetId(), "/"); isMachine {
		return &pb.RevokeTokenResponse{}, s.revokeMachine(ctx, id, key)
	}
	o, err := s.Get(token.KindMachine, r.GetId())
	if err == nil {
		err = s.revoke(ctx, o)
	}
	return &pb.RevokeTokenResponse{}, err
}

// revokeMachine revokes one machine of a group. It also closes the token, because that machine has the secret, and
// could redeem it again with another key.
func (s *Service) revokeMachine(ctx context.Context, tokenID, key string) error {
	const dryRun = false
	if err := s.CatchUp(ctx, dryRun); err != nil {
		return err
	}
	stored, err := s.Get(token.KindMachine, tokenID)
	if err != nil {
		return err
	}
	var record machinetoken.Record
	if json.Unmarshal(stored.Spec, &record) != nil || record.Group == nil {
		return apierror.Invalid("token %s is not for a group of machines; revoke it with: federator svid token delete %[1]s", tokenID)
	}
	if stored.Version.Region != s.Self.Region { // writing the token here would make its own region stop accepting it
		return apierror.Unmet("OTHER_REGION", "token %s belongs to region %s; revoke its machine on a replica there", tokenID,
			stored.Version.Region)
	}
	if err := record.Group.Revoke(key); err != nil {
		return apierror.Invalid("%v", err)
	}
	if now := s.Now().UTC().Truncate(time.Second); now.Before(record.Expires) {
		record.Expires = now
	}
	spec, err := json.Marshal(record)
	if err != nil {
		return apierror.Refused(err)
	}
	_, err = s.Propose(ctx, &state.PutObject{ObjectKey: stored.ObjectKey, Spec: spec, Seen: &stored.Version})
	return err
}
