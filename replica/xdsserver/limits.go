package xdsserver

import (
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
)

// These limits protect a replica from a faulty client.
const (
	maxRequestBytes = 8 << 20
	maxNames        = 50_000 // in one request
	maxReason       = 500    // bytes that are kept of a refusal

	// Beyond these a stream's requests wait. Replies to responses are free, and a long
	// request counts once more for every namesPerRequest.
	requestRate, requestBurst = 50, 500
	namesPerRequest           = 500

	streamRate, streamBurst = 100, 1000 // new streams of one address
	maxStreams              = 256       // of one connection

	// sendTimeout is how long a client may keep a response from being written.
	sendTimeout = 30 * time.Second
	// maxConnectionAge makes clients show their certificate again, and spreads them over
	// replicas that came back. gRPC adds a tenth of jitter.
	maxConnectionAge = 30 * time.Minute

	// maxDestinations limits the addresses of one sidecar. Its requests for further ones get no answer.
	maxDestinations = 10_000
	// maxPreloaded limits the addresses that a sidecar gets before its program dials them.
	maxPreloaded = 16

	// The quota counts watched resources, by about what they take of memory.
	identityQuota, totalQuota = 500_000, 2_000_000
	streamWeight              = 50
)

func weight(k translate.Kind) int {
	if k == translate.LDS || k == translate.RDS {
		return 5
	}
	return 1
}

func (r *request) withinBounds() error {
	if n := max(len(r.names), len(r.dropped), len(r.versions)); n > maxNames {
		return status.Errorf(codes.ResourceExhausted, "expected at most %d names in a request, found %d; give Envoy fewer services with \"federator xds bootstrap --envoy --service NAMESPACE/NAME\"", maxNames, n)
	}
	for _, names := range [][]string{r.names, r.dropped, slices.Collect(maps.Keys(r.versions)), slices.Collect(maps.Values(r.versions))} {
		for _, name := range names {
			if len(name) > ir.MaxName {
				return status.Errorf(codes.InvalidArgument, "name %.40q: expected at most %d bytes, found %d", name, ir.MaxName, len(name))
			}
		}
	}
	return nil
}

// quota keeps one identity from using up the replica for all others.
type quota struct {
	mu    sync.Mutex
	total int
	by    map[string]int
}

// inUse reports whether an identity has a stream.
func (q *quota) inUse(identity string) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.by[identity] > 0
}

func (q *quota) take(identity string, n int) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	const advice = "give Envoys fewer services with \"federator xds bootstrap --envoy --service NAMESPACE/NAME\", or add replicas"
	switch {
	case q.by[identity]+n > identityQuota:
		return status.Errorf(codes.ResourceExhausted, "the clients of %s may watch %d resources at one replica, and ask for %d; %s", identity, identityQuota, q.by[identity]+n, advice)
	case q.total+n > totalQuota:
		return status.Errorf(codes.ResourceExhausted, "all clients together may watch %d resources at one replica, and ask for %d; %s", totalQuota, q.total+n, advice)
	}
	q.total += n
	ir.Put(q.by, identity, q.by[identity]+n)
	return nil
}
