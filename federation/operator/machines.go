package operator

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/federation/internal/ca/provenance"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/spiffe/machinetoken"
	"github.com/federator/federator/peering/pb"
	"github.com/federator/federator/peering/token"
)

// CreateMachineToken creates a token for a machine. Only a hash of its secret is stored.
func (s *Server) CreateMachineToken(ctx context.Context, r *pb.CreateMachineTokenRequest) (*pb.CreateMachineTokenResponse, error) {
	namespace, account, _ := strings.Cut(r.GetWorkload(), "/")
	if new(identity.Request).CheckWorkload(identity.WorkloadID(s.TrustDomain, namespace, account)) != nil {
		return nil, invalid("workload %.100q: expected NAMESPACE/ACCOUNT, for example shop/db", r.GetWorkload())
	}
	if err := (token.JoinPurpose{Description: r.GetDescription()}).Validate(); err != nil {
		return nil, invalid("%v", err)
	}
	scope, err := s.machineScope(r)
	if err != nil {
		return nil, err
	}
	longest := maxTokenTTL
	if r.GetMachines() > 0 {
		longest = machinetoken.MaxGroupTTL
	}
	t, text, err := s.newToken(r.GetTtl().AsDuration(), longest, s.Now())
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
			return nil, refused(err)
		}
	}
	if err := s.recordCreator(ctx, provenance.Machine(t.ID), false); err != nil {
		return nil, err
	}
	o, err := s.write(ctx, token.MachineKey(t.ID), record)
	if err != nil {
		return nil, err
	}
	return &pb.CreateMachineTokenResponse{Token: text, Info: s.machineInfo(o)}, nil
}

// machineScope validates what the machines of a new token may register, and how many they may be.
func (s *Server) machineScope(r *pb.CreateMachineTokenRequest) (scope machinetoken.Scope, err error) {
	registers := len(r.GetServices()) > 0 || len(r.GetCidrs()) > 0 || r.GetCluster() != ""
	if !registers && r.GetMachines() == 0 {
		return scope, nil
	}
	if r.GetMachines() > machinetoken.MaxMachines {
		return scope, invalid("a token can be for at most %d machines, found %d", machinetoken.MaxMachines, r.GetMachines())
	}
	if registers {
		if scope, err = machinetoken.ParseScope(r.GetServices(), cmp.Or(r.GetCluster(), s.Self.Cluster), r.GetCidrs()); err != nil {
			return scope, invalid("%v", err)
		}
		if !slices.ContainsFunc(s.regionReplicas(), func(r catalog.Replica) bool { return r.Cluster == scope.Cluster }) {
			return scope, invalid("cluster %s has no replica in region %s; create the token on a replica of that cluster",
				scope.Cluster, s.Self.Region)
		}
	}
	for _, r := range s.regionReplicas() { // other regions never read the token, and see ordinary endpoints
		if r.MaxProtocol < state.MachineProtocol {
			return scope, unmet("OLD_REPLICAS", "machines can register only when every replica of the region supports protocol %d; "+
				"upgrade %s/%s first", state.MachineProtocol, r.Region, r.Name)
		}
	}
	return scope, nil
}

// closeMachineToken stops further machines from redeeming a token. The machines of a group keep their identities.
func (s *Server) closeMachineToken(ctx context.Context, o *catalog.Object) (err error) {
	var m machinetoken.Record
	switch s.machineInfo(o).GetState() {
	case "unused":
		_, err = s.write(ctx, o.ObjectKey, nil)
	case "open":
		if err = json.Unmarshal(o.Spec, &m); err == nil {
			m.Expires = s.Now().UTC().Truncate(time.Second)
			_, err = s.write(ctx, o.ObjectKey, m)
		}
	}
	return err
}

func (s *Server) machineInfo(o *catalog.Object) *pb.MachineTokenInfo {
	var m machinetoken.Record
	_ = json.Unmarshal(o.Spec, &m) // an unreadable token is listed as expired, and cannot be used
	out := &pb.MachineTokenInfo{Id: o.Name, Workload: m.Workload, State: "unused", Expires: timestamppb.New(m.Expires), Description: m.Description, UsedFrom: m.From, Meta: metaOf(o)}
	out.Services, out.Cluster, out.Cidrs = m.Scope.Services, m.Scope.Cluster, m.Scope.CIDRTexts()
	if m.Group != nil {
		out.State, out.Machines = "open", uint32(m.Group.Machines)
	}
	if !m.Key.IsZero() {
		out.State = "used"
	} else if !s.Now().Before(m.Expires) {
		out.State = "expired"
	}
	return out
}

// ListMachineTokens lists the machine tokens of all regions.
func (s *Server) ListMachineTokens(_ context.Context, r *pb.ListMachineTokensRequest) (*pb.ListMachineTokensResponse, error) {
	part, next, err := list(r.GetPage(), living(s.objects(), token.KindMachine), objectName, s.machineInfo)
	return &pb.ListMachineTokensResponse{Tokens: part, NextPage: next}, err
}

// RevokeMachineToken revokes a token. The machines that have used it can no longer renew
// their certificates, and their endpoints are withdrawn.
//
// An ID of the form TOKEN/KEY revokes one machine of a group. That is not a field of the request, because an older
// replica would ignore the field, and revoke the whole group.
func (s *Server) RevokeMachineToken(ctx context.Context, r *pb.RevokeTokenRequest) (*pb.RevokeTokenResponse, error) {
	if id, key, isMachine := strings.Cut(r.GetId(), "/"); isMachine {
		return &pb.RevokeTokenResponse{}, s.revokeMachine(ctx, id, key)
	}
	o, err := s.object(token.KindMachine, r.GetId())
	if err == nil {
		_, err = s.write(ctx, o.ObjectKey, nil)
	}
	return &pb.RevokeTokenResponse{}, err
}
