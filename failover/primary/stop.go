package primary

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/internal/api/arrivalspb"
	"github.com/federator/federator/internal/api/primarypb"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/machine/lease"
	"github.com/federator/federator/peering/exchange"
)

const (
	// closingWait limits the wait for the old primary's machines, after the time that they take to close connections.
	closingWait = 2 * time.Second
	lookEvery   = 20 * time.Millisecond
)

// awaitStop returns when the replicas follow the record of a switch, and the old primary has lost its callers. It notes what it could
// not confirm. A command may run only if no other operator's switch has won, and the old primary's region has stopped.
func (x *Service) awaitStop(ctx context.Context, s *catalog.Service, record catalog.PrimaryRecord, own catalog.ObjectVersion, force bool,
	out *primarypb.PromoteResponse,
) error {
	for _, reply := range x.askForTerm(ctx, s.Name.String(), own.Generation, x.Known.Regions()) {
		isOwn := reply.Answer.GetTerm() == own.Generation && reply.Answer.GetWrittenIn() == own.Region
		isOldRegion := reply.Region == record.Region && (reply.IsRegion() || !errors.Is(reply.Err, exchange.ErrUnreachable))
		switch {
		case reply.Err == nil && !isOwn && record.Command != "":
			return errReplaced(s.Name.String())
		case reply.Err != nil && isOldRegion && record.Command != "" && !force:
			x.failCommand(ctx, s.Name, own)
			return apierror.Unmet("NOT_STOPPED", "%s has not confirmed that it has stopped the traffic: %v", reply.Source, reply.Err)
		case reply.Err != nil:
			out.Notes = append(out.Notes, fmt.Sprintf("%s has not confirmed that it has stopped the traffic: %v", reply.Source, reply.Err))
		}
	}
	if record.Region == "" || x.Catalog.Conditions().Reach[record.Region] != catalog.Reachable {
		return nil
	}
	wait.For(ctx, lease.EvictFor)
	deadline := time.Now().Add(closingWait)
	for {
		open, isFinal := x.openConnections(ctx, s, record.Region)
		if isFinal || time.Now().After(deadline) || !wait.For(ctx, lookEvery) {
			out.Notes = append(out.Notes, open...)
			out.ClosedConnections = len(open) == 0
			return nil
		}
	}
}

// failCommand records that the command of a switch will not run. If that fails, the next operator needs --force.
func (x *Service) failCommand(ctx context.Context, name catalog.ServiceName, own catalog.ObjectVersion) {
	if s, err := x.find(name.String()); err == nil && s.Primary.Version == own {
		record := s.Primary.PrimaryRecord
		record.Command = catalog.CommandFailed
		_, _ = write(ctx, x.Store, s, record)
	}
}

// openConnections says why each server of a region that takes writes may still have callers. isFinal is false if a machine has yet to report.
func (x *Service) openConnections(ctx context.Context, s *catalog.Service, region string) (reasons []string, isFinal bool) {
	view := x.Arrivals.Look(ctx, &arrivalspb.Selection{Service: s.Name.String(), Region: region})
	isFinal = true
	for _, b := range s.Backends {
		for e, health := range b.WithWithheld() {
			if b.Region != region || !health.Available() {
				continue
			}
			report := view.Endpoint(b, e.ID)
			reason := cmp.Or(report.GetCannotClose(), report.GetBlind())
			switch {
			case report == nil:
				reason = "it is neither a registered machine, nor a pod with a node daemon"
			case !report.GetClosing():
				reason = "it has not reported in time"
				isFinal = false
			}
			if reason != "" {
				reasons = append(reasons, fmt.Sprintf("the connections to %s stay open: %s", e.Address, reason))
			}
		}
	}
	return reasons, isFinal
}

// askForTerm asks the other replicas of this region, and the other ones among some regions.
func (x *Service) askForTerm(ctx context.Context, service string, term uint64, regions []string) []exchange.Reply[*primarypb.Primary] {
	ask := func(ctx context.Context, conn *grpc.ClientConn, to exchange.Source) (*primarypb.Primary, error) {
		request := &primarypb.AwaitTermRequest{Service: service, Term: term, WholeRegion: to.IsRegion()}
		return primarypb.NewPrimariesClient(conn).AwaitTerm(ctx, request)
	}
	return exchange.Collect(ctx, x.Exchange, regions, ask)
}

// AwaitTerm implements the gRPC service.
//
// It stores the record in the region's Raft log before it answers. An operator of this region who has decided on an earlier one then
// fails to write, or has written already and is in the answer. So of two switches that begin at once, only one runs its command.
func (x *Service) AwaitTerm(ctx context.Context, r *primarypb.AwaitTermRequest) (*primarypb.Primary, error) {
	s, err := x.find(r.GetService())
	for err != nil || s.Primary.Term() < r.GetTerm() {
		if !wait.For(ctx, lookEvery/4) {
			return nil, ctx.Err()
		}
		s, err = x.find(r.GetService())
	}
	if !r.GetWholeRegion() {
		return x.describe(s), nil
	}
	if err := x.own.Adopt(ctx, keyOf(s.Name)); err != nil {
		return nil, err
	}
	for _, reply := range x.askForTerm(ctx, r.GetService(), r.GetTerm(), nil) {
		if reply.Err != nil && !errors.Is(reply.Err, exchange.ErrUnreachable) {
			return nil, fmt.Errorf("%s: %w", reply.Source, reply.Err)
		}
	}
	if s, err = x.find(r.GetService()); err != nil {
		return nil, err
	}
	return x.describe(s), nil
}
