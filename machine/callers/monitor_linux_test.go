package callers

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/arrivalspb"
	"github.com/federator/federator/internal/ownconn"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/machine/lease"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
)

const patience = 30 * time.Second

// server answers each line with the same line, after the delay that the line names. It also stands in for its replica.
type server struct {
	testing.TB
	*Monitor
	endpoint Endpoint
	changed  chan struct{}

	mu     sync.Mutex
	orders []lease.Order
	latest *arrivalspb.Endpoint
	all    []*arrivalspb.Endpoint
}

func newServer(tb testing.TB) *server {
	listener := must.Get(net.Listen("tcp", "127.0.0.1:0"))
	tb.Cleanup(func() { _ = listener.Close() })
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go func() {
				defer conn.Close()
				for lines := bufio.NewScanner(conn); lines.Scan(); {
					delay, _ := time.ParseDuration(lines.Text())
					time.Sleep(delay)
					fmt.Fprintln(conn, lines.Text())
				}
			}()
		}
	}()
	at := netip.MustParseAddrPort(listener.Addr().String())
	s := &server{TB: tb, changed: make(chan struct{}, 1)}
	s.endpoint.Registration = lease.Registration{
		Address: at.Addr(), Ports: []catalog.Port{{Number: at.Port(), Protocol: catalog.TCP}}, Health: catalog.Healthy,
	}
	s.Monitor = NewMonitor(s, slog.New(slog.DiscardHandler))
	s.Watch([]Endpoint{s.endpoint})
	return s
}

func (s *server) start(o lease.Order) *server {
	s.order(o)
	var running sync.WaitGroup
	s.Cleanup(running.Wait)
	running.Go(func() { s.Run(s.Context()) })
	s.await("the first report", func(e *arrivalspb.Endpoint) bool { return e != nil })
	return s
}

func (s *server) order(o lease.Order) {
	s.mu.Lock()
	defer s.mu.Unlock()
	o.Key = s.endpoint.Key()
	s.orders = []lease.Order{o}
	wait.Wake(s.changed)
}

func (s *server) Orders() ([]lease.Order, time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.orders, 0
}

func (s *server) OrdersChanged() <-chan struct{} { return s.changed }

func (s *server) SendArrivals(list *arrivalspb.ArrivalList) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.latest = list.Endpoints[0]
	s.all = list.Endpoints
}

func (s *server) await(what string, holds func(*arrivalspb.Endpoint) bool) {
	s.Helper()
	await.Until(s, patience, what, func() error {
		s.mu.Lock()
		defer s.mu.Unlock()
		if !holds(s.latest) {
			return fmt.Errorf("found %v", s.latest)
		}
		return nil
	})
}

// dial connects from 127.0.0.HOST.
func (s *server) dial(host byte, dialer net.Dialer) net.Conn {
	dialer.LocalAddr = &net.TCPAddr{IP: net.IPv4(127, 0, 0, host)}
	conn := must.Get(dialer.Dial("tcp", s.endpoint.Key().Endpoint.String()))
	s.Cleanup(func() { _ = conn.Close() })
	return conn
}

func call(conn net.Conn, delay string) error {
	_, err := fmt.Fprintln(conn, delay)
	if err == nil {
		_, err = io.ReadFull(conn, make([]byte, len(delay)+1))
	}
	return err
}

func TestMonitorSeesOnlyTheCallsOfClients(t *testing.T) {
	t.Parallel()
	s := newServer(t).start(lease.Order{Share: locality.Unit, Ignored: []netip.Prefix{netip.MustParsePrefix("127.0.0.6/32")}})
	s.await("the order", func(e *arrivalspb.Endpoint) bool { return e.Withdrawn != nil })
	own, silent, ignored := s.dial(4, net.Dialer{ControlContext: ownconn.Mark}), s.dial(5, net.Dialer{}), s.dial(6, net.Dialer{})
	short, kept := s.dial(3, net.Dialer{}), s.dial(2, net.Dialer{})
	must.OK(t, errors.Join(call(own, "0"), own.Close(), silent.Close(), call(ignored, "0"), call(short, "0"), short.Close(), call(kept, "0")))
	s.await("a kept and a short connection", func(e *arrivalspb.Endpoint) bool {
		open := map[string]uint32{}
		for _, c := range e.Callers {
			open[c.Address] = c.Open
		}
		return e.Blind == "" && maps.Equal(open, map[string]uint32{"127.0.0.2": 1, "127.0.0.3": 0})
	})
	must.OK(t, call(kept, "0")) // a withdrawal alone closes nothing
}

