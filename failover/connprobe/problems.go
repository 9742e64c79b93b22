package connprobe

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/connprobepb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/problem"
)

var (
	codePortUnreachable = problem.Connections.Declare("port-unreachable", problem.Error|problem.Warning|problem.Info,
		"Healthy endpoints accept no connections",
		problem.See("../operate/troubleshoot.md#the-name-resolves-but-the-connection-fails"), problem.Has(problem.HurtsAsError))
	codeDNSUnreachable = problem.Connections.Declare("dns-unreachable", problem.Error|problem.Warning|problem.Info,
		"DNS address does not answer", problem.Has(problem.HurtsAsWarning))
)

// ofReplicasOnly says what a failure does not prove.
const ofReplicasOnly = ". This proves only that a replica cannot connect. If your firewalls admit just the clients, " +
	"set skipProbes in the service's ResolutionPolicy"

// Findings judges a report.
type Findings struct{ *connprobepb.Report }

// Examine implements [feature.Snapshot]. It needs no facts.
func (f Findings) Examine(*feature.Facts) []feature.Problem {
	blocked := f.blockedPairs()
	problems := slices.Concat(f.pairProblems(blocked), f.endpointProblems(blocked), f.dnsProblems())
	if len(f.GetGaps()) > 0 {
		p := feature.Problem{
			Severity: feature.Info,
			Code:     codePortUnreachable,
			Subject:  "the probe",
			Expected: "every region tries every port",
			Found:    brief.List(f.GetGaps(), feature.MaxListed),
			Action:   "run it again for another sample, or for one service: federator check --probe --probe-service NAMESPACE/NAME",
		}
		if f.LacksRegion() {
			p.Severity = feature.Warning
			p.Action = "upgrade or repair that region, and probe again; see: federator status"
		}
		problems = append(problems, p)
	}
	return problems
}

// nothingTried begins the gap of a whole region.
const nothingTried = "nothing was tried"

// LacksRegion reports whether some region has tried nothing, so that a lack of failures proves nothing.
func (f Findings) LacksRegion() bool {
	return slices.ContainsFunc(f.GetGaps(), func(gap string) bool { return strings.HasPrefix(gap, nothingTried) })
}

// LacksNameServers reports whether no replica of some region answers, so that its resolvers fail however they are configured.
func (f Findings) LacksNameServers() bool {
	return f.LacksRegion() || slices.ContainsFunc(f.dnsProblems(), func(p feature.Problem) bool { return p.Severity == feature.Error })
}

type pair struct{ from, to string }

func pairOf(p *connprobepb.Path) pair { return pair{p.GetFrom(), p.GetRegion()} }

// blockedPairs returns the paths between the regions that have no working connection, although some of those ports work from
// the endpoints' own region.
func (f Findings) blockedPairs() map[pair][]*connprobepb.Path {
	pairs := map[pair][]*connprobepb.Path{}
	works := map[pair]bool{}
	for _, p := range f.GetPaths() {
		pairs[pairOf(p)] = append(pairs[pairOf(p)], p)
		works[pairOf(p)] = works[pairOf(p)] || failedConnections(p) < p.GetTried()
	}
	maps.DeleteFunc(pairs, func(p pair, _ []*connprobepb.Path) bool { return works[p] || !works[pair{p.to, p.to}] })
	return pairs
}

// problemOf describes failing paths, without a subject.
func problemOf(paths []*connprobepb.Path) feature.Problem {
	p := feature.Problem{Severity: feature.Warning, Code: codePortUnreachable, Expected: "the endpoints that clients are sent to accept connections"}
	regions := map[string][]string{} // by what failed
	use := "a failover would send clients there"
	for _, path := range paths {
		for _, failure := range path.GetFailures() {
			what := fmt.Sprintf("%s in cluster %s (%s)", failure.GetAddress(), path.GetCluster(), failure.GetReason())
			regions[what] = append(regions[what], path.GetFrom())
		}
		if path.GetInUse() {
			p.Severity = feature.Error
			use = "clients are sent there now"
		}
		if name, err := catalog.ParseServiceName(path.GetService()); err == nil && !slices.Contains(p.Affects.Services, name) {
			p.Affects.Services = append(p.Affects.Services, name)
		}
	}
	var failures []string
	for _, what := range slices.Sorted(maps.Keys(regions)) {
		from := slices.Compact(slices.Sorted(slices.Values(regions[what])))
		failures = append(failures, what+" from "+brief.List(from, 3))
	}
	p.Found = "no connection to "
	if onlyRequestsFail(paths) {
		p.Expected = "the endpoints that clients are sent to answer the service's test request"
		p.Found = "no successful call to "
	}
	p.Found += strings.Join(brief.Most(failures, feature.MaxListed), "; ") + "; " + use
	return p
}

