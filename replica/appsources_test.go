//go:build unix

package replica

import (
	"context"
	"fmt"
	"math"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	lrsv3 "github.com/envoyproxy/go-control-plane/envoy/service/load_stats/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/dns/counter"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/arrivalspb"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/machine/lease"
	"github.com/federator/federator/test/support/must"
)

// This file tells the replicas about the calls of a simApp, as machines, xDS clients and Prometheus would.

const (
	callBytes = 1000
	// A machine's averages have this time constant, and a query this range.
	machineWindow = 10 * time.Second
	queryRange    = 15 * time.Second
	scrapeSeconds = 5
)

// appMachine stands for machine/callers, which needs a kernel. It reports through the real lease client.
type appMachine struct {
	lease *lease.Client
	peers map[*appClient]*appPeer
	// closing is since when it has had the order to close kept connections.
	began, reported, withdrawn, closing time.Time
	// isMute is true once its reports have ended. Its lease goes on.
	isMute bool
}

type appPeer struct {
	used, opened time.Time
	isOpen       bool
	pauses       [8]time.Duration
	// bytes and connections are averages.
	bytes, connections float64
	// unseen is the last call on its kept connection, which the machine finds only in its next list.
	unseen time.Time
}

// see takes a call. m may be nil.
func (m *appMachine) see(c *appClient) {
	if m == nil {
		return
	}
	p := m.peers[c]
	if p == nil {
		p = &appPeer{}
		m.peers[c] = p
	}
	p.bytes += callBytes / machineWindow.Seconds()
	if !p.isOpen {
		p.opened = time.Now()
		p.connections += 1 / machineWindow.Seconds()
	}
	p.isOpen = c.Habit == keeps || c.Habit.reports()
	if p.isOpen {
		p.unseen = time.Now()
	} else {
		p.use(time.Now())
	}
}

func (p *appPeer) use(at time.Time) {
	if gap := at.Sub(p.used); !p.used.IsZero() && gap > 500*time.Millisecond {
		copy(p.pauses[1:], p.pauses[:])
		p.pauses[0] = gap
	}
	p.used = wait.Latest(p.used, at)
}

// sample is what a server's machine does once a second.
func (a *simApp) sample(s *appServer) {
	m := s.machine
	if m == nil || s.isOff || s.isRetired {
		return
	}
	var order lease.Order
	orders, ttl := m.lease.Orders()
	if len(orders) > 0 {
		order = orders[0]
	}
	since := func(holds bool, known time.Time) time.Time {
		if !holds {
			return time.Time{}
		}
		return wait.Earliest(known, time.Now())
	}
	m.withdrawn = since(order.Share == locality.Unit, m.withdrawn)
	m.closing = since(order.Close == locality.Unit, m.closing)
	every := 30 * time.Second
	for c, p := range m.peers {
		p.use(p.unseen)
		decay := math.Exp(-1 / machineWindow.Seconds())
		p.bytes *= decay
		p.connections *= decay
		isTarget := func(to choice) bool { return to.server == s }
		switch {
		case !p.isOpen:
		case !m.closing.IsZero() && time.Since(m.closing) > ttl+2*time.Second:
			p.isOpen = false
			if c.last == s {
				c.last = nil
			}
		case c.Habit.reports():
			p.isOpen = slices.ContainsFunc(a.answerTo(question{c.Home, c.Target, true}), isTarget)
		}
		if time.Since(p.used) < 30*time.Second {
			every = 5 * time.Second
		}
	}
	select {
	case <-m.lease.OrdersChanged():
		every = 0
	default:
	}
	if !m.isMute && (order.Share > 0 || order.TakesOver || time.Since(m.reported) >= every) {
		m.report(s, order)
	}
}

func (m *appMachine) report(s *appServer, order lease.Order) {
	m.reported = time.Now()
	e := &arrivalspb.Endpoint{
		Service: appService(s.service).String(),
		Id:      netip.AddrPortFrom(s.addr, s.port).String(),
		Closing: order.Close > 0,
		Watched: durationpb.New(time.Since(m.began)),
	}
	if !m.withdrawn.IsZero() {
		e.Withdrawn = durationpb.New(time.Since(m.withdrawn))
	}
	for c, p := range m.peers {
		caller := &arrivalspb.Caller{
			Address:              c.addr.String(),
			Idle:                 durationpb.New(time.Since(p.used)),
			Pause:                durationpb.New(slices.Max(p.pauses[:])),
			ConnectionAge:        durationpb.New(time.Since(p.opened)),
			BytesPerSecond:       math.Round(p.bytes),
			ConnectionsPerSecond: math.Round(10*p.connections) / 10,
		}
		if p.isOpen {
			caller.Open = 1
			e.Open++
		}
		e.Callers = append(e.Callers, caller)
	}
	slices.SortFunc(e.Callers, func(a, b *arrivalspb.Caller) int { return int(a.Idle.AsDuration() - b.Idle.AsDuration()) })
	m.lease.SendArrivals(&arrivalspb.ArrivalList{Endpoints: []*arrivalspb.Endpoint{e}})
}

