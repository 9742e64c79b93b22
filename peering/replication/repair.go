package replication

import (
	"errors"
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/peering/pb"
)

var errDiverged = errors.New("this replica has other records than the region at the same version")

// repairPause is the least time between two repairs of one region, so that a lasting mismatch does not send snapshots without end.
const repairPause = time.Minute

// divergence is what a link knows about wrong content in its sink.
type divergence struct {
	// found is when a digest last began to differ, and zero if none has.
	found time.Time
	// open is set until the digests agree again.
	open bool
	// requested is when a repair was last requested, and due is set until its snapshot has arrived.
	requested time.Time
	due       bool
}

// digest returns the digest of what the sink holds at a version, or nil.
func (l *link) digest(v catalog.Version) *pb.Digest {
	if tee, ok := l.im.cfg.Sink.(*Tee); ok && tee.Feed != nil {
		return tee.Feed.digest(l.region, v)
	}
	return nil
}

// compareDigests returns errDiverged if a heartbeat shows that the sink needs a repair now. A relay's digest counts only while that
// relay hears from the region, which would otherwise have repaired it.
func (l *link) compareDigests(s *session, beat *pb.Heartbeat) error {
	theirs := beat.GetDigest()
	if theirs.GetFormat() != digestFormat || VersionFromPB(beat.GetVersion()) != s.core.held || s.core.age > l.im.cfg.Stall {
		return nil
	}
	ours := l.digest(s.core.held)
	if ours == nil {
		return nil
	}
	now := l.im.cfg.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	d := &l.divergence
	if !differ(ours, theirs) {
		d.open, d.due = false, false
		return nil
	}
	if !d.open {
		d.open, d.found = true, now
		l.im.metrics.mismatches.WithLabelValues(l.region).Inc()
	}
	if !d.due && now.Sub(d.requested) < repairPause {
		return nil
	}
	d.requested, d.due, l.full = now, true, true
	return errDiverged
}

// claimedDigest returns the digest for a request. A copy that is known to be wrong says nothing about the region's history.
func (l *link) claimedDigest(held catalog.Version) (digest *pb.Digest, repair bool) {
	l.mu.Lock()
	d := l.divergence
	l.mu.Unlock()
	if d.open {
		return nil, d.due
	}
	// Only this request can show a region that was put back from a copy what it has published before, so it waits for the digest.
	if tee, ok := l.im.cfg.Sink.(*Tee); ok && tee.Feed != nil {
		digest = tee.Feed.awaitDigest(l.region, held)
	}
	return digest, false
}

func (l *link) repaired() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.divergence.due = false
}
