package primary

import (
	"cmp"
	"context"
	"encoding/json"
	"log/slog"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/primarypb"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/peering/exchange"
	"github.com/federator/federator/source/probe"
	"github.com/federator/federator/telemetry/arrivals"
)

// Service answers the calls of operators and of other replicas.
type Service struct {
	primarypb.UnimplementedPrimariesServer
	*objectapi.Store
	Exchange *exchange.Exchange
	Arrivals *arrivals.Service
	// Synced returns the other regions whose present data the replica has, and IsCurrent reports whether it has that of its own.
	Synced    func() []string
	IsCurrent func() bool
	Probe     func(context.Context, probe.Target) error
	Log       *slog.Logger

	// own writes in the name of the replica.
	own *objectapi.Store
}

// Feature returns what a replica runs for the primaries. self names the replica in the audit trail.
func (x *Service) Feature(self func() state.Meta) feature.Feature {
	x.own = new(*x.Store)
	x.own.Meta = func(context.Context) state.Meta { return self() }
	return feature.Feature{
		Run:      []func(context.Context) error{x.awaitConfirmation},
		Lead:     x.lead,
		Snapshot: feature.Check(Check).Snapshot,
		Register: func(server grpc.ServiceRegistrar) { primarypb.RegisterPrimariesServer(server, x) },
	}
}

// List implements the gRPC service.
func (x *Service) List(_ context.Context, r *primarypb.ListRequest) (*primarypb.PrimaryList, error) {
	services := x.Catalog.SingleWriters()
	if r.GetService() != "" {
		s, err := x.find(r.GetService())
		if err != nil {
			return nil, err
		}
		services = []*catalog.Service{s}
	}
	return &primarypb.PrimaryList{Primaries: lists.Map(services, x.describe)}, nil
}

func (x *Service) find(written string) (*catalog.Service, error) {
	name, err := catalog.ParseServiceName(written)
	if err != nil {
		return nil, apierror.Invalid("%.300s", err)
	}
	s, found := lists.Find(x.Catalog.SingleWriters(), func(s *catalog.Service) bool { return s.Name == name })
	switch {
	case found:
		return s, nil
	case x.Catalog.Service(name) == nil:
		return nil, apierror.Unmet("NO_SERVICE", "service %s does not exist; list them with: federator services", name)
	}
	return nil, apierror.Unmet("NO_PRIMARY", "service %s has no primary; set singleWriter: true in its ResolutionPolicy", name)
}

func (x *Service) describe(s *catalog.Service) *primarypb.Primary {
	p, c := s.Primary, x.Catalog.Conditions()
	out := &primarypb.Primary{
		Service:     s.Name.String(),
		Region:      cmp.Or(p.Region, p.Serving),
		Term:        p.Term(),
		State:       stateOf(s, c),
		SwitchingTo: p.To,
		Passing:     s.Writers(c),
		Standbys:    p.Standbys,
		WrittenIn:   p.Version.Region,
		Actor:       p.Actor,
		Rehearsed:   feature.Timestamp(p.Rehearsed),
	}
	if p.Term() > 0 {
		out.Since = feature.Timestamp(time.Unix(0, p.Version.HLC))
	}
	if p.To != "" {
		out.Stopped = durationpb.New(max(0, x.Now().Sub(p.Stopped)))
	}
	return out
}

// Promote implements the gRPC service.
func (x *Service) Promote(ctx context.Context, r *primarypb.PromoteRequest) (*primarypb.PromoteResponse, error) {
	s, err := x.find(r.GetService())
	if err != nil {
		return nil, err
	}
	wish, err := x.promotionOf(r, s.Primary)
	if err != nil {
		return nil, err
	}
	record, err := wish.decide(s, x.Catalog.Conditions(), x.Now())
	if err != nil {
		return nil, apierror.Unmet("UNSAFE", "%s was not changed: %v", s.Name, err)
	}
	out := &primarypb.PromoteResponse{}
	var version catalog.ObjectVersion
	if record != nil {
		if version, err = write(ctx, x.Store, s, *record); err != nil {
			return nil, err
		}
	}
	if wish.to == x.Self.Region {
		x.Catalog.Confirm(catalog.Confirmation{Services: []catalog.ServiceName{s.Name}})
	}
	if record != nil && record.To != "" && (s.Primary.To == "" || wish.command == catalog.CommandRuns) {
		if err := x.awaitStop(ctx, s, *record, version, wish.force, out); err != nil {
			return nil, err
		}
	}
	if s, err = x.find(r.GetService()); err != nil {
		return nil, err
	}
	if record != nil && record.Command == catalog.CommandRuns && s.Primary.Version != version {
		return nil, errReplaced(r.GetService()) // or the caller would take the other operator's term for its own
	}
	out.Primary = x.describe(s)
	return out, nil
}

func (x *Service) promotionOf(r *primarypb.PromoteRequest, p *catalog.Primary) (promotion, error) {
	wish := promotion{to: r.GetTo(), command: catalog.CommandState(r.GetCommand()), ownsSwitch: r.GetTerm() != 0, force: r.GetForce()}
	if r.GetUndo() {
		wish.to = p.Region
	}
	switch regions := x.Known.Regions(); {
	case !slices.Contains([]catalog.CommandState{"", catalog.CommandRuns, catalog.CommandFailed}, wish.command):
		return wish, apierror.Invalid("command: expected running, failed or nothing")
	case wish.ownsSwitch && r.GetTerm() != p.Term():
		return wish, errReplaced(r.GetService())
	case r.GetUndo() && p.To == "":
		return wish, apierror.Unmet("NO_SWITCH", "no switch of %s is under way; to switch back, name the region with --to", r.GetService())
	case r.GetUndo() && p.Region == "":
		return wish, apierror.Unmet("NO_PRIMARY", "%s had no primary before the switch; name one with --to", r.GetService())
	case !slices.Contains(regions, wish.to):
		return wish, apierror.Missing("region", wish.to, regions)
	}
	return wish, nil
}

func errReplaced(service string) error {
	return apierror.Unmet("REPLACED", "another operator has changed the primary of %s meanwhile; see it with: federator promote", service)
}

// write stores the next record of a service, unless the one in s has been replaced meanwhile.
func write(ctx context.Context, store *objectapi.Store, s *catalog.Service, next catalog.PrimaryRecord) (catalog.ObjectVersion, error) {
	put := &state.PutObject{ObjectKey: keyOf(s.Name), Seen: &s.Primary.Version}
	put.Spec, _ = json.Marshal(next) // it has only names and a time
	if err := store.Adopt(ctx, put.ObjectKey); err != nil {
		return catalog.ObjectVersion{}, err
	}
	result, err := store.Propose(ctx, put)
	if err != nil {
		return catalog.ObjectVersion{}, err
	}
	version, err := state.Value[catalog.ObjectVersion](result)
	return version, apierror.Refused(err)
}

func keyOf(name catalog.ServiceName) catalog.ObjectKey {
	return catalog.ObjectKey{Kind: catalog.KindPrimary, Name: name.String()}
}
