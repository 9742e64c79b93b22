package port

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/time/rate"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/host/rawio"
	"github.com/federator/federator/internal/host/sockets"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/peering/throttle"
)

// Options configures a port. Zero numbers mean the defaults.
type Options struct {
	// Address is host:port to listen on.
	Address string
	// TLS authenticates both ends.
	TLS identity.TLS
	// Protocols holds the access rule for each protocol that requires a client certificate.
	// [Enroll] and [Lease] are open to all clients, unless the port is for workloads.
	Protocols map[string]identity.Authoriser
	// Workloads makes this a port for third-party clients. They may offer several protocols
	// and cannot enrol. Each address may connect 100 times per second, with a burst of 1,000.
	Workloads bool
	// Rejected is called when a client that has presented a certificate fails the handshake. It may be nil.
	Rejected func(from netip.Addr, leaf *x509.Certificate, reason error)
	// Distrusted is called when a client ends the handshake because it does not trust the port's certificate. It may be nil.
	Distrusted func(from netip.Addr)
	// Guard closes connections whose peer is no longer trusted. It is required.
	Guard *identity.Guard
	// Firewall can block authenticated peers. Optional.
	Firewall *Firewall
	Log      *slog.Logger
	// Metrics may be nil.
	Metrics prometheus.Registerer

	// HandshakeTimeout limits each handshake. The default is 5 s.
	HandshakeTimeout time.Duration
	// MaxConnections and MaxHandshakes limit the open connections and the concurrent
	// handshakes, by default to 4096 and 256. One address can use at most half of either.
	// Eight times as many connections may wait briefly for a handshake.
	MaxConnections, MaxHandshakes int
	// MaxEnroll limits the connections from one address to [Enroll]. The default is 16.
	MaxEnroll int
	// EnrollRate and EnrollBurst bound how often one address may open such a connection. The default is 5 per second, with a
	// burst of 30.
	EnrollRate  float64
	EnrollBurst int
}

func (o Options) withDefaults() Options {
	o.MaxConnections = cmp.Or(o.MaxConnections, 4096)
	o.MaxHandshakes = cmp.Or(o.MaxHandshakes, 256)
	o.MaxEnroll = cmp.Or(o.MaxEnroll, 16)
	o.EnrollBurst = cmp.Or(o.EnrollBurst, 30)
	o.EnrollRate = cmp.Or(o.EnrollRate, 5)
	o.HandshakeTimeout = cmp.Or(o.HandshakeTimeout, 5*time.Second)
	return o
}

// Port is a replica's TLS port. It performs the handshakes, and passes each connection to the listener of its ALPN protocol.
// A connection takes a handshake slot until the handshake ends, and a connection slot until it is closed. Two protocols need no
// client certificate, and have their own limits: [Enroll] for joining, and [Lease] for machines outside Kubernetes.
type Port struct {
	opt       Options
	tcp       net.Listener
	tls       *tls.Config
	listeners map[string]*listener
	metrics   *metrics

	connections *limiter // open connections, except those to [Lease]
	machines    *limiter // open connections to [Lease]
	enrolling   *limiter // open connections to [Enroll]

	handshakes *limiter // handshakes in progress
	reserve    *reserve // extra handshake slots for addresses from which a replica or an operator has authenticated
	backlog    *backlog // connections that wait for a handshake slot

	enrollRate   *throttle.Table // how often an address may connect to [Enroll]
	workloadRate *throttle.Table // how often an address may connect at all; nil unless [Options.Workloads] is set

	trustLag trustLag      // recognizes the harmless handshake failures after a region has joined
	warnings *rate.Limiter // limits the warnings about failed handshakes
	work     sync.WaitGroup
}

// Listen opens the port. Connections are accepted by [Port.Run].
func Listen(opt Options) (*Port, error) { return ListenContext(context.Background(), opt) }

// ListenContext is like [Listen]. The context may carry a simulated network for [sockets.Listen].
// Cancelling it does not close the port.
func ListenContext(ctx context.Context, opt Options) (*Port, error) {
	opt = opt.withDefaults()
	tcp, err := listen(ctx, opt.Address)
	if err != nil {
		return nil, fmt.Errorf("listen on %s: %w", opt.Address, err)
	}
	const trackedAddresses = 4096 // for each rate limit
	waiting := backlogPerHandshake * opt.MaxHandshakes
	waitingPerAddress := max(opt.MaxHandshakes/2, 1)
	if opt.Workloads { // all pods of a node can have one address
		waitingPerAddress = waiting / 2
	}
	p := &Port{ // each limiter takes a total, and a limit for one address
		opt: opt, tcp: tcp,
		listeners:   map[string]*listener{},
		connections: newLimiter(opt.MaxConnections, max(opt.MaxConnections/2, 1)),
		handshakes:  newLimiter(opt.MaxHandshakes, max(opt.MaxHandshakes/2, 1)),
		enrolling:   newLimiter(opt.MaxConnections, opt.MaxEnroll),
		machines:    newLimiter(machineLimit(opt.MaxConnections+waiting), maxMachines/2),
		reserve:     newReserve(opt.MaxHandshakes),
		backlog:     newBacklog(waiting, waitingPerAddress),
		enrollRate:  throttle.New(opt.EnrollRate, opt.EnrollBurst, trackedAddresses, time.Now),
		warnings:    rate.NewLimiter(rate.Every(10*time.Second), 10),
	}
	if opt.Workloads {
		p.workloadRate = throttle.New(100, 1000, trackedAddresses, time.Now)
	} else {
		p.listeners[Enroll] = newListener(tcp.Addr())
		p.listeners[Lease] = newListener(tcp.Addr())
	}
	for name := range opt.Protocols {
		p.listeners[name] = newListener(tcp.Addr())
	}
	p.tls = p.serverConfig()
	if p.metrics, err = newMetrics(opt.Metrics); err != nil {
		_ = tcp.Close()
		return nil, fmt.Errorf("listen on %s: %w", opt.Address, err)
	}
	return p, nil
}

