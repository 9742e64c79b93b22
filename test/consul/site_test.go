//go:build e2e

package consul_test

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/federator/federator/test/consul"
	"github.com/federator/federator/test/internal/load"
	"github.com/federator/federator/test/internal/network/wan"
	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/performance/result"
	"github.com/federator/federator/test/support/fleet"
)

// The client is in west. The service that it calls runs in east, which is nearer, and in south.
const west, east, south = "west", "east", "south"

var regions = []string{west, east, south}

const (
	serversPerRegion = 3
	// calledService is the service that fails over, and growingService the one that gets a new endpoint.
	calledService  = "web"
	growingService = "growing"
	// defaultService has the same servers as calledService. For federator, its check has the default timing.
	defaultService = "default"

	// checkInterval is the shortest that Consul allows. It is also the timeout of a check, and one failure is enough.
	checkInterval = time.Second
	// ttl is federator's default.
	ttl = time.Second
	// lookupTimeout is the default of glibc.
	lookupTimeout = 5 * time.Second
	callTimeout   = 2 * time.Second
	callInterval  = 50 * time.Millisecond
)

type endpoint struct {
	service, address string
	port             int
	// hasHTTPCheck is false if the endpoint has a TCP check, which federator makes by default.
	hasHTTPCheck bool
}

func checkedEndpoint(service string, server *fleet.Endpoint) endpoint {
	return endpoint{service: service, address: server.Address, port: fleet.EndpointPort, hasHTTPCheck: true}
}

// system is federator or Consul. Its servers run on the machines of [serverMachines], and answer DNS on port 8600.
type system interface {
	// start returns when all servers run, and have been given the endpoints of each region.
	start(endpoints map[string][]endpoint)
	dnsName(service string) string
	// pids returns every process of the system.
	pids() (servers, agents []int)
	add(region string, e endpoint)
	remove(region string, e endpoint)
	// kill kills the servers of a region, and with agents also what the system runs on the region's other machines.
	kill(region string, agents bool)
	// restore starts what was killed, and returns when the servers consider each other healthy.
	restore()
}

// site is a system on a network of its own, with its endpoints and its client.
type site struct {
	*world.World
	system
	results consul.Column

	client *world.Machine
	// web has the server of calledService in each region, and apps those of all other services.
	web     map[string]*fleet.Endpoint
	apps    map[string][]*fleet.Endpoint
	lookups atomic.Int64
	// restored is when the last fault ended.
	restored time.Time
}

func newSite(t *testing.T, heading string, newSystem func(*world.World) system) *site {
	w := world.New(t, regions...)
	w.Patience = 6 * time.Minute // Consul can wait three minutes before it tests a datacenter
	s := &site{
		World:   w,
		system:  newSystem(w),
		results: consul.Column{Heading: heading},
		client:  w.Machine(west, "client"),
		web:     map[string]*fleet.Endpoint{},
		apps:    map[string][]*fleet.Endpoint{},
	}
	s.setLoss(0)
	endpoints := map[string][]endpoint{}
	for _, region := range regions {
		for i := range otherServices() {
			if !runsIn(region, i) {
				continue
			}
			port := fleet.EndpointPort + 1 + i
			server := s.serve(region, "apps", port)
			s.apps[region] = append(s.apps[region], server)
			endpoints[region] = append(endpoints[region], endpoint{service: otherService(i), address: server.Address, port: port})
		}
		if region != west {
			s.web[region] = s.serve(region, "web", fleet.EndpointPort)
			endpoints[region] = append(endpoints[region], checkedEndpoint(calledService, s.web[region]), checkedEndpoint(defaultService, s.web[region]))
		}
	}
	growing := s.serve(east, "apps", fleet.EndpointPort)
	s.apps[east] = append(s.apps[east], growing)
	endpoints[east] = append(endpoints[east], checkedEndpoint(growingService, growing))
	s.start(endpoints)
	s.restore()
	s.startResolver()
	for i := range otherServices() {
		s.Await("an answer for "+otherService(i), func() error {
			_, err := s.lookup(otherService(i))
			return err
		})
	}
	return s
}

