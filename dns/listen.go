package dns

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	maxReaders  = 16      // UDP sockets for one address
	bindRetries = 16      // attempts to find a port that is free for both TCP and UDP
	readBuffer  = 1 << 20 // large enough to queue a burst of queries
	// reopenEvery is the pause between two attempts to open an address.
	reopenEvery = 2 * time.Second
	// maxSeparateAddresses limits how many addresses of the machine are opened one by one.
	maxSeparateAddresses = 64
)

// Refusal is an address of Config.Listen that the server cannot open, and why.
type Refusal struct {
	Address netip.AddrPort
	Err     error
}

// listenAddress is one address of Config.Listen, with its open listeners.
type listenAddress struct {
	at   netip.AddrPort
	open []*listener
	// perAddress is true if the wildcard address is in use, so that the server listens on each address
	// of the machine separately.
	perAddress  bool
	lastWarning string // the addresses in the last warning, so that it is not repeated
}

// listener is an address at which the server listens: one TCP listener, and a few UDP sockets that share the port.
type listener struct {
	at   netip.AddrPort
	tcp  net.Listener
	udp  []*udpSocket
	stop func() bool // cancels the closing of the listener at shutdown
}

func (ln *listener) close() {
	ln.tcp.Close()
	for _, u := range ln.udp {
		u.conn.Close()
	}
}