// countLookup stands in for the replica's DNS server, which needs real sockets.
func (a *simApp) countLookup(c *appClient) {
	a.replicaOf(c.Home.Region).lookups.Counter.Cell(appService(c.Target), c.Home).Add(counter.Answered)
}

// appListener accepts the connections of xDS clients without TLS, each with the identity of its workload.
type appListener struct {
	net.Listener
	app *simApp
}

type appConn struct {
	net.Conn
	id identity.ID
}

func (c appConn) Peer() (identity.ID, bool) { return c.id, true }

func (l appListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	from := netip.MustParseAddrPort(c.RemoteAddr().String()).Addr()
	account := fmt.Sprint("client-", from.As4()[3])
	l.app.mu.Lock()
	defer l.app.mu.Unlock()
	if i := slices.IndexFunc(l.app.servers, func(s *appServer) bool { return s.addr == from }); i >= 0 {
		account = appService(l.app.servers[i].service).Name
	}
	return appConn{c, identity.WorkloadID("test.example", "shop", account)}, nil
}

func xdsAddressOf(n *simNode) string { return n.addr.String() + ":7444" }

// reportLoad sends a client's load reports, at the first interval that its replica asks for.
func (a *simApp) reportLoad(c *appClient) error {
	host := a.t.network.Host(c.addr)
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		return host.DialContext(ctx, "tcp", address)
	}
	conn := must.Get(grpc.NewClient("passthrough:///"+xdsAddressOf(a.replicaOf(c.Home.Region)),
		grpc.WithContextDialer(dial), grpc.WithTransportCredentials(insecure.NewCredentials())))
	defer conn.Close()
	stream, err := lrsv3.NewLoadReportingServiceClient(conn).StreamLoadStats(a.ctx)
	if err != nil {
		return err
	}
	node := &corev3.Node{Id: c.addr.String(), UserAgentName: "gRPC Java", Locality: &corev3.Locality{Region: c.Home.Region, Zone: c.Home.Zone}}
	if c.Habit == envoy {
		node.UserAgentName = "envoy"
	}
	_ = stream.Send(&lrsv3.LoadStatsRequest{Node: node}) // Recv reports a failure
	response, err := stream.Recv()
	for err == nil && wait.For(a.ctx, response.GetLoadReportingInterval().AsDuration()) {
		stats := &endpointv3.ClusterStats{
			ClusterName:        fmt.Sprintf("%s.shop:%d", appService(c.Target).Name, appPort),
			LoadReportInterval: response.GetLoadReportingInterval(),
		}
		a.mu.Lock()
		for at, counts := range c.outcomes {
			stats.UpstreamLocalityStats = append(stats.UpstreamLocalityStats, &endpointv3.UpstreamLocalityStats{
				Locality:                &corev3.Locality{Region: at.Region, Zone: at.Zone, SubZone: a.replicaOf(at.Region).cluster.name},
				TotalIssuedRequests:     counts.succeeded + counts.failed,
				TotalSuccessfulRequests: counts.succeeded,
				TotalErrorRequests:      counts.failed,
			})
		}
		c.outcomes = map[catalog.Locality]outcomes{}
		a.mu.Unlock()
		err = stream.Send(&lrsv3.LoadStatsRequest{ClusterStats: []*endpointv3.ClusterStats{stats}})
	}
	return err
}

// loadQuery returns that of a service's policy. Only answerQuery understands it.
func loadQuery(service int) string { return fmt.Sprintf("%d $region [%s]", service, queryRange) }

// answerQuery is Prometheus. Its result is as old as the last scrape.
func (a *simApp) answerQuery(w http.ResponseWriter, r *http.Request) {
	var service int
	var region string
	must.Get(fmt.Sscan(r.URL.Query().Get("query"), &service, &region))
	a.mu.Lock()
	defer a.mu.Unlock()
	var requests int
	for _, s := range a.servers {
		if s.service == service && s.at.Region == region && a.Services[service].Query == trueQuery && len(s.scraped) > 0 {
			last := (len(s.scraped) - 1) / scrapeSeconds * scrapeSeconds
			requests += s.scraped[last] - s.scraped[max(0, last-int(queryRange.Seconds()))]
		}
	}
	fmt.Fprintf(w, `{"status": "success", "data": {"resultType": "scalar", "result": [0, "%g"]}}`, float64(requests)/queryRange.Seconds())
}

// answerTests serves the health checks and the test requests of the replicas. A request comes in one piece.
func (a *simApp) answerTests(s *appServer, l net.Listener) {
	for c, err := l.Accept(); err == nil; c, err = l.Accept() {
		a.stopping.Go(func() {
			defer c.Close()
			if _, err := c.Read(make([]byte, 256)); err != nil {
				return
			}
			a.mu.Lock()
			defer a.mu.Unlock()
			status := http.StatusOK
			if a.serve(s) != (failure{}) {
				status = http.StatusServiceUnavailable
			}
			fmt.Fprintf(c, "HTTP/1.1 %d X\r\nContent-Length: 0\r\n\r\n", status)
		})
	}
}
