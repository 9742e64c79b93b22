package connprobe

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"sync"
	"syscall"
	"time"

	mdns "github.com/miekg/dns"
	"golang.org/x/time/rate"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/drillrun/testrequests"
	"github.com/federator/federator/internal/api/connprobepb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/ownconn"
)

// docs/operate/troubleshoot.md and the help of check state these limits.
const (
	perSecond                = 50
	maxTargets, maxQueries   = 500, 100
	attemptTimeout, reuseFor = 3 * time.Second, 10 * time.Second
)

// trier makes the attempts of one replica. However many callers ask, it keeps its rate, and repeats no attempt within reuseFor.
type trier struct {
	limiter *rate.Limiter
	mu      sync.Mutex
	recent  map[string]*attempt
}

type attempt struct {
	done chan struct{}
	// These are set before done is closed.
	failure string
	ended   time.Time
}

func newTrier() *trier {
	return &trier{limiter: rate.NewLimiter(perSecond, 1), recent: map[string]*attempt{}}
}

// start begins an attempt in a group, unless a recent one has the same key. It returns nil if ctx ends first.
func (t *trier) start(ctx context.Context, running *sync.WaitGroup, key string, try func(context.Context) string) *attempt {
	t.mu.Lock()
	defer t.mu.Unlock()
	if a := t.recent[key]; a != nil {
		return a
	}
	if t.limiter.Wait(ctx) != nil {
		return nil
	}
	a := &attempt{done: make(chan struct{})}
	t.recent[key] = a
	running.Go(func() {
		defer close(a.done)
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), attemptTimeout) // other callers may use the result
		defer cancel()
		a.failure = try(ctx)
		a.ended = time.Now()
	})
	return a
}

func (t *trier) forgetOld() {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.recent, func(_ string, a *attempt) bool {
		select {
		case <-a.done:
			return time.Since(a.ended) >= reuseFor
		default:
			return false
		}
	})
}

// try queries the first name servers, and connects to the first targets.
func (t *trier) try(ctx context.Context, v vantage, zone string, servers []catalog.Replica, targets []target) (*connprobepb.Report, error) {
	t.forgetOld()
	report := &connprobepb.Report{}
	if len(servers) > maxQueries {
		report.Gaps = append(report.Gaps, fmt.Sprintf("%s queried only %d of %d DNS addresses", v.Region, maxQueries, len(servers)))
	}
	if len(targets) > maxTargets {
		report.Gaps = append(report.Gaps, fmt.Sprintf("%s tried only a sample of %d of %d ports", v.Region, maxTargets, len(targets)))
	}
	servers = servers[:min(len(servers), maxQueries)]
	targets = targets[:min(len(targets), maxTargets)]

	var running sync.WaitGroup
	defer running.Wait()
	var queries, connections []*attempt
	for _, r := range servers {
		query := func(ctx context.Context) string { return Query(ctx, r.DNSAddress, zone) }
		queries = append(queries, t.start(ctx, &running, "dns "+r.DNSAddress, query))
	}
	for _, target := range targets {
		connections = append(connections, t.start(ctx, &running, target.key(), target.try))
	}
	for i, a := range queries {
		if a == nil {
			return nil, errInterrupted
		}
		<-a.done
		r := servers[i]
		report.Queries = append(report.Queries,
			&connprobepb.Query{From: v.Region, By: v.Name, Region: r.Region, Replica: r.Name, Address: r.DNSAddress, Failure: a.failure})
	}
	for i, a := range connections {
		if a == nil {
			return nil, errInterrupted
		}
		<-a.done
		path := targets[i].path
		if path.Tried++; path.Tried == 1 {
			report.Paths = append(report.Paths, path)
		}
		if a.failure != "" {
			path.Failures = append(path.Failures, &connprobepb.Failure{Address: targets[i].address.String(), Reason: a.failure})
		}
	}
	return report, nil
}

var errInterrupted = errors.New("the probe did not finish in time")

// key is equal for targets that have the same result.
func (t target) key() string {
	if t.request == nil {
		return t.address.String()
	}
	return t.address.String() + " " + t.service.String()
}

// ofTestRequest begins the reason for an endpoint that accepts connections, but fails the test request.
const ofTestRequest = "test request: "

// try returns why the target fails, or "".
func (t target) try(ctx context.Context) string {
	if failure := connect(ctx, t.address.String()); failure != "" || t.request == nil {
		return failure
	}
	if failure := testrequests.Try(context.WithoutCancel(ctx), t.address, t.service, t.request); failure != "" { // it has its own timeout
		return ofTestRequest + failure
	}
	return ""
}

// connect opens and closes a connection, and sends nothing. It returns why that failed, or "".
func connect(ctx context.Context, address string) string {
	conn, err := (&net.Dialer{ControlContext: ownconn.Mark}).DialContext(ctx, "tcp", address)
	if err != nil {
		return describe(err)
	}
	_ = conn.Close()
	return ""
}

// Query asks a name server at IP:PORT for the version record of the zone, which counts as no lookup. It returns what failed, or "".
func Query(ctx context.Context, address, zone string) string {
	var overUDP, overTCP string
	var asking sync.WaitGroup
	asking.Go(func() {
		for range 3 { // a packet may be lost
			if overUDP = queryOver(ctx, "udp", attemptTimeout/3, address, zone); overUDP == "" {
				return
			}
		}
	})
	overTCP = queryOver(ctx, "tcp", attemptTimeout, address, zone)
	asking.Wait()
	switch {
	case overUDP == overTCP:
		return overUDP
	case overUDP != "":
		return overUDP + " over UDP"
	}
	return overTCP + " over TCP, which large answers need"
}

func queryOver(ctx context.Context, network string, timeout time.Duration, address, zone string) string {
	client := mdns.Client{Net: network, Timeout: timeout}
	answer, _, err := client.ExchangeContext(ctx, new(mdns.Msg).SetQuestion("dns-version."+mdns.Fqdn(zone), mdns.TypeTXT), address)
	switch {
	case err != nil:
		return describe(err)
	case answer.Rcode != mdns.RcodeSuccess:
		return "answered " + mdns.RcodeToString[answer.Rcode]
	case len(answer.Answer) == 0:
		return "answered without the zone's records"
	}
	return ""
}

const (
	refused  = "refused"
	timedOut = "timed out"
	noRoute  = "no route, or rejected by a firewall"

	answeredRefused = "answered REFUSED"
)

func describe(err error) string {
	var netErr net.Error
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return refused
	case errors.As(err, &netErr) && netErr.Timeout():
		return timedOut
	case errors.Is(err, syscall.EHOSTUNREACH), errors.Is(err, syscall.ENETUNREACH), errors.Is(err, syscall.EACCES), errors.Is(err, syscall.EPERM):
		return noRoute
	}
	return brief.Clip(err.Error(), 100, "...")
}
