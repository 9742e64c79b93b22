//go:build e2e

package xds

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/defaults"
	"github.com/federator/federator/catalog/policy/precedence"
	"github.com/federator/federator/catalog/policy/serverport"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/suite"
	"github.com/federator/federator/test/support/xdsserver"
	xdsenvoy "github.com/federator/federator/xds/translate/envoy"
)

// TestServersEnforceTheVerdictsOfTheModel draws services, routes and policies, which FEDERATOR_SEED chooses. Each Envoy
// and each gRPC server must then serve exactly the calls that package serverport allows.
func TestServersEnforceTheVerdictsOfTheModel(t *testing.T) {
	t.Parallel()
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("FEDERATOR_SEED"), "1"), 10, 64)
	must.OK(t, err)
	t.Logf("FEDERATOR_SEED=%d", seed)
	rounds := uint64(4)
	if suite.Full.Selected() {
		rounds = 40
	}
	for round := range rounds {
		t.Run(fmt.Sprint("round ", round), func(t *testing.T) {
			m := drawMesh(t, rand.New(rand.NewPCG(seed, round)), round%2 == 1)
			calls := m.calls()
			m.compareCommands(calls)
			m.start()
			m.compare(calls)
		})
	}
}

var (
	drawnWorkloads = []string{"shop/a", "shop/b", "team/a"}
	drawnServices  = []string{"shop/s0", "shop/s1", "shop/s2", "shop/s3", "team/s0", "team/s1"}
	drawnClusters  = []string{"west-1", "west-1b"}
	// drawnCallers has "" for a call in plaintext.
	drawnCallers  = []string{"", "shop/x", "shop/y", "bank/x"}
	drawnRequests = []string{"POST /a.A/Get", "POST /a.A/Put", "POST /b.B/Get", "GET /a.A/Get", "GET /b.B//Get"}
)

// drawnHost runs one program, which listens on two ports.
type drawnHost struct {
	address  netip.Addr
	ports    []uint16
	workload string
	isGRPC   bool
}

func (h *drawnHost) id() string { return access.Caller(h.workload).ID(xdsserver.TrustDomain) }

type drawnMesh struct {
	*testing.T
	random  *rand.Rand
	hosts   []*drawnHost
	records []catalog.Record
	catalog *catalog.Catalog
	// clients are by caller.
	clients map[string]*http.Client
}

func (m *drawnMesh) chance(percent int) bool { return m.random.IntN(100) < percent }

func drawMesh(t *testing.T, random *rand.Rand, withDefaults bool) *drawnMesh {
	m := &drawnMesh{T: t, random: random, catalog: catalog.New(xdsserver.Region, xdsserver.Region)}
	addresses := fleet.New(t, "")
	for range 9 {
		first := oneOf[uint16](m.random, 15001, 15002, 15004, 15005)
		m.hosts = append(m.hosts, &drawnHost{
			address:  netip.MustParseAddr(addresses.Address()),
			ports:    []uint16{first, first + 1},
			workload: oneOf(m.random, drawnWorkloads...),
			isGRPC:   m.chance(50),
		})
	}
	m.records = []catalog.Record{{Region: &catalog.Region{Name: xdsserver.Region, Epoch: 1, Clusters: drawnClusters}}}
	for _, cluster := range drawnClusters {
		m.records = append(m.records, catalog.Record{Cluster: &catalog.Cluster{Name: cluster}})
	}
	for from, to := range map[string]string{"shop": "team", "team": "shop"} {
		grant := traffic.Grant{From: []traffic.GrantFrom{{Kind: traffic.HTTPRoute, Namespace: from}}, To: []traffic.GrantTo{{}}}
		m.object(catalog.ObjectKind(traffic.ReferenceGrant.StoredAs()), to+"/routes", grant)
	}
	for _, written := range drawnServices {
		name, err := catalog.ParseServiceName(written)
		must.OK(t, err)
		for _, cluster := range drawnClusters[:oneOf(m.random, 1, 1, 2)] {
			m.drawSet(catalog.SetKey{Cluster: cluster, Service: name})
		}
		m.drawRoute(name)
		m.drawPolicies(name)
	}
	if withDefaults {
		m.drawDefaults()
	}
	all := catalog.Snapshot{Region: xdsserver.Region, Version: catalog.Version{Epoch: 1, Seq: 1}, Records: m.records}
	must.OK(t, m.catalog.Reset(all, time.Now()))
	for _, o := range m.catalog.Conditions().Access.All() {
		if o.Invalid != "" {
			t.Fatalf("drew the invalid policy %s: %s", o.Origin, o.Invalid)
		}
	}
	for _, o := range m.catalog.Conditions().Defaults.All() {
		if o.Invalid != "" {
			t.Fatalf("drew the invalid policy %s: %s", o.Origin, o.Invalid)
		}
	}
	return m
}

