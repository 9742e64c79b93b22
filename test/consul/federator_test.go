//go:build e2e

package consul_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/fleet"
)

// federation is federator with its defaults, and a services file for each region.
type federation struct {
	w         *world.World
	endpoints map[string][]endpoint
}

func newFederation(w *world.World) system { return &federation{w: w} }

func (f *federation) start(endpoints map[string][]endpoint) {
	f.endpoints = endpoints
	f.w.ChecksEverywhere = true
	for _, region := range regions {
		f.writeServices(region)
		f.w.Federate(world.Region{Name: region, Replicas: serversPerRegion})
	}
}

func (f *federation) writeServices(region string) {
	services := map[string][]endpoint{}
	for _, e := range f.endpoints[region] {
		services[e.service] = append(services[e.service], e)
	}
	var file strings.Builder
	file.WriteString("services:\n")
	for _, name := range slices.Sorted(maps.Keys(services)) {
		fmt.Fprintf(&file, "  - name: shop/%s\n    ports: [{name: http, port: %d}]\n", name, services[name][0].port)
		if name == defaultService {
			file.WriteString("    check: {http: {path: /}}\n")
		} else if services[name][0].hasHTTPCheck {
			const check = "    check: {http: {path: /}, interval: %v, timeout: %v, healthyThreshold: 1, unhealthyThreshold: 1}\n"
			fmt.Fprintf(&file, check, checkInterval, checkInterval)
		}
		file.WriteString("    endpoints:\n")
		for _, e := range services[name] {
			fmt.Fprintf(&file, "      - {address: %s}\n", e.address)
		}
	}
	f.w.Serve(region, file.String())
}

func (f *federation) dnsName(service string) string { return fleet.ServiceName("shop/" + service) }

func (f *federation) pids() (servers, agents []int) {
	for _, r := range f.w.Replicas("") {
		servers = append(servers, r.PID())
	}
	return servers, nil
}

func (f *federation) add(region string, e endpoint) {
	f.endpoints[region] = append(f.endpoints[region], e)
	f.writeServices(region)
}

func (f *federation) remove(region string, e endpoint) {
	f.endpoints[region] = slices.DeleteFunc(f.endpoints[region], func(other endpoint) bool { return other == e })
	f.writeServices(region)
}

func (f *federation) kill(region string, _ bool) {
	var killing sync.WaitGroup
	defer killing.Wait()
	for _, r := range f.w.Replicas(region) {
		killing.Go(r.Kill)
	}
}

func (f *federation) restore() {
	for _, r := range f.w.Replicas("") {
		if !r.Running() {
			r.Start()
		}
	}
	for _, r := range f.w.Replicas("") {
		r.Ready()
		for _, region := range regions {
			f.w.Await(fmt.Sprint(r, " to reach ", region), func() error {
				status, err := r.RegionStatus(region)
				if err == nil && region != r.Region && status.GetReach() != "reachable" {
					err = fmt.Errorf("found %s", status)
				}
				return err
			})
		}
	}
}
