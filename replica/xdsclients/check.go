package xdsclients

import (
	"fmt"
	"time"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/problem"
)

var codeXDSClientLost = problem.Clients.Declare("xds-client-lost", problem.Warning|problem.Info, "xDS client has not reconnected")

const (
	// reportAfter is how long a client may take to find another replica.
	reportAfter = 15 * time.Second
	// warnFor is how long a missing client is a warning. Nothing shows whether it still runs.
	warnFor = time.Hour
)

// Snapshot lists, for "federator check", the xDS clients whose replica has left the region, and that have not reconnected.
type Snapshot struct{ Expected []Client }

// Examine implements [feature.Snapshot].
func (s Snapshot) Examine(facts *feature.Facts) (out []feature.Problem) {
	for _, c := range s.Expected {
		age := facts.Now.Sub(c.Since)
		if age < reportAfter {
			continue
		}
		p := feature.Problem{
			Code:     codeXDSClientLost,
			Subject:  fmt.Sprintf("xDS client %q (%s at %s)", c.Node, c.Identity, c.Address),
			Expected: "the client connects to another replica",
			Found:    fmt.Sprintf("it has not since replica %s left, so it keeps its last endpoints and policies", c.Replica),
			Action: "print its bootstrap again, which lists the current replicas, and restart it. " +
				"If it has stopped, do nothing; this report ends after a day",
			Since:   c.Since,
			Affects: feature.OfRegion(facts.Region),
		}
		if c.Sidecar {
			p.Action = "restart its pod, or on a machine its command, with --agent and the address of a replica. " +
				"If it has stopped, do nothing; this report ends after a day"
		}
		if age >= warnFor {
			p.Severity = feature.Info
		}
		out = append(out, p)
	}
	return out
}
