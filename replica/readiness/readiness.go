// Package readiness tracks the conditions that keep a replica from being ready, and serves /readyz, /healthz
// and /metrics. Readiness never depends on another region.
package readiness

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/federator/federator/dns"
	"github.com/federator/federator/federation/addresses"
	"github.com/federator/federator/federation/consensus"
	"github.com/federator/federator/internal/host/interfaces"
	"github.com/federator/federator/internal/wait"
)

// Readiness collects what a replica waits for. Set its fields before the replica runs.
type Readiness struct {
	Region *consensus.Region
	Where  *addresses.Tracker
	DNS    *dns.Server // nil without DNS
	Log    *slog.Logger
	// AwaitsCluster reports whether DNS waits for the Kubernetes API server. It is set together with DNS.
	AwaitsCluster func() bool
	// Superseded reports whether other replicas continue the region without this one.
	Superseded func() bool
	// Restarting is true while clients should leave the replica, before it exits. It may be nil.
	Restarting *atomic.Bool

	mu        sync.Mutex
	loaded    bool
	dnsFaults []string // why DNS cannot listen, for each address
	httpFault string   // why HTTP cannot listen, or ""
}

// SetLoaded records that the catalog has a state of the local region that clients may see.
func (r *Readiness) SetLoaded() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.loaded = true
}

// Loaded reports whether [Readiness.SetLoaded] was called.
func (r *Readiness) Loaded() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.loaded
}

// SetDNSRefusals records where DNS cannot listen, for example because the machine's resolver has the port.
// The replica goes on: health checks, Raft and gossip do not need DNS.
func (r *Readiness) SetDNSRefusals(refusals []dns.Refusal) {
	reasons := make([]string, len(refusals))
	for i, refusal := range refusals {
		reasons[i] = addresses.Obstacle("DNS", refusal.Address.String(), "choose another address with --dns (listen.dns)", refusal.Err, interfaces.HolderOf)
	}
	r.mu.Lock()
	changed := !slices.Equal(reasons, r.dnsFaults)
	r.dnsFaults = reasons
	r.mu.Unlock()
	if changed && len(reasons) > 0 {
		r.Log.Error("DNS cannot listen; retrying while everything else runs", "waitingFor", strings.Join(reasons, "; "))
	}
}

// dnsOpen reports whether every DNS socket is open. Clients ask as soon as the replica is
// ready, so it is not enough that the sockets are about to open.
func (r *Readiness) dnsOpen() bool {
	if r.DNS == nil {
		return true
	}
	select {
	case <-r.DNS.Ready():
		return true
	default:
		return false
	}
}

// WaitingFor lists what keeps the replica from being ready.
func (r *Readiness) WaitingFor() []string {
	removed, leftBehind, halted := r.Region.Standing() // leftBehind: the region's changes no longer reach this replica
	hung := r.Region.DiskHung()
	r.mu.Lock()
	defer r.mu.Unlock()
	var list []string
	if halted != nil {
		list = append(list, halted.Error())
	}
	if removed {
		list = append(list, "this replica was removed from its region; federator audit in that region shows who removed it; to bring it back, move its data directory away and join with a new token")
	}
	if r.Superseded() {
		list = append(list, "this replica runs from old data, while other replicas continue its region; federator check says what to do")
	}
	if r.Restarting != nil && r.Restarting.Load() {
		list = append(list, "its restart, because an operator is recovering its region")
	}
	if displaced := r.Where.Displaced(); displaced != "" { // the machine has lost the replica's address
		list = append(list, displaced)
	} else if leftBehind && hung != nil {
		list = append(list, "its disk, because its region continues without it: "+hung.Error())
	} else if leftBehind && !removed && halted == nil {
		list = append(list, "its region, which continues without it: no other replica connects to this one, or a snapshot is still arriving over a slow link; check that they can reach its peer address")
	}
	if !r.loaded {
		what := "the region's own state: the replica was just admitted or is catching up, or its region has no leader"
		if udpFault := r.Where.WithoutUDP(time.Now()); udpFault != "" {
			what += "; " + udpFault
		}
		list = append(list, what)
	}
	if len(r.dnsFaults) > 0 {
		list = append(list, r.dnsFaults...)
	} else if !r.dnsOpen() && r.AwaitsCluster() {
		list = append(list, "the Kubernetes API server to list the cluster's pods and clusterset IPs, before DNS opens")
	} else if !r.dnsOpen() {
		list = append(list, "the first catalog, before DNS opens")
	}
	if r.httpFault != "" {
		list = append(list, r.httpFault)
	}
	return list
}

// warnings lists the faults that do not keep the replica from being ready. A replica whose disk hangs stays ready until
// its region continues without it. Until then no replica has newer data, and lookups would fail if all were taken out of service.
func (r *Readiness) warnings() []string {
	if hung := r.Region.DiskHung(); hung != nil {
		return []string{hung.Error()}
	}
	return nil
}

// Report calls waiting with the conditions that keep the replica from being ready, at once and at every change.
func (r *Readiness) Report(ctx context.Context, waiting func([]string)) error {
	previous := []string{"not reported yet"} // differs from every real list, so that the first one is reported
	for {
		if now := r.WaitingFor(); !slices.Equal(now, previous) {
			waiting(now)
			previous = now
		}
		every := wait.Tick
		if len(previous) == 0 { // nobody waits for a replica that is ready
			every = time.Second
		}
		if !wait.Poll(ctx, every) {
			return nil
		}
	}
}