// flood makes short calls from 127.0.0.HOST, each of which ends with a reset, so that it leaves no socket behind.
func (s *server) flood(host byte, calls int) {
	for range calls {
		conn := s.dial(host, net.Dialer{}).(*net.TCPConn)
		must.OK(s, errors.Join(call(conn, "0"), conn.SetLinger(0), conn.Close()))
	}
}

func TestMonitorSeesEveryCallerOfABusyServer(t *testing.T) {
	t.Parallel()
	s := newServer(t).start(lease.Order{Share: locality.Unit})
	const rare = 20
	for i := range byte(rare) {
		s.flood(2, 50)
		s.flood(3+i, 1)
	}
	s.await("all callers", func(e *arrivalspb.Endpoint) bool {
		return len(e.Callers) == 1+rare && e.SinceLoss == nil && e.Watched.AsDuration() > 0
	})
}

func TestMonitorReportsALossOnlyForTheBusyEndpoint(t *testing.T) {
	t.Parallel()
	quiet := newServer(t)
	busy := newServer(t)
	quiet.Watch([]Endpoint{quiet.endpoint, busy.endpoint})
	quiet.start(lease.Order{Share: locality.Unit})
	// A worker of the kernel sends the endings. On a busy machine it lags, and then some arrive only after the monitor reads again.
	await.True(t, patience, "the queue to overflow", func() bool {
		quiet.Monitor.mu.Lock() // the monitor falls behind
		defer quiet.Monitor.mu.Unlock()
		if !quiet.endpoints[1].lost.IsZero() {
			return true
		}
		busy.flood(2, 4000)
		quiet.flood(3, 1)
		quiet.flood(4, 1)
		return false
	})
	quiet.await("the quiet endpoint's callers, and the other's loss", func(e *arrivalspb.Endpoint) bool {
		return len(e.Callers) == 2 && e.SinceLoss == nil && quiet.all[1].SinceLoss != nil
	})
}

func TestMonitorSaysWhatItCannotSee(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(*Endpoint){
		"only TCP is seen": func(e *Endpoint) { e.Ports = append(e.Ports, catalog.Port{Number: 65535, Protocol: catalog.UDP}) },
		"nothing listens":  func(e *Endpoint) { e.Ports = append(e.Ports, catalog.Port{Number: 65535, Protocol: catalog.TCP}) },
		"do not end in":    func(e *Endpoint) { e.Address = netip.MustParseAddr("127.0.0.9") },
	} {
		s := newServer(t)
		change(&s.endpoint)
		s.Watch([]Endpoint{s.endpoint})
		s.start(lease.Order{}).await(want, func(e *arrivalspb.Endpoint) bool { return strings.Contains(e.Blind, want) })
	}
}

// The busy client sends each request as soon as it has the last response, so the kernel often gives both the same time.
func TestMonitorClosesOnlyBetweenCalls(t *testing.T) {
	t.Parallel()
	s := newServer(t).start(lease.Order{Share: locality.Unit})
	busy, ignored := s.dial(2, net.Dialer{}), s.dial(6, net.Dialer{})
	must.OK(t, call(ignored, "0"))
	const paced = 10
	ended := make(chan error, paced)
	for range paced {
		conn := s.dial(3, net.Dialer{})
		go func() {
			var err error
			for ; err == nil; err = call(conn, "0") {
				time.Sleep(100 * time.Millisecond)
			}
			ended <- err
		}()
	}
	s.await("all connections", func(e *arrivalspb.Endpoint) bool { return call(busy, "0") == nil && e.Open == paced+2 })
	s.order(lease.Order{Share: locality.Unit, Close: locality.Unit, Ignored: []netip.Prefix{netip.MustParsePrefix("127.0.0.6/32")}})
	// Two requests are always under way, so that a pause of this process leaves the connection with one that waits.
	must.Get(fmt.Fprintln(busy, "300ms"))
	for began := time.Now(); len(ended) < paced; {
		if err := call(busy, "300ms"); err != nil || time.Since(began) > patience {
			t.Fatalf("%d of %d connections are closed, and the busy one has the error %v", len(ended), paced, err)
		}
	}
	must.OK(t, call(ignored, "0"))
}

