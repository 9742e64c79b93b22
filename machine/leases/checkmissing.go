package leases

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/problem"
)

var (
	codeServiceLost = problem.Services.Declare("service-lost", problem.Error|problem.Warning|problem.Info,
		"Service has lost its last instance",
		problem.See("machines.md#when-a-service-has-no-endpoint"), problem.Has(problem.HurtsAsError),
		problem.Follows(problem.FlappingEndpoint), problem.InformsAfter(urgentFor), problem.EndsAfter(forgetLossAfter))
	codeCheckNeverPassed = problem.Services.Declare("check-never-passed", problem.Error|problem.Warning|problem.Info,
		"Health check has never passed",
		problem.See("machines.md#when-a-service-has-no-endpoint"), problem.Has(problem.HurtsAsError),
		problem.Follows(problem.FlappingEndpoint))
)

const (
	// A program may take firstStartWithin to pass its checks, and startWithin while other endpoints serve.
	firstStartWithin, startWithin = 20 * time.Second, 5 * time.Minute
	// urgentFor is when a report becomes information. The service may have been given up, or the program may be a standby.
	urgentFor = time.Hour
)

// Waiting is a service of a machine whose checks have never passed.
type Waiting struct {
	Service catalog.ServiceName
	Machine netip.Addr
	Reason  string
	Since   time.Time
}

// clustersWith returns, for each service, the clusters with an endpoint whose health is wanted.
func clustersWith(f *feature.Facts, wanted func(catalog.Health) bool) map[catalog.ServiceName][]string {
	clusters := map[catalog.ServiceName][]string{}
	for _, s := range f.Services {
		for _, b := range s.Backends {
			if slices.ContainsFunc(b.Health, wanted) {
				clusters[s.Name] = append(clusters[s.Name], b.Set.Cluster)
			}
		}
	}
	return clusters
}

// lostServices reports the losses of all clusters.
func lostServices(f *feature.Facts) (problems []feature.Problem) {
	records := feature.Records[Loss](f, LossKind)
	if len(records) == 0 {
		return nil
	}
	serving := clustersWith(f, catalog.Health.Available)
	for _, record := range records {
		for _, l := range record.Entries {
			if slices.Contains(serving[l.Service], record.Cluster) {
				continue
			}
			p := lostService(l, record.Cluster)
			if len(serving[l.Service]) > 0 {
				p.Severity = feature.Warning
				p.Found += "; other clusters serve its clients"
			} else {
				p.Found += "; calls to the service fail"
			}
			problems = append(problems, p)
		}
	}
	return problems
}

func lostService(l Loss, cluster string) feature.Problem {
	const ending = ". If the service is no longer needed, do nothing; this report becomes information after an hour, and ends after a day"
	p := feature.Problem{
		Code:     codeServiceLost,
		Subject:  fmt.Sprintf("service %s in cluster %s", l.Service, cluster),
		Affects:  feature.OfService(l.Service),
		Expected: "a program serves it, or has been stopped cleanly",
		Found:    fmt.Sprintf("its last program, on the machine at %s, has crashed (%q)", l.Machine, l.Crash),
		Action:   "read the program's log on that machine, and start it again" + ending,
		Since:    l.At,
	}
	if l.Crash == "" {
		p.Found = fmt.Sprintf("its last endpoint, on the machine at %s, is gone: the machine has died, is cut off, "+
			"or the process that registers it was killed", l.Machine)
		p.Action = "check that machine and its network, and start the program again" + ending
	}
	return p
}

// neverPassed returns one problem for each service with a program that has waited too long, about the one that has waited longest.
func (s Snapshot) neverPassed(f *feature.Facts) (problems []feature.Problem) {
	if len(s.Waiting) == 0 {
		return nil
	}
	serving := clustersWith(f, catalog.Health.Available)
	reported := map[catalog.ServiceName]bool{}
	longestFirst := func(a, b Waiting) int { return cmp.Or(a.Since.Compare(b.Since), a.Machine.Compare(b.Machine)) }
	for _, w := range slices.SortedFunc(slices.Values(s.Waiting), longestFirst) {
		severity := feature.Error
		switch age, isServed := f.Now.Sub(w.Since), len(serving[w.Service]) > 0; {
		case reported[w.Service], age < firstStartWithin, isServed && age < startWithin:
			continue
		case isServed && age < urgentFor:
			severity = feature.Warning
		case isServed:
			severity = feature.Info
		}
		reported[w.Service] = true
		problems = append(problems, feature.Problem{
			Severity: severity,
			Code:     codeCheckNeverPassed,
			Subject:  fmt.Sprintf("service %s in cluster %s", w.Service, s.Cluster),
			Affects:  feature.OfService(w.Service),
			Expected: "the health check of a program passes soon after its start",
			Found:    fmt.Sprintf("the machine at %s has not registered it, because its check has never passed: %q", w.Machine, w.Reason),
			Action:   "wait if the program is still starting; otherwise read its log, and compare its port and path with --port and --check",
			Since:    w.Since,
		})
	}
	return problems
}
