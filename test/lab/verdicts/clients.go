package verdicts

import (
	"strings"
	"time"

	"github.com/federator/federator/test/internal/cgroup"
	"github.com/federator/federator/test/support/fleet"
)

// remoteService returns the service that runs in all regions but one. The clients of that region make its agents watch another closely.
func remoteService(region string) string { return "shop/far-from-" + region }

func (r *run) servicesOf(region string) string {
	const header = "services:\n"
	file := header
	for _, other := range r.net.Regions() {
		if other != region {
			file += strings.TrimPrefix(fleet.ServicesFile(remoteService(other), r.endpoints[region]...), header)
		}
	}
	return file
}

// startClients sends each agent a query for its remote service once a second, until done is closed.
func (r *run) startClients(done <-chan struct{}) {
	r.Helper()
	for _, a := range r.fleet.Replicas("") {
		client, err := r.net.Host(a.Region, "workload-0")
		r.must(err)
		name := fleet.ServiceName(remoteService(a.Region))
		r.waiting.Go(func() {
			// The agents' logs are judged, and not the answers. Those of a killed agent fail.
			every(time.Second, done, func(time.Time) { _, _ = fleet.LookupWithin(client, a.DNS, name, 2*time.Second) })
		})
	}
}

// starve lets the agents run with too little CPU time.
func (r *run) starve() {
	r.Helper()
	group, err := cgroup.New(cgroup.Limits{MilliCPU: r.opt.MilliCPU})
	r.must(err)
	r.Cleanup(func() { r.must(group.Remove()) })
	for _, a := range r.fleet.Replicas("") {
		r.must(group.Add(a.PID()))
	}
	r.pass(r.began.Add(r.opt.Length))
	r.result.Throttled, err = group.Throttled()
	r.must(err)
}