// listen leaves TCP keepalive to [Port.start], which saves four system calls for each connection that is dropped.
func listen(ctx context.Context, address string) (net.Listener, error) {
	if simulated := sockets.From(ctx); simulated != nil {
		return simulated.Listen("tcp", address)
	}
	return (&net.ListenConfig{KeepAlive: -1}).Listen(context.WithoutCancel(ctx), "tcp", address)
}

// Addr is the address that the port listens on.
func (p *Port) Addr() net.Addr { return p.tcp.Addr() }

// Listener returns the listener of a protocol, whose connections have the type [*Conn]. It panics if the port does not serve
// the protocol.
func (p *Port) Listener(protocol string) net.Listener {
	l, ok := p.listeners[protocol]
	if !ok {
		panic("port: no access rule for protocol " + protocol)
	}
	return l
}

// Close stops listening. Connections that were accepted stay open.
func (p *Port) Close() error {
	err := p.tcp.Close()
	for _, l := range p.listeners {
		_ = l.Close()
	}
	if errors.Is(err, net.ErrClosed) {
		return nil
	}
	return err
}

// Run accepts connections until ctx ends or the port is closed; then it closes
// the port and every listener, and waits for handshakes under way to end.
func (p *Port) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(ctx, func() { _ = p.Close() })
	defer func() {
		stop()
		cancel()
		_ = p.Close()
		p.work.Wait()
		p.backlog.close()
	}()
	p.work.Go(func() { p.serveBacklog(ctx) })
	for {
		c, err := p.tcp.Accept()
		switch {
		case err == nil:
			p.take(ctx, c)
		case errors.Is(err, net.ErrClosed):
			return nil
		default: // the error may be temporary, such as a lack of file descriptors
			p.opt.Log.Error("cannot accept a connection", "error", err)
			wait.For(ctx, 100*time.Millisecond)
		}
	}
}

// take starts the handshake of a new connection. If the port is busy, it queues or drops the connection.
func (p *Port) take(ctx context.Context, raw net.Conn) {
	from := limitKey(raw.RemoteAddr())
	switch {
	case p.opt.Workloads && !p.workloadRate.Allow(from):
		p.refuse(raw, "connections")
	case !p.isBusy() && p.handshakes.take(from):
		p.start(ctx, raw, p.handshakes)
	case p.reserve.take(from):
		p.start(ctx, raw, p.reserve.slots)
	case p.handshakes.isAtAddressLimit(from):
		// An address that already holds its whole share of the slots may not wait for another.
		p.refuse(raw, "handshakes")
	default:
		if queued := p.backlog.add(raw, from); !queued {
			p.shed(raw)
		}
	}
}

// start begins the handshake of a connection that has a slot. It drops the connection if too many are open.
func (p *Port) start(ctx context.Context, raw net.Conn, slots *limiter) {
	from := limitKey(raw.RemoteAddr())
	if !p.connections.take(from) {
		slots.release(from)
		p.refuse(raw, "connections")
		return
	}
	if tcp, ok := raw.(*net.TCPConn); ok {
		_ = tcp.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true}) // the handshake reports a broken connection
	}
	release := sync.OnceFunc(func() { p.connections.release(from) })
	p.work.Go(func() { p.serve(ctx, raw, slots, release) })
}

func (p *Port) refuse(raw io.Closer, reason string) {
	p.metrics.refused.WithLabelValues(reason).Inc()
	_ = raw.Close()
}

// serve performs the handshake, releases its slot, and delivers the connection to its protocol's listener. The connection
// calls release when it is closed.
func (p *Port) serve(ctx context.Context, raw net.Conn, slots *limiter, release func()) {
	c, err := p.handshake(ctx, raw, release)
	from := limitKey(raw.RemoteAddr())
	slots.release(from)
	if err != nil {
		p.logHandshakeFailure(raw.RemoteAddr(), err)
		release()
		p.refuse(raw, "handshake")
		return
	}
	if !p.opt.Workloads && c.protocol != Enroll && c.protocol != Lease {
		p.reserve.allow(from) // all other protocols require a certificate, so this is a replica or an operator
	}
	if !p.listeners[c.protocol].deliver(c) {
		p.metrics.refused.WithLabelValues("unserved").Inc()
		_ = c.Close()
	}
}

