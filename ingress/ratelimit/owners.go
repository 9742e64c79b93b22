package ratelimit

import (
	"bytes"
	"context"
	"crypto/sha256"
	"io"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/ratelimitpb"
	"github.com/federator/federator/internal/lists"
)

const (
	// membersFor is how long a list of the region's replicas is used.
	membersFor = time.Second
	// skipFailedFor is how long a replica is skipped after a failed call. One request then tries it again.
	skipFailedFor = time.Second
	// slowFor is how long all calls to a replica must time out before it is skipped. While it is skipped its limits
	// count from zero elsewhere, which is too much for one slow call.
	slowFor = time.Second
)

// Region has the other replicas of the region.
type Region struct {
	Siblings func() []catalog.Replica
	// Dial opens a dedicated connection, so that a flood of requests delays no other call between replicas.
	Dial func(context.Context, catalog.Replica) (grpc.ClientConnInterface, io.Closer, error)
}

// owners chooses and calls the replicas that own counters. It opens no connection before a limit is used.
type owners struct {
	self   string
	region Region

	mu       sync.Mutex
	siblings []*sibling
	listed   time.Time
}

// sibling is another replica. The mutex of [owners] guards its fields.
type sibling struct {
	replica catalog.Replica
	client  ratelimitpb.CountersClient
	closer  io.Closer
	// failingSince and skipUntil are zero while its calls succeed.
	failingSince, skipUntil time.Time
}

// before returns the replicas that rank above this one for a policy, the highest first. With rendezvous hashing, a
// replica that joins or leaves moves only its own policies.
func (o *owners) before(now time.Time, policy string) (ranked []*sibling) {
	score := func(replica string) []byte {
		sum := sha256.Sum256([]byte(replica + " " + policy))
		return sum[:]
	}
	own := score(o.self)
	ranked = lists.Filter(o.list(now), func(s *sibling) bool { return bytes.Compare(score(s.replica.Name), own) > 0 })
	slices.SortFunc(ranked, func(a, b *sibling) int { return bytes.Compare(score(b.replica.Name), score(a.replica.Name)) })
	return ranked
}

func (o *owners) list(now time.Time) []*sibling {
	o.mu.Lock()
	defer o.mu.Unlock()
	if now.Sub(o.listed) < membersFor {
		return o.siblings
	}
	var current []*sibling
	for _, r := range o.region.Siblings() {
		i := slices.IndexFunc(o.siblings, func(s *sibling) bool { return s.replica.Name == r.Name && s.replica.PeerAddress == r.PeerAddress })
		if i >= 0 {
			current = append(current, o.siblings[i])
		} else {
			current = append(current, &sibling{replica: r})
		}
	}
	for _, s := range o.siblings {
		if !slices.Contains(current, s) {
			s.disconnect()
		}
	}
	o.siblings, o.listed = current, now
	return current
}

// connect returns the client of a replica, or nil if that is skipped now.
func (o *owners) connect(ctx context.Context, now time.Time, s *sibling) ratelimitpb.CountersClient {
	o.mu.Lock()
	defer o.mu.Unlock()
	if now.Before(s.skipUntil) || !slices.Contains(o.siblings, s) {
		return nil
	}
	if !s.skipUntil.IsZero() {
		s.skipUntil = now.Add(skipFailedFor)
	}
	if s.client == nil {
		conn, closer, err := o.region.Dial(ctx, s.replica)
		if err != nil {
			s.skipUntil = now.Add(skipFailedFor)
			return nil
		}
		s.client = ratelimitpb.NewCountersClient(conn)
		s.closer = closer
	}
	return s.client
}

// noteResult records how a call ended.
func (o *owners) noteResult(now time.Time, s *sibling, err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if err == nil {
		s.failingSince, s.skipUntil = time.Time{}, time.Time{}
		return
	}
	if s.failingSince.IsZero() {
		s.failingSince = now
	}
	if status.Code(err) != codes.DeadlineExceeded || now.Sub(s.failingSince) >= slowFor {
		s.skipUntil = now.Add(skipFailedFor)
	}
	if status.Code(err) == codes.Unavailable {
		s.disconnect() // the next call then does not wait for gRPC's backoff
	}
}

func (s *sibling) disconnect() {
	if s.closer != nil {
		_ = s.closer.Close()
	}
	s.client, s.closer = nil, nil
}

// close ends all connections, and lets no new one start.
func (o *owners) close() {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, s := range o.siblings {
		s.disconnect()
	}
	o.siblings = nil
	o.region.Siblings = func() []catalog.Replica { return nil }
}
