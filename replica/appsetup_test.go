//go:build unix

package replica

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/host/sockets"
	"github.com/federator/federator/machine/lease"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/peering/machinetoken"
	"github.com/federator/federator/peering/token"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/requests"
	"github.com/federator/federator/test/support/virtualnet"
)

// This file installs an appPlan in a federation, as its operator would.

const prometheusAddress = "127.77.1.99"

// simulateApp runs a scenario on an application whose clients have just begun to call.
func simulateApp(t *testbed, plan appPlan, seed uint64, scenario func(*simApp)) {
	ctx, cancel := context.WithCancel(context.Background())
	a := &simApp{
		simFederation: &simFederation{t: t, dir: t.TempDir(), began: time.Now()},
		appPlan:       plan,
		ctx:           ctx,
		random:        rand.New(rand.NewPCG(seed, 1)),
		answers:       map[question]answer{},
		failures:      map[failure]int{},
	}
	defer func() {
		cancel()
		for _, host := range a.hosts {
			host.Kill()
		}
		a.close()
		a.stopping.Wait()
	}()
	a.startPrometheus()
	a.found(slices.Repeat([]simLayout{{Replicas: 1, Clusters: 1}}, plan.Regions))
	for _, n := range a.running() {
		listener := appListener{must.Get(n.host.Listen("tcp", xdsAddressOf(n))), a}
		a.stopping.Go(func() { _ = n.xds.Server.Serve(n.running.In(ctx), listener) }) // it ends with the replica
	}
	for i := range plan.Services {
		a.addService(i)
	}
	for _, c := range plan.Clients {
		client := a.newClient(c, a.newAddress(c.Home.Region))
		client.next = time.Now()
		a.clients = append(a.clients, client)
	}
	a.stopping.Go(a.runClients)
	scenario(a)
}

func (a *simApp) newHost(addr netip.Addr) *virtualnet.Host {
	a.hosts = append(a.hosts, a.t.network.Host(addr))
	return a.hosts[len(a.hosts)-1]
}

// newAddress returns one from the range for benchmarks, which exists only in the virtual network. A loopback address would not do,
// because the replicas never take that for the machine of a service.
func (a *simApp) newAddress(region string) netip.Addr {
	a.lastHost++
	return netip.AddrFrom4([4]byte{198, 18, a.regionNamed(region).number, a.lastHost})
}

func (a *simApp) startPrometheus() {
	a.alarmCredentials = filepath.Join(a.dir, "credentials.yaml")
	must.OK(a.t, os.WriteFile(a.alarmCredentials, []byte(`servers: [{name: main, url: "http://`+prometheusAddress+`:9090"}]`), 0o600))
	listener := must.Get(a.newHost(netip.MustParseAddr(prometheusAddress)).Listen("tcp", prometheusAddress+":9090"))
	server := &http.Server{Handler: http.HandlerFunc(a.answerQuery), ReadHeaderTimeout: time.Minute}
	a.stopping.Go(func() { _ = server.Serve(listener) }) // it ends with its host
}

func (a *simApp) newClient(plan clientPlan, addr netip.Addr) *appClient {
	c := &appClient{clientPlan: plan, addr: addr, outcomes: map[catalog.Locality]outcomes{}}
	if c.Habit.reports() {
		a.stopping.Go(func() {
			err := a.reportLoad(c)
			if a.ctx.Err() == nil && (c.owner == nil || !c.owner.inScope) {
				a.t.Errorf("the load reports of %s have ended: %v", addr, err)
			}
		})
	}
	return c
}

// addService starts the servers of a service, those of the scope's region first, and applies its policies.
func (a *simApp) addService(service int) {
	first := slices.Index(a.regions, a.regionNamed(a.Scope.Region))
	var count int
	for _, region := range slices.Concat(a.regions[first:], a.regions[:first]) {
		for zone := range a.Zones {
			at := catalog.Locality{Region: region.name, Zone: zoneName(zone)}
			if a.Flaw != lonelyCallee || service != a.Flawed+1 || a.Scope.Contains(at.Region, "", at.Zone) {
				a.addServer(service, at)
				count++
			}
		}
		a.list(service, region.name)
		a.awaitServers(service, count) // the oldest cluster decides the service's port
	}
	name := appService(service).String()
	a.apply(a.Scope.Region, requests.Policy(name, string(must.Get(json.Marshal(a.policyOf(service))))))
	if a.Services[service].Servers == strict {
		ctx, cancel := commandContext()
		defer cancel()
		_, err := a.regions[0].nodes[0].operatorServer().RequireMTLS(ctx, &pb.RequireMTLSRequest{Service: name})
		must.OK(a.t, err)
	}
}

func (a *simApp) awaitServers(service, count int) {
	must.OK(a.t, a.retry(func() error {
		return a.everyReplica(func(n *simNode) error {
			var healthy int
			for _, b := range backendsOf(n, appService(service)) {
				healthy += len(slices.DeleteFunc(slices.Clone(b.Health), func(h catalog.Health) bool { return h != catalog.Healthy }))
			}
			if healthy != count {
				return fmt.Errorf("%s has %d of %d servers", appService(service), healthy, count)
			}
			return nil
		})
	}))
}