// otherServices is the number of the services that have a TCP check.
func otherServices() int { return result.Size(1000, 100) - 3 }

// runsIn reports whether one of the other services has an endpoint in a region.
func runsIn(region string, service int) bool { return region != west || service%10 != 0 }

// tcpCheckInterval is that of federator's default check: 2 s, or as long as a region's endpoints take at 100 checks a second.
func tcpCheckInterval(region string) time.Duration {
	var all time.Duration
	for i := range otherServices() {
		if runsIn(region, i) {
			all += time.Second / 100
		}
	}
	return max(all, 2*time.Second)
}

func otherService(i int) string { return fmt.Sprint("app-", i) }

func serverMachines(w *world.World, region string) (machines []*world.Machine) {
	for i := range serversPerRegion {
		machines = append(machines, w.Machine(region, fmt.Sprint(region, "-", i)))
	}
	return machines
}

func (s *site) serve(region, machine string, port int) *fleet.Endpoint {
	m := s.Machine(region, machine)
	return s.EndpointAt(m.Address(), func(network, _ string) (net.Listener, error) { return m.Listen(network, fmt.Sprint(":", port)) })
}

// setLoss sets the share of the packets that each link between two regions loses, in each direction.
func (s *site) setLoss(share float64) { s.setLinks(wan.Link{Loss: share}) }

// setLinks gives the links between the regions their delays, and these faults.
func (s *site) setLinks(link wan.Link) {
	link.Delay, link.Jitter = 50*time.Millisecond, 5*time.Millisecond
	s.Must(s.Net.Base(link))
	link.Delay = 80 * time.Millisecond
	s.Must(s.Net.SetBoth(west, south, link))
}

// startResolver starts dnsmasq on the client's machine. It caches, and forwards to the servers of west.
func (s *site) startResolver() {
	args := []string{
		"dnsmasq", "--keep-in-foreground", "--conf-file=/dev/null", "--no-resolv", "--no-hosts", "--pid-file=", "--user=root",
		"--all-servers",
	}
	for _, server := range serverMachines(s.World, west) {
		args = append(args, "--server="+server.Address()+"#8600")
	}
	s.client.Launch("dnsmasq", s.client.Command(args...))
}

// lookup sends one query to the next server of west, and returns the sorted addresses, separated by spaces.
func (s *site) lookup(service string) (string, error) {
	server := serverMachines(s.World, west)[s.lookups.Add(1)%serversPerRegion]
	return s.lookupAt(server.Address()+":8600", service)
}

func (s *site) cachedLookup(service string) (string, error) {
	return s.lookupAt("127.0.0.1:53", service)
}

func (s *site) lookupAt(server, service string) (string, error) {
	addresses, err := fleet.LookupWithin(s.client, server, s.dnsName(service), lookupTimeout)
	if err == nil && len(addresses) == 0 {
		err = fmt.Errorf("the answer for %s is empty", service)
	}
	return strings.Join(addresses, " "), err
}

func (s *site) lookupOf(service string) load.Call {
	return func(context.Context) (string, error) { return s.lookup(service) }
}

// call is the plain client: one lookup and one request, without a cache or a retry. Its answer is the address that it called.
func (s *site) call(ctx context.Context) (string, error) {
	return s.callOf(calledService, s.lookup)(ctx)
}

func (s *site) callOf(service string, lookup func(string) (string, error)) load.Call {
	return func(ctx context.Context) (string, error) {
		address, err := lookup(service)
		if err != nil {
			return "", err
		}
		_, err = s.client.Get(fmt.Sprintf("http://%s:%d", address, fleet.EndpointPort)).Within(callTimeout)(ctx)
		return address, err
	}
}
