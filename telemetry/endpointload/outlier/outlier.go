// Package outlier finds the endpoints that fail far more requests than the others of their service.
package outlier

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/signals/health"
)

var codeEndpointFailing = problem.Traffic.Declare("endpoint-failing", problem.Warning, "Some endpoints fail requests",
	problem.See("../operate/observe.md#find-the-endpoint-that-fails"), problem.Has(problem.HurtsAsWarning),
	problem.Follows(problem.FlappingEndpoint))

// An outlier has at least minExcess more failures than outlierFactor times those that the other endpoints would have had in
// its place. Chance does not get there if all endpoints fail alike, whether they have few requests or many.
const outlierFactor, minExcess = 4, 4

// Endpoint is one port of one server of a service.
type Endpoint struct {
	// Version is the backend that the server belongs to, and Port is the port of the called service.
	Version         catalog.ServiceName
	Port            uint16
	Region, Cluster string
	// Address is ADDRESS:PORT in the server's own network. Servers that share a lane are joined with " or ".
	Address string
}

// Row is what has been counted for an endpoint recently.
type Row struct {
	Service catalog.ServiceName
	Endpoint
	// Requests include the Errors and the Unanswered ones, which still wait or whose caller has given up.
	Requests, Errors, Unanswered uint64
	Available                    bool
}

// Findings has the counts of the services that fail.
type Findings map[catalog.ServiceName]Counted

// Counted has the counts of one service.
type Counted struct {
	Rows     []Row
	Expected health.Expectation
	// Recent is what the callers have seen after all retries. It may be nil.
	Recent *health.Recent
}

// Examine implements [feature.Snapshot]. The problem is only a warning, because any workload can lie in its reports.
func (f Findings) Examine(*feature.Facts) (out []feature.Problem) {
	for _, name := range slices.SortedFunc(maps.Keys(f), catalog.ServiceName.Compare) {
		outliers, others := f[name].outliers()
		if len(outliers) == 0 {
			continue
		}
		var texts []string
		for _, r := range outliers {
			texts = append(texts, fmt.Sprintf("%s in cluster %s has failed %d of %d", r.Address, r.Cluster, r.Errors, r.Requests))
		}
		out = append(out, feature.Problem{
			Code:     codeEndpointFailing,
			Affects:  feature.OfService(name),
			Expected: "its endpoints fail equally rarely",
			Found: fmt.Sprintf("the endpoint %s recent requests; the others have failed %d of %d",
				brief.List(texts, feature.MaxListed), others.Errors, others.Requests),
			Action: "read the log of the server at that address, and restart it or take it out; compare the endpoints: " +
				"federator top " + name.String() + " --by endpoint",
		})
	}
	return out
}

// outliers returns the endpoints that stand out, the worst first, and the sum of those that they were compared with.
// Only the endpoints of one port of one version are alike.
func (c Counted) outliers() (outliers []Row, others Row) {
	var outcomes []health.Outcome
	if c.Recent != nil {
		outcomes = c.Recent.Outcomes
	}
	// A request without an answer may be a stream, unless callers have given up waiting.
	hangs := slices.ContainsFunc(outcomes, func(o health.Outcome) bool { return o.Cause == signals.NoAnswer })
	alike := map[Endpoint][]Row{}
	for _, r := range c.Rows {
		if hangs {
			r.Errors += r.Unanswered
		}
		// An endpoint that its health check has taken out needs no finding, unless callers have noticed.
		if r.Available || len(outcomes) > 0 {
			kind := Endpoint{Version: r.Version, Port: r.Port}
			alike[kind] = append(alike[kind], r)
		}
	}
	for _, rows := range alike {
		found, rest := separate(rows, c.Expected.Objective.ErrorPercent())
		if len(found) > 0 {
			outliers = append(outliers, found...)
			others.Requests += rest.Requests
			others.Errors += rest.Errors
		}
	}
	slices.SortFunc(outliers, worstFirst)
	return outliers, others
}

func worstFirst(a, b Row) int {
	return cmp.Or(cmp.Compare(b.errorPercent(), a.errorPercent()), cmp.Compare(a.Address, b.Address))
}

func (r Row) errorPercent() float64 { return 100 * float64(r.Errors) / float64(max(1, r.Requests)) }

// separate returns the most endpoints that all stand out from the sum of the rest. It begins with all that fail too often,
// and moves the best of them to the rest until those that remain stand out.
func separate(rows []Row, allowedPercent float64) (outliers []Row, rest Row) {
	join := func(r Row) {
		rest.Requests += r.Requests
		rest.Errors += r.Errors
	}
	for _, r := range rows {
		if r.Errors > minExcess && r.errorPercent() > allowedPercent {
			outliers = append(outliers, r)
		} else {
			join(r)
		}
	}
	slices.SortFunc(outliers, worstFirst)
	for len(outliers) > 0 {
		best := outliers[len(outliers)-1]
		// The added one keeps a few lucky requests from counting as a perfect record.
		expected := float64(best.Requests) * float64(rest.Errors+1) / float64(rest.Requests+1)
		if float64(best.Errors) >= outlierFactor*expected+minExcess {
			break
		}
		join(best)
		outliers = outliers[:len(outliers)-1]
	}
	return outliers, rest
}
