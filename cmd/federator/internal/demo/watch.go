package demo

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/miekg/dns"
)

const lookupTimeout = time.Second

// lookupA looks up the IPv4 addresses of a name at one server, once.
func lookupA(ctx context.Context, server, name string) ([]string, error) {
	query := new(dns.Msg)
	query.SetQuestion(name, dns.TypeA)
	client := &dns.Client{Timeout: lookupTimeout}
	response, _, err := client.ExchangeContext(ctx, query, server)
	if err != nil {
		return nil, err
	}
	if response.Rcode != dns.RcodeSuccess {
		return nil, badAnswer(fmt.Sprintf("%s answers %s for %s", server, dns.RcodeToString[response.Rcode], name))
	}
	var addresses []string
	for _, rr := range response.Answer {
		if a, ok := rr.(*dns.A); ok {
			addresses = append(addresses, a.A.String())
		}
	}
	slices.Sort(addresses)
	return addresses, nil
}

// lookup is one DNS query and its result.
type lookup struct {
	asked     time.Time
	answered  time.Time
	replica   *Replica
	name      string
	addresses []string
	err       error
}

// has reports whether the answer holds an address of the given network.
func (l *lookup) has(network *net.IPNet) bool {
	return slices.ContainsFunc(l.addresses, func(a string) bool { return network.Contains(net.ParseIP(a)) })
}

// networkOf is the network of the endpoints of the region with that number.
func networkOf(number int) *net.IPNet {
	return &net.IPNet{IP: net.IPv4(127, 10, byte(number), 0).To4(), Mask: net.CIDRMask(24, 32)}
}

// Watch continuously queries every running replica for the same names, and records every answer for a [Story].
type Watch struct {
	lab   *Lab
	names []string
	pause time.Duration // the interval between queries for one name at one replica

	mu      sync.Mutex
	lookups []lookup
}

func newWatch(l *Lab, pause time.Duration, names ...string) *Watch {
	return &Watch{lab: l, pause: pause, names: names}
}

func (w *Watch) run(ctx context.Context) {
	var group sync.WaitGroup
	for _, r := range w.lab.Replicas {
		for _, name := range w.names {
			group.Go(func() { w.follow(ctx, r, name) })
		}
	}
	group.Wait()
}

func (w *Watch) follow(ctx context.Context, r *Replica, name string) {
	tick := time.NewTicker(w.pause)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if !w.lab.serves(r.Name) {
			continue
		}
		asked := time.Now()
		addresses, err := lookupA(ctx, r.DNS, name)
		if ctx.Err() != nil || !w.lab.serves(r.Name) {
			continue // the replica was stopped during the query
		}
		if err == nil && len(addresses) == 0 {
			err = badAnswer(r.Name + " answers " + name + " without an address")
		}
		w.mu.Lock()
		w.lookups = append(w.lookups, lookup{asked, time.Now(), r, name, addresses, err})
		w.mu.Unlock()
	}
}

// since returns the lookups asked at or after t for which match is true, newest first.
func (w *Watch) since(t time.Time, match func(*lookup) bool) []lookup {
	w.mu.Lock()
	defer w.mu.Unlock()
	var found []lookup
	for i := len(w.lookups) - 1; i >= 0; i-- {
		l := &w.lookups[i]
		if l.answered.Before(t) {
			break // the lookups are ordered by the time of their answers
		}
		if !l.asked.Before(t) && match(l) {
			found = append(found, *l)
		}
	}
	return found
}

func (w *Watch) failed(t time.Time) []lookup {
	return w.since(t, func(l *lookup) bool { return l.err != nil })
}
