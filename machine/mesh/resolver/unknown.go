package resolver

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/miekg/dns"

	"github.com/federator/federator/internal/api/meshpb"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/internal/wait"
)

const (
	// maxUnknown limits the names of one report, and maxHeld the queries that may still turn out to be part of a search.
	maxUnknown, maxHeld = 16, 256
	// holdFor is how long the rest of a search may take.
	holdFor     = 3 * time.Second
	reportEvery = time.Second
)

// unknownNames counts the lookups of names in the zone that do not exist.
//
// A resolver with search domains asks for names that the program never meant: "db" may become db.shop.svc.ZONE before it is found
// as db.example.com. So a name that ends in a search domain counts only if it has the form of a service's, and if no name with the
// same beginning is found soon after it.
type unknownNames struct {
	// arrived is woken when there is something to report.
	arrived chan struct{}

	mu sync.Mutex
	// search has the search domains, with a dot at each end.
	search []string
	counts map[unknownName]uint32
	held   []heldName
}

// unknownName is a [meshpb.UnknownName] without its count.
type unknownName struct {
	name              string
	searched, existed bool
}

type heldName struct {
	name string
	// stem is what precedes the longest search domain, with a dot at its end.
	stem string
	at   time.Time
}

// SetSearchDomains replaces the domains that the program's resolver appends to names.
func (r *Resolver) SetSearchDomains(domains []string) {
	search := lists.Map(domains, func(domain string) string { return "." + dns.CanonicalName(domain) })
	slices.SortFunc(search, func(a, b string) int { return len(b) - len(a) })
	r.unknown.mu.Lock()
	defer r.unknown.mu.Unlock()
	r.unknown.search = search
}

// found notes that a full name in lower case exists.
func (u *unknownNames) found(name string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.held = slices.DeleteFunc(u.held, func(h heldName) bool { return strings.HasPrefix(name, h.stem) })
}

// missing notes a lookup of a name, which is given both in full and as its part in the zone.
func (u *unknownNames) missing(full, inZone string, existed bool, now time.Time) {
	u.mu.Lock()
	defer u.mu.Unlock()
	_, isService := serviceName(inZone)
	name := strings.TrimPrefix(inZone, ".")
	switch i := slices.IndexFunc(u.search, func(domain string) bool { return strings.HasSuffix(full, domain) }); {
	case i < 0 || existed:
		u.count(unknownName{name: name, existed: existed})
	case isService && len(u.held) < maxHeld:
		u.held = append(u.held, heldName{name, strings.TrimSuffix(full, u.search[i]) + ".", now})
	}
	wait.Wake(u.arrived)
}

func (u *unknownNames) count(name unknownName) {
	if _, known := u.counts[name]; !known && len(u.counts) >= maxUnknown {
		name = unknownName{}
	}
	u.counts[name]++
}

// take returns what is due, and whether more will be.
func (u *unknownNames) take(now time.Time) (names []*meshpb.UnknownName, more bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for len(u.held) > 0 && now.Sub(u.held[0].at) >= holdFor {
		u.count(unknownName{name: u.held[0].name, searched: true})
		u.held = u.held[1:]
	}
	for n, count := range u.counts {
		names = append(names, &meshpb.UnknownName{Name: n.name, Lookups: count, Searched: n.searched, Existed: n.existed})
	}
	clear(u.counts)
	return names, len(u.held) > 0
}

// ReportUnknown tells the replicas of the names that do not exist, until ctx ends. It repeats no report, which could count twice.
func (r *Resolver) ReportUnknown(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.unknown.arrived:
		}
		names, more := r.unknown.take(time.Now())
		if more {
			wait.Wake(r.unknown.arrived)
		}
		if len(names) > 0 {
			reporting, cancel := context.WithTimeout(ctx, askTimeout)
			_, _ = r.replica.ReportUnknown(reporting, &meshpb.ReportUnknownRequest{Names: names}) // the report is only a hint
			cancel()
		}
		wait.For(ctx, reportEvery)
	}
}