// onlyRequestsFail reports whether all endpoints of the paths accept connections.
func onlyRequestsFail(paths []*connprobepb.Path) bool {
	return !slices.ContainsFunc(paths, func(p *connprobepb.Path) bool { return failedConnections(p) > 0 })
}

func failedConnections(p *connprobepb.Path) (count uint32) {
	for _, f := range p.GetFailures() {
		if !strings.HasPrefix(f.GetReason(), ofTestRequest) {
			count++
		}
	}
	return count
}

func (f Findings) pairProblems(blocked map[pair][]*connprobepb.Path) (problems []feature.Problem) {
	for between, paths := range blocked {
		p := problemOf(paths)
		p.Subject = fmt.Sprintf("connections from %s to %s", between.from, between.to)
		p.Found = fmt.Sprintf("all fail, although they work within %s: %s", between.to, p.Found)
		p.Action = "open the routes and firewalls between the regions for the services' ports, or give the regions separate " +
			"networks with gateways" + ofReplicasOnly
		problems = append(problems, p)
	}
	slices.SortFunc(problems, func(a, b feature.Problem) int { return strings.Compare(a.Subject, b.Subject) })
	return problems
}

func (f Findings) endpointProblems(blocked map[pair][]*connprobepb.Path) (problems []feature.Problem) {
	byService := map[string][]*connprobepb.Path{}
	for _, p := range f.GetPaths() {
		if len(p.GetFailures()) > 0 && blocked[pairOf(p)] == nil {
			byService[p.GetService()] = append(byService[p.GetService()], p)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(byService)) {
		p := problemOf(byService[name])
		p.Subject = "service " + name
		p.Action = "open the port in the server's firewall and in those on the way, and check the route to its address"
		if strings.Contains(p.Found, "("+refused+")") {
			p.Action = "check that the program listens on that port and address, and not only on 127.0.0.1 or on the port of its " +
				"health check, and that no firewall rejects the port"
		}
		p.Action += ofReplicasOnly
		if onlyRequestsFail(byService[name]) {
			p.Action = "see the server's log, and the testRequest of its ResolutionPolicy; clients leave it only if its health check fails too"
		}
		problems = append(problems, p)
	}
	return problems
}

// dnsProblems trusts the queries of a replica's own region. Those of other regions decide only if it has no other replica.
func (f Findings) dnsProblems() (problems []feature.Problem) {
	type server struct{ region, replica string }
	queries := map[server][]*connprobepb.Query{}
	for _, q := range f.GetQueries() {
		queries[server{q.GetRegion(), q.GetReplica()}] = append(queries[server{q.GetRegion(), q.GetReplica()}], q)
	}
	answers := map[string]bool{} // by region
	for at, all := range queries {
		var failures []string
		var failsAtHome, worksFromElsewhere bool
		for _, q := range all {
			if q.GetFailure() == "" {
				worksFromElsewhere = worksFromElsewhere || q.GetBy() != at.replica || q.GetFrom() != at.region
				continue
			}
			failsAtHome = failsAtHome || q.GetFrom() == at.region
			failures = append(failures, fmt.Sprintf("%s (from replica %s of %s)", q.GetFailure(), q.GetBy(), q.GetFrom()))
		}
		answers[at.region] = answers[at.region] || !failsAtHome
		if len(failures) == 0 {
			continue
		}
		p := feature.Problem{
			Severity: feature.Warning,
			Code:     codeDNSUnreachable,
			Subject:  "replica " + at.replica + " of " + at.region,
			Affects:  feature.OfRegion(at.region),
			Expected: "its DNS address answers over UDP and TCP",
			Found:    "queries to " + all[0].GetAddress() + " fail: " + brief.List(failures, 3),
			Action: "open that port for UDP and TCP in the firewalls on the way, and check that the replica runs and listens on that " +
				"address; ignore this if the firewalls admit only the clients' resolvers",
		}
		if !slices.ContainsFunc(all, func(q *connprobepb.Query) bool { return q.GetFailure() != "" && q.GetFailure() != answeredRefused }) {
			p.Expected = "it serves the same DNS zone as the other replicas"
			p.Action = "set the same zone in the configuration of all replicas, and restart those that you change; if the zones " +
				"are equal, check whether another DNS server has that address"
		}
		if worksFromElsewhere && !failsAtHome {
			p.Severity = feature.Info
		}
		problems = append(problems, p)
	}
	for i := range problems {
		if p := &problems[i]; !answers[p.Affects.Regions[0]] {
			p.Severity = feature.Error
			p.Found += "; so do those to every other replica of the region"
		}
	}
	slices.SortFunc(problems, func(a, b feature.Problem) int { return strings.Compare(a.Subject, b.Subject) })
	return problems
}
