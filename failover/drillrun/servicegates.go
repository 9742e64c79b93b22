package drillrun

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/rpc"
)

// The bounds of how long a gate is opened.
const (
	minOpen = time.Second
	maxOpen = 24 * time.Hour
)

// OpenGate opens a gate for a limited time. The caller must be one of its operators.
func (s *Service) OpenGate(ctx context.Context, r *pb.OpenGateRequest) (*pb.GateInfo, error) {
	gate, err := s.gate(r.GetName())
	if err != nil {
		return nil, err
	}
	if d := r.GetDuration().AsDuration(); d < minOpen || d > maxOpen {
		return nil, apierror.Invalid("a gate can be opened for %s to %s, found %s", minOpen, maxOpen, d)
	}
	if err := s.mayOpen(ctx, r.GetName(), gate); err != nil {
		return nil, err
	}
	gate.OpenUntil, gate.OpenedBy = s.Now().UTC().Add(r.GetDuration().AsDuration()), s.Meta(ctx).Actor
	return s.writeGate(ctx, r.GetName(), gate)
}

// mayOpen checks that the caller's certificate belongs to one of the gate's operators.
func (s *Service) mayOpen(ctx context.Context, name string, gate catalog.Gate) error {
	actor := rpc.Actor(ctx)
	for _, operator := range gate.Operators {
		if actor == identity.OperatorID(s.TrustDomain, operator).String() {
			return nil
		}
	}
	how := "ask one of them to open it"
	if p, _ := rpc.PeerOf(ctx); p.Local != nil {
		how = "the local socket identifies a Unix user, not an operator: " +
			"pass --address and --identity with the certificate that \"federator operator create\" issued to one of them"
	}
	return rpc.Error(codes.PermissionDenied, "NOT_NAMED",
		fmt.Sprintf("gate %s can be opened only by the operators %s, but the caller is %s; %s", name, strings.Join(gate.Operators, ", "),
			actor, how))
}

// CloseGate closes a gate at once; drills that need it end.
func (s *Service) CloseGate(ctx context.Context, r *pb.CloseGateRequest) (*pb.GateInfo, error) {
	gate, err := s.gate(r.GetName())
	if err != nil {
		return nil, err
	}
	gate.OpenUntil = time.Time{}
	gate.OpenedBy = ""
	return s.writeGate(ctx, r.GetName(), gate)
}

// ListGates lists the gates, including those that a policy requires and that do not exist.
func (s *Service) ListGates(_ context.Context, r *pb.ListGatesRequest) (*pb.ListGatesResponse, error) {
	wanted := policiesByGate(s.Catalog.Conditions())
	var gates []*pb.GateInfo
	for _, o := range s.Living(catalog.KindGate) {
		var gate catalog.Gate
		if json.Unmarshal(o.Spec, &gate) == nil {
			info := s.gateInfo(o, gate)
			info.Policies = wanted[o.Name]
			gates = append(gates, info)
		}
		delete(wanted, o.Name)
	}
	for _, name := range slices.Sorted(maps.Keys(wanted)) {
		gates = append(gates, &pb.GateInfo{Name: name, Missing: true, Policies: wanted[name]})
	}
	slices.SortFunc(gates, func(a, b *pb.GateInfo) int { return strings.Compare(a.GetName(), b.GetName()) })
	part, next, err := objectapi.Page(r.GetPage(), gates, (*pb.GateInfo).GetName, objectapi.Itself)
	return &pb.ListGatesResponse{Gates: part, NextPage: next}, err
}

func (s *Service) gate(name string) (catalog.Gate, error) {
	var gate catalog.Gate
	o, err := s.Get(catalog.KindGate, name)
	if err != nil {
		return gate, err
	}
	if err := json.Unmarshal(o.Spec, &gate); err != nil {
		return gate, apierror.Unmet("UNREADABLE", "this release cannot read gate %s: %v; upgrade the replica, or create the gate again",
			name, err)
	}
	return gate, nil
}

func (s *Service) writeGate(ctx context.Context, name string, gate catalog.Gate) (*pb.GateInfo, error) {
	o, err := s.Write(ctx, catalog.ObjectKey{Kind: catalog.KindGate, Name: name}, gate)
	if err != nil {
		return nil, err
	}
	info := s.gateInfo(o, gate)
	info.Policies = policiesByGate(s.Catalog.Conditions())[name]
	return info, nil
}

func (s *Service) gateInfo(o *catalog.Object, gate catalog.Gate) *pb.GateInfo {
	out := &pb.GateInfo{Name: o.Name, Operators: gate.Operators, Meta: objectapi.MetaOf(o), Open: gate.OpenUntil.After(s.Now())}
	if out.Open {
		out.OpenUntil = feature.Timestamp(gate.OpenUntil)
		out.OpenedBy = gate.OpenedBy
	}
	return out
}
