package issuer

import (
	"encoding/json"
	"errors"
	"log/slog"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/federator/federator/federation/ca/rotation"
	"github.com/federator/federator/federation/datadir"
	"github.com/federator/federator/identity"
)

// Ledger records which CA keys the issued certificates depend on, and until when, so that a rotation removes no key that is in
// use. It is a file, not Raft state, because certificates are issued without a leader. Replicas merge their ledgers through the
// leader, so the data survives the loss of a replica.
type Ledger struct {
	file string
	now  func() time.Time
	log  *slog.Logger

	mu       sync.Mutex
	holders  rotation.Holders
	complete bool // false if entries may be missing; only a complete ledger is saved
	unsaved  bool // the last write of the file failed
}

// OpenLedger reads a ledger. One whose file is missing or damaged is incomplete.
func OpenLedger(file string, now func() time.Time, log *slog.Logger) *Ledger {
	l := &Ledger{file: file, now: now, log: log}
	b, err := os.ReadFile(file)
	l.complete = err == nil && json.Unmarshal(b, &l.holders) == nil
	return l
}

// Note records one certificate and the trust list that was sent with it. It pads the remaining lifetime by a sixteenth, so that
// the entry also covers the next certificates, which then need no disk write.
func (l *Ledger) Note(h rotation.Holder, trust *identity.Verifier) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if h.Kind.KeepsList() { // such a client keeps using the trust list that it gets now
		h.Sequence = trust.List().Sequence
	}
	if !l.holders.Cover(h) {
		h.Until = h.Until.Add(h.Until.Sub(l.now()) / 16)
		l.add(h)
	}
}

// Merge adds the entries of other replicas.
func (l *Ledger) Merge(others ...rotation.Holder) {
	l.mu.Lock()
	defer l.mu.Unlock()
	isNew := func(h rotation.Holder) bool { return l.now().Before(h.Until) && !l.holders.Cover(h) }
	if l.unsaved || slices.ContainsFunc(others, isNew) {
		l.add(others...)
	}
}

// Doubt marks the ledger as incomplete, also for the next start.
func (l *Ledger) Doubt() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.complete = false
	_ = os.Remove(l.file) // there may be none
}

// Assume completes the ledger with a worst-case estimate of the missing entries.
func (l *Ledger) Assume(worst ...rotation.Holder) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.complete = true
	l.add(worst...)
}

// Holders returns the holders of unexpired certificates, and whether the list is complete.
func (l *Ledger) Holders() (_ rotation.Holders, complete bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.holders.With(l.now()), l.complete // With drops the expired holders
}

// add merges holders into the ledger and saves it. If the write fails, it removes the outdated file, which would otherwise pass
// for complete at the next start.
func (l *Ledger) add(more ...rotation.Holder) {
	l.holders = l.holders.With(l.now(), more...)
	if !l.complete {
		return
	}
	err := datadir.WriteJSON(l.file, l.holders)
	if err != nil && !l.unsaved {
		removeErr := os.Remove(l.file)
		l.log.Warn("could not record which certificates are in use; after a restart, rotations will wait for the longest possible lifetime",
			"error", errors.Join(err, removeErr))
	}
	l.unsaved = err != nil
}
