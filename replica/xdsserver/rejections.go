package xdsserver

import (
	"cmp"
	"crypto/x509"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
)

const (
	// rejectionValid is longer than the two minutes for which gRPC may wait before it tries again.
	rejectionValid    = 3 * time.Minute
	minRejectionValid = 15 * time.Second
	maxRejections     = 256
)

// attempts are the failed attempts of one client to connect.
type attempts struct {
	count        int
	last         time.Time
	longestPause time.Duration
}

func (a attempts) plus(now time.Time) attempts {
	if a.count > 0 {
		a.longestPause = max(a.longestPause, now.Sub(a.last))
	}
	return attempts{a.count + 1, now, a.longestPause}
}

func (a attempts) isForgotten(now time.Time) bool { return now.Sub(a.last) > rejectionValid }

// ongoing reports whether the client is probably still trying. A repaired client may connect to another replica unnoticed, so it
// counts as gone after four times its longest pause between attempts.
func (a attempts) ongoing(now time.Time) bool {
	return !a.isForgotten(now) && (a.count == 1 || now.Sub(a.last) <= max(4*a.longestPause, minRejectionValid))
}

type rejection struct {
	attempts
	reason string
}

// rejections remembers the workloads that the replica has turned away. Such a workload keeps
// its last configuration, and has no stream by which anything else could notice it.
type rejections struct {
	mu     sync.Mutex
	latest map[workloadAt]rejection
}

type workloadAt struct{ identity, address string }

// noteHandshake records a failed handshake. The client has not proved the identity in its certificate.
func (r *rejections) noteHandshake(from netip.Addr, leaf *x509.Certificate, reason error, now time.Time) {
	if len(leaf.URIs) != 1 {
		return
	}
	id, err := identity.ParseID(leaf.URIs[0])
	if err != nil || id.Namespace == "" {
		return
	}
	r.note(workloadAt{id.String(), from.Unmap().String()}, fmt.Sprintf("%.400s", reason), now)
}

func (r *rejections) note(key workloadAt, reason string, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.latest == nil {
		r.latest = map[workloadAt]rejection{}
	}
	r.expire(now)
	if earlier, known := r.latest[key]; known || len(r.latest) < maxRejections {
		r.latest[key] = rejection{earlier.plus(now), reason}
	}
}

func (r *rejections) expire(now time.Time) {
	maps.DeleteFunc(r.latest, func(_ workloadAt, entry rejection) bool { return entry.isForgotten(now) })
}

// current returns the recent rejections, without those of the workloads that have connected since.
func (r *rejections) current(clients []*pb.XDSClient, now time.Time) []*pb.XDSRejection {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.expire(now)
	for _, c := range clients {
		from, _ := netip.ParseAddrPort(c.GetAddress()) // this replica wrote it
		key := workloadAt{c.GetIdentity(), from.Addr().Unmap().String()}
		if c.GetSince().AsTime().After(r.latest[key].last) {
			delete(r.latest, key)
		}
	}
	var out []*pb.XDSRejection
	for key, entry := range r.latest {
		if entry.ongoing(now) {
			out = append(out, &pb.XDSRejection{Identity: key.identity, Address: key.address,
				Reason: entry.reason, Time: timestamppb.New(entry.last)})
		}
	}
	return slices.SortedFunc(slices.Values(out), func(a, b *pb.XDSRejection) int {
		return cmp.Or(cmp.Compare(a.GetIdentity(), b.GetIdentity()), cmp.Compare(a.GetAddress(), b.GetAddress()))
	})
}
