package drill

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/failover/evacuation"
	"github.com/federator/federator/internal/api/evacuationpb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/telemetry/arrivals"
)

func (a *app) listEvacuations(ctx context.Context, conn grpc.ClientConnInterface) error {
	r, err := evacuationpb.NewEvacuationsClient(conn).List(ctx, &evacuationpb.ListRequest{})
	if err != nil {
		return err
	}
	return a.Print(r, func(p *output.Printer) {
		all := slices.Concat(r.GetEvacuations(), r.GetScopedEvacuations())
		showEvacuations(p, all, true)
		if len(all) == 0 {
			return
		}
		p.Gap()
		notFollowedBy := lists.FlatMap(all, (*pb.EvacuationInfo).GetNotFollowedBy)
		slices.Sort(notFollowedBy)
		warnOfRegions(p, slices.Compact(notFollowedBy))
		if missing := r.GetUnmeasuredRegions(); len(missing) > 0 {
			p.Line("warning: some traffic from %s may not be counted: a replica there is silent, or has just started", strings.Join(missing, ", "))
		}
		for _, e := range all {
			if e.GetCloseConnections() {
				p.Line("closing the kept connections of %s%s", evacuation.ScopeOf(e), closingDeadline(e))
			}
			showCallers(p, e)
		}
		if slices.ContainsFunc(all, showsShare) {
			p.Line("SHARE is the part of the answers that leads elsewhere.")
		}
		p.Line("REQ/S and OPEN are what still arrives; + means at least.")
	})
}

func showCallers(p *output.Printer, e *pb.EvacuationInfo) {
	for _, text := range e.GetStillCalling() {
		p.Line("%s", text)
	}
	for _, text := range slices.Concat(e.GetAdvice(), e.GetUnmeasured()) {
		p.Line("note: %s", text)
	}
}

// defaultWaitTimeout is enough for a load query with a range of a minute or two.
const defaultWaitTimeout = 3 * time.Minute

// awaitEvacuation implements --wait. It returns when nothing calls the scope any more, or prints what keeps it from knowing that.
func (a *app) awaitEvacuation(ctx context.Context, scope catalog.Scope, ramp, timeout time.Duration) error {
	a.Progress("waiting until nothing calls " + scope.String())
	deadline := time.Now().Add(ramp + timeout)
	warnings := progressPrinter{printf: func(format string, args ...any) { a.Progress(fmt.Sprintf(format, args...)) }}
	// giveUp prints the last state of the evacuation while it was in effect.
	var last *pb.EvacuationInfo
	giveUp := func(reason string) (err error) {
		if last != nil {
			err = a.Print(last, func(p *output.Printer) {
				p.Gap()
				showEvacuations(p, []*pb.EvacuationInfo{last}, true)
				p.Gap()
				warnOfRegions(p, last.GetNotFollowedBy())
				showCallers(p, last)
			})
		}
		return cmp.Or(err, fmt.Errorf("%s%w", reason, cli.ErrProblems))
	}
	for pause := ramp + arrivals.Settle; wait.For(ctx, pause); pause = time.Second { // resolvers still have the old answers at first
		var e *pb.EvacuationInfo
		err := a.WithConn(ctx, func(ctx context.Context, conn grpc.ClientConnInterface) error {
			r, err := evacuationpb.NewEvacuationsClient(conn).List(ctx, &evacuationpb.ListRequest{})
			e = lists.First(slices.Concat(r.GetEvacuations(), r.GetScopedEvacuations()), func(e *pb.EvacuationInfo) bool {
				return evacuation.ScopeOf(e) == scope && e.GetScope().GetKubernetesObject() == ""
			})
			return err
		})
		for _, text := range evacuation.Outages(e) {
			warnings.once("warning: %s", text)
		}
		isLate := time.Now().After(deadline)
		switch {
		case err != nil && isLate:
			return err
		case err != nil: // the agent may be restarting
			continue
		case e == nil || e.GetScope().GetPhase() == string(catalog.PhaseReturn):
			return giveUp("the evacuation of " + scope.String() + " has ended, and it may have been in use until then; " +
				"move the callers that stayed, or start it again with a longer --for")
		case evacuation.IsVacated(e):
			a.Progress("nothing calls " + scope.String() + " any more, and the evacuation lasts another " + output.Rounded(e.GetRemaining()))
			return nil
		}
		last = e
		if isLate {
			return giveUp(scope.String() + " may still be in use; the evacuation stays in effect")
		}
	}
	return ctx.Err()
}

