package replication

import (
	"errors"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/pb"
)

var errDiverged = errors.New("this replica has other records than the region at the same version")

// repairPause is the minimum time between two repairs of one region. A repair replaces the local copy with a full snapshot.
const repairPause = time.Minute

// divergence tracks whether the digest of the local copy of a region differs from the digest in the region's heartbeats.
type divergence struct {
	// found is when a digest last began to differ, and zero if none has.
	found time.Time
	// open is set until the digests agree again.
	open bool
	// requested is when a repair was last requested, and repairPending is set until its snapshot has arrived.
	requested     time.Time
	repairPending bool
}

// digest returns the digest (a hash of all records) of the local copy at a version, or nil. Only a [Tee] with a feed has digests.
func (l *link) digest(v catalog.Version) *pb.Digest {
	if feed := l.im.cfg.Sink.Feed; feed != nil {
		return feed.digest(l.region, v)
	}
	return nil
}

// compareDigests returns errDiverged if a heartbeat shows that the local copy needs a repair now. The error ends the stream.
//
// A repair replaces the whole region, so it requires proof. Digests are compared only for the same version and format,
// because they differ legitimately otherwise. A relay's digest is ignored while the relay does not hear from the region: its
// own copy may be the wrong one, and the region cannot repair it. A mismatch that survives a repair waits for repairPause,
// but a repair whose snapshot never arrived is requested again at once.
func (l *link) compareDigests(s *session, beat *pb.Heartbeat) error {
	remote := beat.GetDigest()
	staleRelay := s.receiver.age > l.im.cfg.Stall // a relay is a sibling that passes on its copy; age is 0 for other upstreams
	if remote.GetFormat() != digestFormat || VersionFromPB(beat.GetVersion()) != s.receiver.held || staleRelay {
		return nil
	}
	local := l.digest(s.receiver.held)
	if local == nil {
		return nil
	}
	now := l.im.cfg.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	d := &l.divergence
	if !differ(local, remote) {
		d.open, d.repairPending = false, false
		return nil
	}
	if !d.open {
		d.open, d.found = true, now
		l.im.metrics.mismatches.WithLabelValues(l.region).Inc()
	}
	if !d.repairPending && now.Sub(d.requested) < repairPause {
		return nil
	}
	d.requested, d.repairPending = now, true
	l.full = true // the next stream requests a snapshot
	return errDiverged
}

// claimedDigest returns the digest to send when a stream is opened, and whether a repair is due. The server takes a different digest
// as a sign that its own history has forked, so none is sent for a copy that is already known to be wrong.
func (l *link) claimedDigest(held catalog.Version) (digest *pb.Digest, repair bool) {
	l.mu.Lock()
	d := l.divergence
	l.mu.Unlock()
	if d.open {
		return nil, d.repairPending
	}
	// Wait for the digest: a region that was restored from a copy needs it to notice that it has reused a version.
	if feed := l.im.cfg.Sink.Feed; feed != nil {
		digest = feed.awaitDigest(l.region, held)
	}
	return digest, false
}

func (l *link) repaired() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.divergence.repairPending = false
}