// These connections are idle, but a call may be under way on each. The server's "handshake" answers at once, as TLS does.
func TestMonitorLeavesDoubtfulConnectionsOpenUntilTheDeadline(t *testing.T) {
	t.Parallel()
	s := newServer(t).start(lease.Order{})
	first := s.dial(2, net.Dialer{})
	afterHandshake := s.dial(3, net.Dialer{})
	must.Get(fmt.Fprintln(first, "1h"))
	must.OK(t, call(afterHandshake, "0"))
	must.OK(t, call(afterHandshake, "30ms"))
	order := lease.Order{Share: locality.Unit, Close: locality.Unit}
	s.order(order)
	s.await("both to be left open", func(e *arrivalspb.Endpoint) bool {
		reasons := map[string]arrivalspb.Doubt{}
		for _, c := range e.Callers {
			reasons[c.Address] = c.LeftOpen
		}
		return e.Open == 2 && e.Withdrawn.AsDuration() > ttlMargin+spreadOver &&
			reasons["127.0.0.2"] == arrivalspb.Doubt_DOUBT_UNANSWERED && reasons["127.0.0.3"] == arrivalspb.Doubt_DOUBT_NO_RESPONSE
	})
	order.CloseAllAfter = 300 * time.Millisecond
	ordered := time.Now()
	s.order(order)
	for _, conn := range []net.Conn{first, afterHandshake} {
		must.OK(t, conn.SetDeadline(time.Now().Add(patience)))
		if _, err := conn.Read(make([]byte, 1)); err != io.EOF || time.Since(ordered) < order.CloseAllAfter {
			t.Errorf("expected an end of file after the deadline, found %v after %s", err, time.Since(ordered))
		}
	}
}

func TestWhoProlongsADrain(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	s.endpoint.Ports[0].Name = "http"
	s.Watch([]Endpoint{s.endpoint})
	s.start(lease.Order{Share: locality.Unit})
	kept := s.dial(2, net.Dialer{})
	await.Until(t, patience, "only the client with new connections to count", func() error {
		must.OK(t, call(kept, "0"))
		s.flood(3, 1)
		s.await("both callers", func(e *arrivalspb.Endpoint) bool { return len(e.Callers) == 2 })
		if found := s.StillConnecting(nil, false); len(found) != 1 || found[0] != netip.MustParseAddr("127.0.0.3") {
			return fmt.Errorf("found %v", found)
		}
		if found := s.StillConnecting(nil, true); len(found) != 2 {
			return fmt.Errorf("found %v while pools count", found)
		}
		return nil
	})
	if found := s.StillConnecting([]lease.Key{s.endpoint.Key()}, true); len(found) > 0 {
		t.Errorf("expected no client of an excepted endpoint, found %v", found)
	}
}

// BenchmarkSample reports the part of a core that watching takes, including the kernel's time.
func BenchmarkSample(b *testing.B) {
	for _, connections := range []int{0, 9_500} { // both ends need a file, and many machines allow 20,000
		b.Run(fmt.Sprint(connections), func(b *testing.B) {
			s := newServer(b)
			for i := range connections {
				must.OK(b, call(s.dial(byte(2+i%200), net.Dialer{}), "0"))
			}
			used := func() time.Duration {
				var u unix.Rusage
				must.OK(b, unix.Getrusage(unix.RUSAGE_SELF, &u))
				return time.Duration(u.Utime.Nano() + u.Stime.Nano())
			}
			var elapsed time.Duration
			before := used()
			for b.Loop() {
				elapsed += s.sample(b.Context())
			}
			b.ReportMetric(100*float64(used()-before)/float64(elapsed), "%core")
		})
	}
}

func TestAStandbySendsItsConnectionsBack(t *testing.T) {
	t.Parallel()
	s := newServer(t).start(lease.Order{Share: locality.Unit})
	resident := s.dial(2, net.Dialer{})
	must.OK(t, call(resident, "0"))
	s.await("the earlier caller", func(e *arrivalspb.Endpoint) bool { return e.Open == 1 })
	s.order(lease.Order{TakesOver: true, SendsBack: true, SendsAllBackAfter: time.Millisecond})
	s.await("the order", func(e *arrivalspb.Endpoint) bool { return e.Withdrawn == nil })
	time.Sleep(20 * time.Millisecond) // the kernel's clock has steps of up to 10 ms
	busy := s.dial(3, net.Dialer{})
	must.Get(fmt.Fprintln(busy, patience))
	s.await("the moved caller", func(e *arrivalspb.Endpoint) bool { return e.Open == 2 })
	s.order(lease.Order{})
	must.OK(t, busy.SetDeadline(time.Now().Add(patience)))
	if _, err := busy.Read(make([]byte, 1)); err != io.EOF {
		t.Errorf("expected an end of file even during a call, found %v", err)
	}
	must.OK(t, call(resident, "0"))
}