func showStarted(p *output.Printer, e *pb.EvacuationInfo) {
	ShowEvacuations(p, []*pb.EvacuationInfo{e})
	p.Gap()
	scope := evacuation.ScopeOf(e)
	if e.GetIgnored() != "" {
		p.Line("warning: some services still use %s, see IGNORED; --force overrides safety rules, but never removes a service's last endpoints",
			scope)
	}
	warnOfRegions(p, e.GetNotFollowedBy())
	if e.GetCloseConnections() {
		p.Line("kept connections will be closed only at servers under run or register, and at pods with the node daemon%s", closingDeadline(e))
	}
	noteWhatStays(p, scope)
	p.Line("to see what still reaches it, run: federator evacuate")
}

func closingDeadline(e *pb.EvacuationInfo) string {
	if e.GetCloseAllAfter() == nil {
		return ""
	}
	return fmt.Sprintf(", and after %s even during a call", e.GetCloseAllAfter().AsDuration())
}

func warnOfRegions(p *output.Printer, notFollowedBy []string) {
	for _, region := range notFollowedBy {
		p.Line("warning: clients may not follow the evacuation in %s", region)
	}
}

func noteWhatStays(p *output.Printer, scope catalog.Scope) {
	stays := "connections that stay open, and calls to a Kubernetes Service's own name, unless that is kept in the full form"
	if scope.Zone != "" && scope.Service == (catalog.ServiceName{}) {
		stays += "; nor the public addresses of gateways, which have no zone"
	}
	p.Line("not moved: %s", stays)
}

// ShowEvacuations prints a table of evacuations. It has the column for shares only if some row needs it.
func ShowEvacuations(p *output.Printer, evacuations []*pb.EvacuationInfo) {
	showEvacuations(p, evacuations, false)
}

func showEvacuations(p *output.Printer, evacuations []*pb.EvacuationInfo, hasTraffic bool) {
	hasShares := slices.ContainsFunc(evacuations, showsShare)
	row := func(scope, share, requests, open string, rest ...any) {
		cells := []any{scope}
		if hasShares {
			cells = append(cells, share)
		}
		if hasTraffic {
			cells = append(cells, requests, open)
		}
		p.Row(append(cells, rest...)...)
	}
	row("EVACUATED", "SHARE", "REQ/S", "OPEN", "STARTED", "UNTIL", "REMAINING", "BY", "REASON", "FORCED", "IGNORED")
	for _, e := range evacuations {
		by := e.GetMeta().GetActor()
		if object := e.GetScope().GetKubernetesObject(); object != "" {
			by = catalog.FromKubernetes + object
		}
		requests := formatTraffic(e.RequestsPerSecond)
		if e.RequestsPerSecond != nil && len(e.GetUnmeasured()) > 0 {
			requests += "+"
		}
		row(evacuation.ScopeOf(e).String(), movedLabel(e), requests, formatTraffic(e.Open),
			output.Time(e.GetStarted()), output.Time(e.GetUntil()), output.Rounded(e.GetRemaining()), by,
			output.Remark(e.GetReason()), output.Yes(e.GetForced()), output.Remark(e.GetIgnored()))
	}
}

// showsShare reports whether an evacuation needs the column SHARE. That of a whole region moves everything at once.
func showsShare(e *pb.EvacuationInfo) bool { return e.GetScope() != nil || e.GetMovesNothing() }

// movedLabel says how much of the traffic has moved so far.
func movedLabel(e *pb.EvacuationInfo) string {
	switch {
	case e.GetMovesNothing():
		return "0%"
	case e.GetIgnored() != "":
		return shareLabel(e.GetScope()) + ", of some services"
	}
	return shareLabel(e.GetScope())
}

// shareLabel describes the share of a scope. s is nil if all traffic left a whole region at once.
func shareLabel(s *pb.EvacuationScope) string {
	switch {
	case s == nil:
		return "100%"
	case s.GetPhase() == string(catalog.PhaseRamp):
		return fmt.Sprintf("%.0f%% of %.0f%%", s.GetMovedPercent(), s.GetPercent())
	case s.GetPhase() == string(catalog.PhaseReturn):
		return fmt.Sprintf("%.0f%%, returning", s.GetMovedPercent())
	}
	return fmt.Sprintf("%.0f%%", s.GetMovedPercent())
}

// formatTraffic formats an amount of traffic without rounding a small amount down to 0.
func formatTraffic(amount *float64) string {
	switch {
	case amount == nil:
		return "unknown"
	case *amount < 10 && *amount != math.Trunc(*amount):
		return fmt.Sprintf("%.1f", max(*amount, 0.1))
	}
	return fmt.Sprintf("%.0f", *amount)
}
