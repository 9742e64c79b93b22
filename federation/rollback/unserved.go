package rollback

import (
	"context"
	"encoding/json"
	"maps"
	"os"
	"sync"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/consensus"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/host/files"
)

// Unserved remembers since which version a region's only replica has sent nothing to each other region.
//
// A digest reveals a rollback only while the process still has that of the other region's version. It has lost that if it has
// restarted again before the partition ended, or has made many changes. But a region that was never sent a version can have it only
// from a history that this replica has forgotten.
type Unserved struct {
	region *consensus.Region
	path   string

	mu    sync.Mutex
	since map[string]catalog.Version
	// served has the regions that this process has given a stream.
	served map[string]bool
}

// LoadUnserved reads what an earlier process has stored. Without a readable file, only digests reveal a rollback.
func LoadUnserved(region *consensus.Region, path string) *Unserved {
	u := &Unserved{region: region, path: path, since: map[string]catalog.Version{}, served: map[string]bool{}}
	var stored map[string]catalog.Version
	if content, err := os.ReadFile(path); err == nil && json.Unmarshal(content, &stored) == nil {
		maps.Copy(u.since, stored)
	}
	return u
}

// Begin notes the present version for the regions that have not asked yet. The leader calls it before it writes anything. It reports
// whether an earlier process has served no region either, and so may be the one that started from a copy.
func (u *Unserved) Begin(ctx context.Context, others []string) (wasCutOff bool) {
	if len(u.region.Replicas()) > 1 || len(others) == 0 || u.region.CatchUp(ctx) != nil || len(u.region.Replicas()) != 1 {
		return false
	}
	var version catalog.Version
	u.region.Read(func(s *state.State) { version = s.Version() })
	u.change(func() {
		wasCutOff = true
		for _, region := range others {
			isNew := u.since[region].Epoch != version.Epoch
			wasCutOff = wasCutOff && !isNew
			if isNew && !u.served[region] {
				u.since[region] = version
			}
		}
	})
	return wasCutOff
}

// NeverSent reports whether a region that asks for a stream holds a version that it cannot have from this replica. If not, it now
// counts as served.
func (u *Unserved) NeverSent(region string, held catalog.Version) (neverSent bool) {
	epoch := u.region.About().Epoch // the snapshot of a later one replaces any history
	u.change(func() {
		since, isKnown := u.since[region]
		neverSent = isKnown && since.Epoch == epoch && held.Epoch == epoch && held.Seq > since.Seq
		if !neverSent {
			delete(u.since, region)
			u.served[region] = true
		}
	})
	return neverSent
}

// Forget drops what another replica of the region may have made wrong. It must be called regularly.
func (u *Unserved) Forget() { u.change(func() {}) }

// change stores the result of an edit before it returns. A file that cannot be replaced is removed, which works on a full disk too,
// because an outdated entry would start a new epoch for nothing.
func (u *Unserved) change(edit func()) {
	u.mu.Lock()
	defer u.mu.Unlock()
	before := maps.Clone(u.since)
	if len(u.since) > 0 && len(u.region.Replicas()) > 1 { // the others serve streams too
		clear(u.since)
	}
	edit()
	if maps.Equal(before, u.since) {
		return
	}
	content, _ := json.Marshal(u.since) // it has only names and numbers
	if files.Replace(u.path, content, 0o600) != nil {
		_ = os.Remove(u.path)
	}
}
