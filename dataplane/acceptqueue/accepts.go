package acceptqueue

import (
	"strconv"
	"strings"
)

const (
	// Statistic ends the name of the histogram in which a listener records how many connections it has accepted in one turn.
	Statistic = ".connections_accepted_per_socket_event"
	// FullBound is the bound of that histogram's first bucket. The turns above it have accepted [PerTurn] connections.
	FullBound = PerTurn - 0.5

	reportedPrefix = "accepts.millicores-"
)

// ReportedName is the name under which an Envoy reports the sum of those histograms. It includes the CPU limit, so that any
// replica can judge the report without knowing its sender. Printed bootstraps contain it.
func ReportedName(cpu CPU) string { return reportedPrefix + strconv.Itoa(int(cpu)) }

// ParseReportedName returns the limit in a [ReportedName], or false for any other name.
func ParseReportedName(name string) (CPU, bool) {
	millicores, found := strings.CutPrefix(name, reportedPrefix)
	if !found {
		return 0, false
	}
	cpu := OfContainer(millicores)
	return cpu, cpu > 0
}

// Accepts says how an Envoy has accepted connections during the five seconds of one report.
type Accepts struct {
	CPU CPU
	// Turns counts how often a worker has looked for new connections, and FullTurns how often it found [PerTurn] of them.
	Turns, FullTurns uint64
}

// Overloaded reports whether connections arrived faster than the Envoy served them.
//
// Envoy does not know the length of its queue. But an Envoy that keeps up mostly finds a single connection in its
// queue, and one that does not always finds more. A harmless burst has full turns too, so these must also have accepted more
// connections than it serves in about a quarter of a second.
func (a Accepts) Overloaded() bool {
	const minFullShare, minConnections = 0.8, 64
	isStanding := float64(a.FullTurns) >= minFullShare*float64(a.Turns)
	return isStanding && a.FullTurns*PerTurn > uint64(max(minConnections, scaled(a.CPU)))
}
