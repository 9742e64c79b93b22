package primary

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/problem"
)

const guide = "../failover/primary.md"

var (
	codeTwoPrimaries = problem.Failover.Declare("two-primaries", problem.Error, "Several regions take writes", problem.See(guide))
	codeNoPrimary    = problem.Failover.Declare("no-primary", problem.Error, "Service with one writer gets no traffic",
		problem.See(guide), problem.Has(problem.HurtsAsError))
	codeNoStandby = problem.Failover.Declare("no-standby", problem.Warning, "Service with one writer has no standby",
		problem.See(guide), problem.ShowsAfter(4*steadyFor))
)

// Check reports the services with one writer that have several, none, or no standby.
func Check(facts *feature.Facts) (out []feature.Problem) {
	for _, s := range facts.Services {
		if s.Primary == nil {
			continue
		}
		for _, p := range examine(s, facts.Conditions) {
			p.Affects = feature.OfService(s.Name)
			out = append(out, p)
		}
	}
	return out
}

func examine(s *catalog.Service, c *catalog.Conditions) (out []feature.Problem) {
	p, writers := s.Primary, s.Writers(c)
	promote := "federator promote " + s.Name.String()
	look := "see the servers with: federator endpoints " + s.Name.String() + "; "
	if len(writers) > 1 {
		out = append(out, feature.Problem{
			Code:     codeTwoPrimaries,
			Expected: "the health check passes only on the server that takes writes",
			Found:    fmt.Sprintf("it passes in %s; the traffic goes to %s", strings.Join(writers, " and "), cmp.Or(p.Serving, "none of them")),
			Action: look + "if the check passes on a standby, correct it; otherwise save the writes that only the wrong primary has, " +
				"and make that a standby. To give another region the traffic, run: " + promote + " --to REGION --force",
		})
	}
	stopped := feature.Problem{Code: codeNoPrimary, Expected: "one region gets the traffic"}
	switch state := stateOf(s, c); {
	case state == Serving && p.Term() > 0 && len(p.Standbys) == 0 && len(writers) == 1:
		return []feature.Problem{{
			Code:     codeNoStandby,
			Expected: "another region has a server that accepts connections, and takes no writes",
			Found:    "none has been seen beside the primary in " + p.Region,
			Action:   look + "start the standby, register or export it with the same name and check, and let its region's replicas connect to it",
			Since:    time.Unix(0, p.Version.HLC),
		}}
	case state == Serving, state == Undecided && len(writers) > 1:
		return out
	case state == Switching:
		stopped.Since = p.Stopped
		stopped.Found = fmt.Sprintf("a switch to %s has stopped it", p.To)
		stopped.Action = fmt.Sprintf("wait if the switch is still running; otherwise undo it with --undo, or finish it: %s --to %s", promote, p.To)
	case state == Unconfirmed:
		stopped.Found = c.Region + " was the primary, but has heard from no other region since it started"
		stopped.Action = "see the regions with: federator status; " +
			fmt.Sprintf("only if no other region has been promoted meanwhile, run: %s --to %s --force", promote, c.Region)
	case len(writers) == 1:
		stopped.Found = fmt.Sprintf("only %s takes writes, and it may be an old primary that lacks the latest ones", writers[0])
		stopped.Action = look + fmt.Sprintf("only if that one has the latest data, run: %s --to %s --force", promote, writers[0])
	default:
		stopped.Found = "no server passes its check" + inRegion(p.Region)
		stopped.Action = look + "start the primary again, or promote a standby with the database's own tools"
	}
	return append(out, stopped)
}

func inRegion(region string) string {
	if region == "" {
		return ""
	}
	return " in the primary region " + region
}