func (m *drawnMesh) object(kind catalog.ObjectKind, name string, spec any) {
	text := asJSON(m, spec)
	m.Log(kind, name, text)
	m.records = append(m.records, catalog.Record{Object: &catalog.Object{
		ObjectKey: catalog.ObjectKey{Kind: kind, Name: name},
		Spec:      []byte(text),
		Version:   catalog.ObjectVersion{Generation: 1, Region: xdsserver.Region},
	}})
}

// drawSet lists any hosts, also those of other services and namespaces.
func (m *drawnMesh) drawSet(key catalog.SetKey) {
	set := &catalog.EndpointSet{SetKey: key, Source: oneOf(m.random, "file", "kube"), Ports: []catalog.Port{
		{Name: "api", Protocol: catalog.TCP, Number: 80, AppProtocol: oneOf(m.random, "grpc", "grpc", "", "tcp")},
		{Name: "admin", Protocol: catalog.TCP, Number: 81},
	}[:oneOf(m.random, 1, 2)]}
	for _, i := range m.random.Perm(len(m.hosts))[:oneOf(m.random, 0, 1, 1, 1, 2)] {
		h := m.hosts[i]
		e := catalog.Endpoint{ID: h.address.String(), Address: h.address, Ports: map[string]uint16{}, Weight: 1, Health: catalog.Healthy}
		for j, p := range set.Ports {
			e.Ports[p.Name] = oneOf(m.random, h.ports[j], h.ports[j], h.ports[1-j])
		}
		set.Endpoints = append(set.Endpoints, e)
		if m.chance(85) && !slices.Contains(set.Identities, h.workload) {
			set.Identities = append(set.Identities, h.workload)
		}
	}
	slices.SortFunc(set.Endpoints, func(a, b catalog.Endpoint) int { return strings.Compare(a.ID, b.ID) })
	m.Log(asJSON(m, set))
	m.records = append(m.records, catalog.Record{Set: set})
}

func (m *drawnMesh) drawRoute(parent catalog.ServiceName) {
	if m.chance(50) {
		return
	}
	backend := func() traffic.Backend {
		name, err := catalog.ParseServiceName(oneOf(m.random, drawnServices...))
		must.OK(m, err)
		return traffic.Backend{Service: traffic.Name(name), Port: oneOf[uint16](m.random, 0, 80, 81), Weight: oneOf[uint32](m.random, 0, 1, 1)}
	}
	rule := ruleFor(everyCall, backend(), backend())
	if m.chance(25) {
		rule.Filters.Mirrors = []traffic.Mirror{{Backend: backend(), PerMillion: 1}}
	}
	m.object(catalog.ObjectKind(traffic.HTTPRoute.StoredAs()), parent.String(), traffic.Route{
		Parents: []traffic.Parent{{Service: traffic.Name(parent), Port: oneOf[uint16](m.random, 0, 80)}},
		Rules:   []traffic.RouteRule{rule},
	})
}

func (m *drawnMesh) drawPolicies(service catalog.ServiceName) {
	if m.chance(45) {
		m.object(catalog.KindMTLS, service.String(), catalog.MTLS{
			Ports:   oneOf(m.random, nil, nil, []uint16{80}, []uint16{81}),
			Callers: oneOf(m.random, nil, nil, []string{"shop/*"}, []string{"bank/x", "shop/x"}),
		})
	}
	for i := range oneOf(m.random, 0, 0, 1, 1, 2) {
		policy := access.Policy{DryRun: m.chance(15)}
		if m.chance(90) {
			policy.TargetRefs = []access.TargetRef{{Kind: "Service", Name: service.Name}}
		}
		if m.chance(45) {
			policy.Allow = []access.Rule{m.drawRule(), m.drawRule()}
		}
		if policy.Allow == nil || m.chance(30) {
			policy.Deny = []access.Rule{m.drawRule()}
		}
		name := fmt.Sprint(service, "-", i)
		if m.chance(70) {
			m.object(catalog.KindAccessPolicy, name, policy)
		} else {
			name = oneOf(m.random, drawnClusters...) + "/" + name
			m.object(catalog.KindClusterAccessPolicy, name, traffic.FromCluster[access.Policy]{Spec: policy})
		}
	}
}

