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

// divergence tracks a mismatch between the sink's digest and the region's.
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

// compareDigests returns errDiverged if a heartbeat shows that the sink needs a repair now.
//
// A repair replaces the whole region, so it requires proof. Digests are compared only for the same version and format,
// because they differ legitimately otherwise. A relay's digest is ignored while the relay does not hear from the region: its
// own copy may be the wrong one, and the region cannot repair it. A mismatch that survives a repair waits for repairPause,
// but a repair whose snapshot never arrived is requested again at once.
func (l *link) compareDigests(s *session, beat *pb.Heartbeat) error {
	theirs := beat.GetDigest()
	if theirs.GetFormat() != digestFormat || VersionFromPB(beat.GetVersion()) != s.receiver.held || s.receiver.age > l.im.cfg.Stall {
		return nil
	}
	ours := l.digest(s.receiver.held)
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
	d.requested, d.due = now, true
	l.full = true
	return errDiverged
}

// claimedDigest returns the digest to send when a stream is opened, and whether a repair is due. The server takes a different digest
// as a sign that its own history has forked, so none is sent for a copy that is already known to be wrong.
func (l *link) claimedDigest(held catalog.Version) (digest *pb.Digest, repair bool) {
	l.mu.Lock()
	d := l.divergence
	l.mu.Unlock()
	if d.open {
		return nil, d.due
	}
	// Wait for the digest, because a region that was restored from a copy needs it to detect that it has published other
	// data before.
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
