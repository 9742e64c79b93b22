package drill

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/connprobe"
	"github.com/federator/federator/failover/drill"
	"github.com/federator/federator/failover/whatif"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/api/whatifpb"
)

// unreachable is the cause of a break, and the code of a finding, that real connections have shown.
const unreachable = "unreachable"

// probe is the flag --probe, and its result. Without the flag, its methods do nothing.
type probe struct {
	enabled bool
	found   connprobe.Findings
}

func (p *probe) add(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&p.enabled, "probe", false, `first try real connections from each region, as "federator check --probe" does`)
}

// run probes one service, or all if service is empty.
func (p *probe) run(ctx context.Context, a *app, service string) (err error) {
	if p.enabled {
		p.found, err = a.ProbeConnections(ctx, service, time.Minute)
	}
	return err
}

// amendAnalysis adds the services that a loss would break, because their clients could not connect elsewhere.
func (p *probe) amendAnalysis(analysis *whatifpb.Analysis) {
	if !p.enabled {
		return
	}
	analysis.Unknown = append(p.found.Notes(), analysis.Unknown...)
	for _, loss := range allLosses(analysis) {
		if p.found.LacksRegion() && loss.GetVerdict() == whatif.OK && loss.GetServices() > 0 {
			loss.Verdict = whatif.Unknown
		}
		for _, o := range p.found.Obstacles(lostPlaces(loss)) {
			if !slices.ContainsFunc(loss.GetBroken(), func(b *whatifpb.Broken) bool { return b.GetService() == o.Service }) {
				loss.Verdict = whatif.Broken
				loss.BrokenCount++
				loss.Broken = append(loss.Broken, &whatifpb.Broken{Service: o.Service, Cause: unreachable, Reason: o.Reason})
			}
		}
	}
}

func (p *probe) amendPlan(plan *drill.Plan) {
	if !p.enabled {
		return
	}
	plan.Assumptions = append(plan.Assumptions, p.found.Notes()...)
	if plan.Kind != catalog.DrillEvacuate {
		return
	}
	if p.found.LacksRegion() {
		plan.Unknown = append(plan.Unknown, "the connections of some clients are unknown, because their region could not probe")
		if plan.Verdict == drill.PlanSafe {
			plan.Verdict = drill.PlanUnknown
		}
	}
	for _, o := range p.found.Obstacles([]catalog.Scope{plan.Scope}) {
		plan.Verdict = drill.PlanUnsafe
		plan.Findings = append(plan.Findings, drill.Finding{
			Code:     unreachable,
			Severity: drill.Blocks,
			Subject:  "service " + o.Service,
			Count:    1,
			Found:    o.Reason,
			Do:       "open the routes and firewalls first, because only --probe notices this; see: federator check --probe --probe-service " + o.Service,
		})
	}
}

// amendResponse is like amendPlan, for an encoded plan.
func (p *probe) amendResponse(r *pb.PlanDrillResponse) (err error) {
	var plan drill.Plan
	if !p.enabled || json.Unmarshal(r.GetPlan(), &plan) != nil { // the caller reports a plan that cannot be decoded
		return nil
	}
	p.amendPlan(&plan)
	r.Unsafe = plan.Unsafe()
	r.Plan, err = json.Marshal(plan)
	return err
}

// refuse returns an error if moving the traffic away from a scope would send clients where they cannot connect.
func (p *probe) refuse(scope catalog.Scope) error {
	if obstacles := p.found.Obstacles([]catalog.Scope{scope}); len(obstacles) > 0 {
		return fmt.Errorf("nothing was evacuated, because of service %s: %s; see all failures with: federator check --probe; "+
			"to evacuate anyway, leave out --probe", obstacles[0].Service, obstacles[0].Reason)
	}
	return nil
}