func (m *drawnMesh) drawDefaults() {
	for i := range oneOf(m.random, 1, 2) {
		policy := defaults.Federation{Reach: precedence.Reach{
			Regions:          oneOf(m.random, nil, nil, []string{xdsserver.Region}, []string{"elsewhere"}),
			ExceptNamespaces: oneOf(m.random, nil, nil, []string{"team"}),
			Final:            m.chance(30),
		}}
		if m.chance(70) {
			exempt := oneOf(m.random, nil, []defaults.Exemption{{Service: oneOf(m.random, drawnServices...)}, {Ports: []uint32{81}}})
			policy.MTLS = &defaults.MTLS{Mode: defaults.Strict, Exempt: exempt}
		}
		if policy.MTLS == nil || m.chance(50) {
			policy.Access = &access.Policy{
				Allow: oneOf(m.random, nil, []access.Rule{m.drawRule(), m.drawRule(), m.drawRule()}),
				Deny:  []access.Rule{m.drawRule()},
			}
		}
		m.object(catalog.ObjectKind(defaults.FederationPolicy.StoredAs()), fmt.Sprint("default-", i), policy)
	}
	for _, namespace := range []string{"shop", "team"} {
		policy := defaults.Namespace{MTLS: defaults.MTLS{
			Mode:   oneOf(m.random, "", defaults.Strict, defaults.Permissive),
			Exempt: []defaults.Exemption{{Service: oneOf(m.random, "s0", "s1"), Ports: oneOf(m.random, nil, []uint32{80})}},
		}}
		if m.chance(50) {
			m.object(catalog.ObjectKind(defaults.NamespacePolicy.StoredAs()), namespace+"/default", policy)
		} else {
			name := oneOf(m.random, drawnClusters...) + "/" + namespace + "/default"
			m.object(catalog.ObjectKind(defaults.NamespacePolicy.StoredFromClusterAs()), name, traffic.FromCluster[defaults.Namespace]{Spec: policy})
		}
	}
}

func (m *drawnMesh) drawRule() (r access.Rule) {
	for range oneOf(m.random, 1, 2, 2) {
		switch m.random.IntN(6) {
		case 0:
			r.Callers = []access.Caller{oneOf[access.Caller](m.random, "*", "shop/*", "shop/x", "bank/x")}
		case 1:
			r.ExceptCallers = []access.Caller{oneOf[access.Caller](m.random, "shop/y", "bank/*")}
		case 2:
			r.Ports = []uint32{oneOf[uint32](m.random, 80, 81)}
		case 3:
			r.Methods = []string{oneOf(m.random, "GET", "POST")}
		case 4:
			r.Paths = []string{oneOf(m.random, "/a.A/*", "/*/Get", "/b.B/Get")}
		case 5:
			r.GRPCMethods = []string{oneOf(m.random, "a.A/Put", "b.B/*")}
		}
	}
	return r
}

// servedHeader shows that a call has reached the program.
const servedHeader = "Served"