func (a *simApp) policyOf(service int) (policy catalog.Policy) {
	s := a.Services[service]
	switch s.Test {
	case httpTest:
		policy.TestRequest = &catalog.TestRequest{Port: appPort, Path: "/"}
	case tcpTest:
		policy.TestRequest = &catalog.TestRequest{Port: appPort}
	}
	if !s.HasCapacity {
		return policy
	}
	policy.Capacity = &catalog.Capacity{RequestsPerEndpoint: uint32(max(1, 0.8*a.limitOf(service)))}
	if s.Query != noQuery {
		policy.Capacity.Load = &catalog.LoadQuery{Prometheus: "main", Query: loadQuery(service)}
	}
	if s.DeclaresDemand {
		policy.Capacity.UnreportedDemand = map[string]uint32{}
		for _, region := range a.regions {
			isPlain := func(c clientPlan) bool {
				return c.Home.Region == region.name && (c.Target == service && !c.Habit.reports() || c.Target < service && !s.CalledBy.reports())
			}
			policy.Capacity.UnreportedDemand[region.name] = uint32(max(1, math.Ceil(a.rate(service, isPlain))))
		}
	}
	return policy
}

func (a *simApp) apply(region string, request *kindspb.ChangeRequest) {
	must.OK(a.t, a.retry(func() error {
		ctx, cancel := commandContext()
		defer cancel()
		_, err := a.replicaOf(region).objects().Apply(ctx, request)
		return err
	}))
}

func (a *simApp) addServer(service int, at catalog.Locality) {
	s := &appServer{service: service, at: at, addr: a.newAddress(at.Region), port: appPort, weight: 1}
	s.inScope = a.Scope.Concerns(appService(service)) && a.Scope.Contains(at.Region, "", at.Zone)
	if service == a.Flawed && a.Flaw == wrongPort && !s.inScope {
		s.port = 8080
	}
	if service == a.Flawed && a.Flaw == tooSmallStandby && s.inScope {
		s.weight = scopeWeight
	}
	s.host = a.newHost(s.addr)
	listener := must.Get(s.host.Listen("tcp", netip.AddrPortFrom(s.addr, s.port).String()))
	a.stopping.Go(func() { a.answerTests(s, listener) })
	kind := a.Services[service].Servers
	if kind == run || kind == reportEnds || kind == runInScope && at.Region == a.Scope.Region {
		s.machine = &appMachine{lease: a.enroll(s), peers: map[*appClient]*appPeer{}, began: time.Now()}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.servers = append(a.servers, s)
	if service+1 < len(a.Services) {
		s.client = a.newClient(clientPlan{Home: at, Target: service + 1, Habit: a.Services[service+1].CalledBy}, s.addr)
		s.client.owner = s
	}
	if s.machine != nil {
		must.OK(a.t, s.machine.lease.Set([]lease.Registration{{
			Service: appService(service), Address: s.addr, Zone: at.Zone, Weight: uint32(s.weight), Health: catalog.Healthy,
			Ports: []catalog.Port{{Name: "http", Protocol: catalog.TCP, Number: s.port}},
		}}))
	}
}

// enroll returns the running lease client of a new machine.
func (a *simApp) enroll(s *appServer) *lease.Client {
	name := appService(s.service).String()
	var credential *machinetoken.Machine
	must.OK(a.t, a.retry(func() error {
		ctx, cancel := commandContext()
		defer cancel()
		request := &pb.CreateMachineTokenRequest{Workload: name, Services: []string{name}, Cidrs: []string{s.addr.String()}}
		created, err := a.replicaOf(s.at.Region).operatorServer().CreateMachineToken(ctx, request)
		if err != nil {
			return err
		}
		credential, err = machinetoken.OpenMachine(sockets.With(ctx, s.host), filepath.Join(a.dir, s.addr.String()),
			new(must.Get(token.Parse(created.GetToken()))), &enroll.Joiner{Now: time.Now, Timeout: 3 * time.Second})
		return err
	}))
	client := lease.New(lease.Config{Machine: credential, Dial: s.host.DialContext, Log: slog.New(slog.DiscardHandler)})
	a.stopping.Go(func() { _ = client.Run(sockets.With(a.ctx, s.host)) }) // awaitServers notices a failure
	return client
}

// list applies the servers of a service in a region that do not register themselves.
func (a *simApp) list(service int, region string) {
	var endpoints string
	for _, s := range a.servers {
		if s.service == service && s.at.Region == region && s.machine == nil && !s.isRetired {
			endpoints += fmt.Sprintf("  - {address: %s, zone: %s, weight: %d, ports: {http: %d}}\n", s.addr, s.at.Zone, s.weight, s.port)
		}
	}
	if endpoints == "" {
		return
	}
	name := appService(service)
	document := fmt.Sprintf("services:\n- name: %s\n  ports: [{name: http, port: %d}]\n  check: {tcp: {port: http}, interval: 2s}\n", name, appPort)
	if a.Services[service].Servers == strict {
		document += fmt.Sprintf("  identities: [%s]\n", name)
	}
	a.apply(region, requests.Services(document+"  endpoints:\n"+endpoints))
}

// deploy replaces the first server of the service that calls the flawed one. That server's callers move when they resolve again.
func (a *simApp) deploy() {
	old := a.servers[slices.IndexFunc(a.servers, func(s *appServer) bool { return s.service == a.Flawed-1 })]
	a.addServer(old.service, old.at)
	a.mu.Lock()
	old.isRetired = true
	a.mu.Unlock()
	if old.machine != nil {
		must.OK(a.t, old.machine.lease.Set(nil))
	}
	a.list(old.service, old.at.Region)
	time.Sleep(2 * answerLasts)
	a.mu.Lock()
	old.isOff = true
	for _, s := range a.servers {
		if s.machine != nil && s.machine.peers[old.client] != nil {
			s.machine.peers[old.client].isOpen = false
		}
	}
	a.mu.Unlock()
	a.expireCaches()
}

// endReports mutes the machines in the scope whose reports end.
func (a *simApp) endReports() {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, s := range a.servers {
		if s.inScope && a.Services[s.service].Servers == reportEnds {
			s.machine.isMute = true
		}
	}
}