// listen opens the addresses of Config.Listen, and retries those that fail until ctx ends. Meanwhile, goroutines in g serve
// the addresses that are open.
func (s *Server) listen(ctx context.Context, g *errgroup.Group) error {
	addresses := make([]*listenAddress, len(s.cfg.Listen))
	for i, a := range s.cfg.Listen {
		addresses[i] = &listenAddress{at: netip.MustParseAddrPort(a)}
	}
	retry := time.NewTicker(reopenEvery)
	defer retry.Stop()
	for refused := false; ; {
		var refusals []Refusal
		for _, address := range addresses {
			refusal := s.reopen(ctx, g, address)
			switch {
			case refusal == nil:
			case ctx.Err() != nil:
				return nil
			case s.cfg.Refused == nil:
				return fmt.Errorf("opening DNS at %s: %w (is another server there? choose another address with the DNS listen setting)",
					refusal.Address, refusal.Err)
			default:
				refusals = append(refusals, *refusal)
			}
		}
		s.recordAddresses(addresses)
		if len(refusals) > 0 || refused { // also report that the last refusal has ended
			s.cfg.Refused(refusals)
		}
		refused = len(refusals) > 0
		if !refused {
			s.opened.Do(func() {
				close(s.ready)
				s.log.Info("serving DNS", "zone", s.cfg.Zone, "addresses", fmt.Sprint(s.Addr()), "services", s.index.count.Load())
			})
			if !slices.ContainsFunc(addresses, func(address *listenAddress) bool { return address.perAddress }) {
				return nil // all addresses are open, and none depends on the machine's interfaces
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-retry.C:
		}
	}
}

// recordAddresses records the open addresses, in the order of Config.Listen.
func (s *Server) recordAddresses(addresses []*listenAddress) {
	var open []netip.AddrPort
	for _, address := range addresses {
		for _, ln := range address.open {
			open = append(open, ln.at)
		}
	}
	s.addrs.Store(&open)
}

// reopen opens the listeners of an address that are not open yet.
func (s *Server) reopen(ctx context.Context, g *errgroup.Group, address *listenAddress) *Refusal {
	if address.perAddress && len(address.open) > 0 {
		return s.openPerAddress(ctx, g, address)
	}
	if len(address.open) > 0 {
		return nil
	}
	ln, err := openAt(ctx, address.at, maxReaders)
	if err == nil {
		address.perAddress = false
		address.open = []*listener{ln}
		s.serve(ctx, g, ln)
		return nil
	}
	wildcardInUse := address.at.Addr().Unmap().IsUnspecified() && errors.Is(err, syscall.EADDRINUSE)
	if !wildcardInUse || s.cfg.Machine == nil {
		return &Refusal{address.at, err}
	}
	address.perAddress = true
	return s.openPerAddress(ctx, g, address)
}

// openPerAddress listens on each address of the machine separately, and closes the listeners of
// addresses that are gone. Another server, such as a local resolver, may keep any address except
// the primary one.
func (s *Server) openPerAddress(ctx context.Context, g *errgroup.Group, address *listenAddress) (refusal *Refusal) {
	machineIPs := s.machineAddresses(address.at.Addr().Unmap())
	if len(machineIPs) == 0 {
		return &Refusal{address.at, errors.New("another server uses the port, and this machine has no other address to listen on")}
	}
	address.open = slices.DeleteFunc(address.open, func(ln *listener) bool {
		if slices.Contains(machineIPs, ln.at.Addr()) {
			return false
		}
		ln.stop()
		ln.close()
		return true
	})
	var taken []string
	for i, a := range machineIPs {
		if slices.ContainsFunc(address.open, func(ln *listener) bool { return ln.at.Addr() == a }) {
			continue
		}
		isPrimary := i == 0
		readers := 1
		if isPrimary {
			readers = maxReaders
		}
		at := netip.AddrPortFrom(a, address.at.Port())
		ln, err := openAt(ctx, at, readers)
		if err != nil {
			taken = append(taken, a.String())
			if isPrimary {
				refusal = &Refusal{at, err}
			}
			continue
		}
		address.open = append(address.open, ln)
		s.serve(ctx, g, ln)
	}
	open := make([]string, len(address.open))
	for i, ln := range address.open {
		open[i] = ln.at.String()
	}
	if summary := fmt.Sprint(open, taken); summary != address.lastWarning && len(open) > 0 {
		address.lastWarning = summary
		s.log.Warn("another server uses the DNS port on an address of this machine; listening on each of the other addresses instead",
			"addresses", strings.Join(open, ", "), "taken", strings.Join(taken, ", "))
	}
	return refusal
}

// machineAddresses returns the addresses of the machine that a wildcard address covers.
func (s *Server) machineAddresses(wildcard netip.Addr) (out []netip.Addr) {
	for _, a := range s.cfg.Machine() {
		a = a.Unmap()
		if (a.Is4() || wildcard.Is6()) && !a.IsLinkLocalUnicast() && !slices.Contains(out, a) && len(out) < maxSeparateAddresses {
			out = append(out, a)
		}
	}
	return out
}

// serve answers the queries of a listener until it is closed.
func (s *Server) serve(ctx context.Context, g *errgroup.Group, ln *listener) {
	ln.stop = context.AfterFunc(ctx, ln.close)
	for _, u := range ln.udp {
		counters := s.sharedStats
		if len(ln.udp) > 1 { // concurrent readers would contend for shared counters
			counters = s.newStats()
		}
		worker := s.newWorker(counters)
		g.Go(func() error { return unlessClosed(u.serve(ctx, worker)) })
	}
	g.Go(func() error { return unlessClosed(s.serveTCP(ctx, ln.tcp)) })
}

// unlessClosed ignores the error of a closed socket, because only the server closes its sockets.
func unlessClosed(err error) error {
	if errors.Is(err, net.ErrClosed) {
		return nil
	}
	return err
}

// openAt opens one address. Port 0 means any port that is free for both protocols. An IPv4-mapped address (RFC 4291 2.5.5.2)
// is unmapped, so that the name server's own address is served as an A record.
func openAt(ctx context.Context, a netip.AddrPort, readers int) (ln *listener, err error) {
	a = netip.AddrPortFrom(a.Addr().Unmap(), a.Port())
	for range bindRetries {
		if ln, err = openListener(ctx, a, readers); err == nil || a.Port() != 0 {
			return ln, err
		}
	}
	return nil, err
}

func openListener(ctx context.Context, a netip.AddrPort, readers int) (*listener, error) {
	var lc net.ListenConfig
	l, err := lc.Listen(ctx, network("tcp", a), hostPort(a))
	if err != nil {
		return nil, err
	}
	bound := netip.AddrPortFrom(a.Addr(), l.Addr().(*net.TCPAddr).AddrPort().Port())
	// One reader for every two cores: fewer readers get larger batches and wake fewer threads, and
	// a flood of queries leaves cores for Raft and the health checks.
	udp, err := openUDP(ctx, bound, min(readers, (runtime.GOMAXPROCS(0)+1)/2))
	if err != nil {
		l.Close()
		return nil, err
	}
	return &listener{at: bound, tcp: l, udp: udp}, nil
}

// hostPort formats an address for package net. It leaves out the host [::], which a kernel without IPv6 would refuse.
func hostPort(a netip.AddrPort) string {
	if a.Addr() == netip.IPv6Unspecified() {
		return fmt.Sprintf(":%d", a.Port())
	}
	return a.String()
}

// network returns the network name for package net. It restricts IPv4 addresses to IPv4, because 0.0.0.0 would otherwise
// listen on both families.
func network(protocol string, a netip.AddrPort) string {
	if a.Addr().Is4() {
		return protocol + "4"
	}
	return protocol
}