// start runs the servers after the catalog is complete, so their first configuration is the final one.
func (m *drawnMesh) start() {
	s := xdsserver.Over(m, m.catalog)
	var http2 http.Protocols
	http2.SetHTTP2(true)
	http2.SetUnencryptedHTTP2(true)
	program := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(servedHeader, "yes")
	}))
	program.Config.Protocols = &http2
	program.Start()
	m.Cleanup(program.Close)
	anyMethod := grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		return stream.SendHeader(metadata.Pairs(servedHeader, "yes"))
	})

	for _, workload := range drawnWorkloads {
		b := s.Bootstrap(workload)
		served := map[netip.AddrPort]netip.AddrPort{}
		for _, h := range m.hosts {
			for _, port := range h.ports {
				switch at := netip.AddrPortFrom(h.address, port); {
				case h.workload != workload:
				case h.isGRPC:
					xdsServer(m, asJSON(m, b.GRPC()), workload, at.String(), anyMethod)
				default:
					served[at] = netip.MustParseAddrPort(program.Listener.Addr().String())
				}
			}
		}
		if len(served) > 0 {
			envoy(m, b, xdsenvoy.Proxy{Serve: served}, delta)
		}
	}

	m.clients = map[string]*http.Client{}
	for _, caller := range drawnCallers {
		transport := &http.Transport{Protocols: &http2}
		if caller != "" {
			transport.TLSClientConfig = xdsserver.Showing(s.SVID(caller, time.Now()))
		}
		m.Cleanup(transport.CloseIdleConnections)
		m.clients[caller] = &http.Client{Transport: transport}
	}
}

// drawnCall is a call, with the verdict of the model.
type drawnCall struct {
	caller  string
	host    *drawnHost
	at      netip.AddrPort
	request access.Request
	verdict serverport.Verdict
}

func (c drawnCall) String() string {
	return fmt.Sprintf("%s %s from %q to %s (%s, gRPC: %t)", c.request.Method, c.request.Path, c.caller, c.at, c.host.workload, c.host.isGRPC)
}

// calls returns each call to each server.
func (m *drawnMesh) calls() (all []drawnCall) {
	cond := m.catalog.Conditions()
	index := &serverport.Index{TrustDomain: xdsserver.TrustDomain, Region: xdsserver.Region, Conditions: cond}
	index.Services = map[catalog.ServiceName]*serverport.Servers{}
	for _, s := range m.catalog.Services() {
		if servers := serverport.ServersOf(s.Name, s, cond, xdsserver.TrustDomain, catalog.DefaultNetwork); servers != nil {
			index.Services[s.Name] = servers
		}
	}
	for _, h := range m.hosts {
		for _, number := range h.ports {
			at := netip.AddrPortFrom(h.address, number)
			port := index.At(h.id(), at)
			port.GRPC = h.isGRPC
			for _, caller := range drawnCallers {
				for _, line := range drawnRequests {
					r := access.Request{TrustDomain: xdsserver.TrustDomain}
					r.Method, r.Path, _ = strings.Cut(line, " ")
					if caller != "" {
						r.Caller = access.Caller(caller).ID(r.TrustDomain)
					}
					if r.Method == http.MethodPost || !h.isGRPC {
						all = append(all, drawnCall{caller, h, at, r, port.Decide(r)})
					}
				}
			}
		}
	}
	return all
}

// isServed reports whether a call reaches the program. A refused connection and a refused request count alike.
func (m *drawnMesh) isServed(c drawnCall) bool {
	scheme := "https://"
	if c.caller == "" {
		scheme = "http://"
	}
	ctx, cancel := context.WithTimeout(m.Context(), patience)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, c.request.Method, scheme+c.at.String()+c.request.Path, nil)
	must.OK(m, err)
	request.Header.Set("Content-Type", "application/grpc")
	response, err := m.clients[c.caller].Do(request)
	if errors.Is(err, context.DeadlineExceeded) {
		m.Fatalf("%s got no answer", c)
	}
	if err != nil {
		return false
	}
	defer response.Body.Close()
	return response.Header.Get(servedHeader) != ""
}

// compare makes the allowed calls first, because a server that is still starting refuses everything.
func (m *drawnMesh) compare(calls []drawnCall) {
	allowed := 0
	for _, c := range calls {
		if !c.verdict.Allowed {
			continue
		}
		allowed++
		if reason := m.deniedByAParent(c); reason != "" {
			m.Fatalf("the model allows %s, although %s", c, reason)
		}
		await.Until(m, patience/3, fmt.Sprintf("%s to be served, because %s", c, c.verdict.Reason), func() error {
			if !m.isServed(c) {
				return errors.New("it was refused")
			}
			return nil
		})
	}
	for _, c := range calls {
		if !c.verdict.Allowed && m.isServed(c) {
			m.Fatalf("%s was served, although %s", c, c.verdict.Reason)
		}
	}
	m.Logf("%d of %d calls were allowed", allowed, len(calls))
}

