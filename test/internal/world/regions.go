package world

import (
	"fmt"
	"slices"

	"github.com/federator/federator/test/support/fleet"
)

// Region describes one region of a federation.
type Region struct {
	Name string
	// Replicas is the number of its replicas, which run on the machines NAME-0, NAME-1 and so on. The default is 1.
	Replicas int
	// Network is the name of its network. Sidecars reach another network through gateways. The machines can still reach
	// each other, unless the test cuts their link.
	Network string
	// Gateways is the number of its east-west gateways, which run on the machines NAME-gateway-0 and so on.
	Gateways int
}

// Federate adds regions to the federation, which the first region of the first call founds. It returns when all replicas
// are ready, and those of a region with three or more are voters. It does not wait for the gateways.
func (w *World) Federate(regions ...Region) {
	w.Helper()
	for _, region := range regions {
		for i := range max(1, region.Replicas) {
			w.addReplica(region, fmt.Sprint(region.Name, "-", i))
		}
	}
	for _, region := range regions {
		if region.Replicas >= 3 {
			w.Voters(region.Name)
		}
		for i := range region.Gateways {
			name := fmt.Sprint(region.Name, "-gateway-", i)
			w.Machine(region.Name, name).EastWestGateway(Gateway{Name: name})
		}
	}
}

func (w *World) addReplica(region Region, name string) {
	w.Helper()
	issuers := slices.DeleteFunc(append(w.Replicas(region.Name), w.Replicas("")...), func(r *fleet.Replica) bool { return !r.Running() })
	r := w.Place(region.Name, name)
	r.Network = region.Network
	if len(issuers) == 0 {
		r.Init()
		return
	}
	w.Must(r.Enter(issuers[0]))
}

// Replica returns the first running replica of a region, or of the world if region is empty.
func (w *World) Replica(region string) *fleet.Replica {
	w.Helper()
	replicas := w.Replicas(region)
	i := slices.IndexFunc(replicas, (*fleet.Replica).Running)
	if i < 0 {
		w.Fatalf("no replica runs in the region %q", region)
	}
	return replicas[i]
}

// Admin repeats a federator command at [World.Replica] until it succeeds, and returns its output.
func (w *World) Admin(region string, args ...string) string {
	w.Helper()
	var result fleet.Result
	w.Await(fmt.Sprint("federator ", args), func() error {
		result = w.Replica(region).CLI(args...)
		return result.Failure()
	})
	return result.Out
}

// Apply applies objects in YAML at the first running replica.
func (w *World) Apply(objects string) {
	w.Helper()
	w.Admin("", "apply", "-f", w.File("objects.yaml", objects))
}

// Enforce is like [World.Apply], for wide policies that are meant to refuse calls which may have been reported by then.
func (w *World) Enforce(policies string) {
	w.Helper()
	w.Admin("", "apply", "--force", "-f", w.File("policies.yaml", policies))
}