// logHandshakeFailure logs a failed handshake. It is a warning unless it is rate-limited or
// the client just disconnected, as port scanners and load balancers do.
func (p *Port) logHandshakeFailure(from net.Addr, err error) {
	level := slog.LevelWarn
	if errors.Is(err, io.EOF) || errors.Is(err, ErrBlocked) || errors.Is(err, syscall.ECONNRESET) || !p.warnings.Allow() {
		level = slog.LevelDebug
	} else if !p.opt.Workloads && p.trustLag.explains(err, time.Now()) {
		level = slog.LevelInfo
	}
	attributes := []any{"peer", from, "error", err}
	if p.opt.Workloads && lacksTLSSetup(err) {
		attributes = append(attributes, "hint", `if the client is gRPC for Java, it cannot use the default bootstrap; use "federator xds bootstrap --language java" and run the relay`)
	}
	p.opt.Log.Log(context.Background(), level, "a peer failed to authenticate", attributes...)
}

// lacksTLSSetup reports whether a client aborted the handshake with an alert, as it does
// without the trust bundle, or sent no certificate. crypto/tls has no error values for these.
func lacksTLSSetup(err error) bool {
	op, isOp := errors.AsType[*net.OpError](err)
	return isOp && op.Op == "remote error" || strings.Contains(err.Error(), "didn't provide a certificate")
}

func (p *Port) handshake(ctx context.Context, raw net.Conn, release func()) (*Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, p.opt.HandshakeTimeout)
	defer cancel()
	t := tls.Server(rawio.Conn(raw), p.tls)
	if err := t.HandshakeContext(ctx); err != nil {
		p.reportRejection(t, err)
		return nil, err
	}
	return p.admit(t, release)
}

// reportRejection calls [Options.Distrusted] if the client rejected our certificate, and [Options.Rejected] if we rejected the
// client's. A handshake that failed because of the network is not reported.
func (p *Port) reportRejection(t *tls.Conn, reason error) {
	from, _ := netip.ParseAddrPort(t.RemoteAddr().String()) // a TCP address always parses
	if p.opt.Distrusted != nil && isAlertAboutIssuer(reason) {
		p.opt.Distrusted(from.Addr())
	}
	chain := t.ConnectionState().PeerCertificates
	_, isNetwork := errors.AsType[net.Error](reason)
	if p.opt.Rejected == nil || len(chain) == 0 || isNetwork || errors.Is(reason, io.EOF) || errors.Is(reason, io.ErrUnexpectedEOF) {
		return
	}
	p.opt.Rejected(from.Addr(), chain[0], reason)
}

// isAlertAboutIssuer reports whether a client has sent the alert of BoringSSL, or that of Go, for an unknown root.
func isAlertAboutIssuer(err error) bool {
	op, isOp := errors.AsType[*net.OpError](err)
	alerts := []string{"tls: unknown certificate authority", "tls: bad certificate"}
	return isOp && op.Op == "remote error" && slices.Contains(alerts, op.Err.Error())
}

// admit wraps and counts the connection. Closing it afterwards releases all its limits.
func (p *Port) admit(t *tls.Conn, release func()) (*Conn, error) {
	protocol := t.ConnectionState().NegotiatedProtocol
	from := limitKey(t.RemoteAddr())
	if protocol == Enroll && !p.enrolling.take(from) {
		return nil, errors.New("too many enrolments from one address")
	}
	if protocol == Lease {
		if !p.machines.take(from) {
			return nil, errors.New("too many connections of machines")
		}
		release() // machines have their own limit, so that they cannot keep replicas and operators out
		release = func() { p.machines.release(from) }
	}
	p.metrics.open.WithLabelValues(protocol).Inc()
	done := func() {
		p.metrics.open.WithLabelValues(protocol).Dec()
		if protocol == Enroll {
			p.enrolling.release(from)
		}
		release()
	}
	c, err := newConn(t, p.opt.Guard, p.opt.Firewall, done)
	if err != nil {
		done()
	}
	return c, err
}

// serverConfig extends the rules of package identity. A client must name exactly one protocol,
// and enrolment is rate-limited before the server spends a signature on it.
func (p *Port) serverConfig() *tls.Config {
	if p.opt.Workloads {
		return p.opt.TLS.Server(p.opt.Protocols)
	}
	config := p.opt.TLS.Server(p.opt.Protocols, Enroll, Lease)
	pick := config.GetConfigForClient
	known := slices.Sorted(maps.Keys(p.listeners))
	config.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if len(hello.SupportedProtos) != 1 {
			return nil, fmt.Errorf("%w: expected exactly one of %v, found %.100q", identity.ErrALPN, known, hello.SupportedProtos)
		}
		if hello.SupportedProtos[0] == Enroll && !p.enrollRate.Allow(limitKey(hello.Conn.RemoteAddr())) {
			return nil, errors.New("too many enrolments from one address in a short time")
		}
		return pick(hello)
	}
	return config
}