// compareCommands checks what explain and check make of the model. They start at an endpoint, and not at its server.
func (m *drawnMesh) compareCommands(calls []drawnCall) {
	running := serverport.Running{}
	for _, c := range calls {
		running[c.at] = c.host.id()
	}
	cond := m.catalog.Conditions()
	all := &serverport.Federation{
		Services:    m.catalog.Services(),
		Conditions:  cond,
		TrustDomain: xdsserver.TrustDomain,
		Region:      xdsserver.Region,
		Running:     func() serverport.Running { return running },
	}
	shared := all.SharedServers(cond.MTLS, cond.MTLS)
	compare := func(s *catalog.Service, p catalog.Port, e serverport.Endpoint, c drawnCall) {
		explained := all.At(e)[0]
		explained.GRPC = c.host.isGRPC
		if v := explained.Decide(c.request); v.Allowed != c.verdict.Allowed {
			m.Fatalf("%s is explained with %q, and enforced with %q", c, v.Reason, c.verdict.Reason)
		}
		isReported := func(f serverport.SharedServers) bool { return f.Service == s.Name && f.Port == p.Number && f.Plaintext }
		isBackend := func(l serverport.Link) bool {
			return l.VersionPort.Number == p.Number && l.RejectsDirectCalls(cond.MTLS)
		}
		known := slices.ContainsFunc(shared, isReported) || slices.ContainsFunc(serverport.LinksTo(all.Services, s.Name), isBackend)
		known = known || all.StrictWithoutPolicy(e) != (traffic.Origin{})
		if c.verdict.NeedsMTLS && !cond.MTLS[s.Name.String()].Covers(p) && !known {
			m.Fatalf("check does not report that %s breaks the plaintext port %d of %s", c.verdict.DeniedBy, p.Number, s.Name)
		}
	}
	for _, s := range all.Services {
		for _, p := range s.Ports {
			for pool := range serverport.Pools(s, p) {
				declared := pool.Set.DeclaredSPIFFEIDs(xdsserver.TrustDomain)
				for e := range pool.Endpoints() {
					// An explanation assumes that a server runs in its namespace, and as it is declared.
					asDeclared := running.Enforces(e) && (len(declared) != 1 || declared[0] == running[e.At]) && len(cond.MTLS) > 0
					for _, c := range calls {
						if c.at == e.At && asDeclared {
							compare(s, p, e, c)
						}
					}
				}
			}
		}
	}
}

// deniedByAParent is a reference for the part of the model from which servers are configured too, so that they cannot
// contradict it. It returns why a service whose requests reach the server denies a call, or "".
func (m *drawnMesh) deniedByAParent(c drawnCall) string {
	cond := m.catalog.Conditions()
	for _, parent := range m.catalog.Services() {
		for _, use := range parent.PortUses() {
			for _, b := range use.Version.Backends {
				port, exposed := b.Set.Exposes(use.VersionPort)
				listed := exposed && slices.ContainsFunc(b.Set.Endpoints, func(e catalog.Endpoint) bool {
					return netip.AddrPortFrom(e.Address, e.PortNumber(port)) == c.at
				})
				owned := b.Set.Source == "file" || strings.HasPrefix(c.host.workload, parent.Name.Namespace+"/")
				// In these cases the server knows more about the call than the parent expects.
				identifies := c.caller != "" && !cond.MTLS[parent.Name.String()].Covers(use.Port)
				readsHTTP := c.host.isGRPC && parent.AccessPort(use.Port).Protocol == access.TCP
				if !listed || !owned || use.Version.Name.Namespace != parent.Name.Namespace {
					continue
				}
				byDefault := serverport.DefaultMTLS(cond, parent.Name, use.Port.Number, b.Set.Cluster)
				if byDefault.Strict && c.caller == "" {
					return fmt.Sprintf("%s makes %s strict", byDefault.By, parent.Name)
				}
				if identifies || readsHTTP {
					continue
				}
				if d := cond.Authorize(parent, use.Port, b.Set.Cluster, c.request); !d.Allowed {
					return fmt.Sprintf("%s denies it: %s", parent.Name, d.Reason)
				}
			}
		}
	}
	return ""
}
