package takeback

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/datadir"
	"github.com/federator/federator/internal/api/regionpb"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/peering/membership"
	"github.com/federator/federator/peering/replication"
	"github.com/federator/federator/peering/rpc"
)

// Superseded watches the imports. When a region's new epoch replaces this replica's copy, it keeps the applied services of
// that copy until the region has merged them, because the region may have been restored while it could not reach this replica.
type Superseded struct {
	members *membership.Members
	path    string
	log     *slog.Logger
	changed chan struct{}

	mu   sync.Mutex
	kept []KeptCopy // the oldest first
}

// KeptCopy is the last copy of one epoch of a region.
type KeptCopy struct {
	Region string       `json:"region"`
	Since  time.Time    `json:"since"`
	Copy   *appliedCopy `json:"copy"`
	// Differ names the services that were different in the new epoch.
	Differ []string `json:"differ,omitempty"`
}

// NewSuperseded loads the copies that an earlier process has kept.
func NewSuperseded(members *membership.Members, dir datadir.Dir, log *slog.Logger) *Superseded {
	s := &Superseded{members: members, path: dir.SupersededServicesFile(), log: log, changed: make(chan struct{}, 1)}
	if !load(s.path, &s.kept, log) {
		s.kept = nil
	}
	return s
}

// Keep must be called before a snapshot replaces the copy of its region.
func (s *Superseded) Keep(next catalog.Snapshot) {
	if held := s.members.Catalog.Version(next.Region).Epoch; held != 0 && held < next.Version.Epoch && !s.members.Removed(next.Region, held) {
		old := copyIn(s.members.Catalog, next.Region)
		before, after := old.digests(), copyOf(next).digests()
		differ := maps.Clone(before)
		maps.Copy(differ, after)
		maps.DeleteFunc(differ, func(name, _ string) bool { return before[name] == after[name] })
		s.mu.Lock()
		// The same epoch is there already if the replica stopped before it had cached the new one.
		s.drop(func(k KeptCopy) bool {
			return k.Region == next.Region && k.Copy.Version.Epoch == held && k.Copy.Version.Seq <= old.Version.Seq
		})
		s.kept = append(s.kept, KeptCopy{next.Region, time.Now(), old, slices.Sorted(maps.Keys(differ))})
		s.mu.Unlock()
		wait.Wake(s.changed)
	}
}

// drop removes some copies. The caller holds the lock.
func (s *Superseded) drop(selected func(KeptCopy) bool) {
	if slices.ContainsFunc(s.kept, selected) {
		s.kept = slices.DeleteFunc(slices.Clone(s.kept), selected) // others may still read the old slice
		wait.Wake(s.changed)
	}
}

// current returns the copies that have not expired.
func (s *Superseded) current() []KeptCopy {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.drop(func(k KeptCopy) bool { return time.Since(k.Since) > askFor || s.members.WasRemoved(k.Region) })
	return s.kept
}

// Run stores the copies until ctx ends. The imports do not wait for that, because they must continue while the disk hangs.
func (s *Superseded) Run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-s.changed:
			if err := datadir.WriteJSON(s.path, s.current()); err != nil {
				s.log.Warn("could not store the applied services of a restored region; a restart would lose them", "error", err)
			}
		}
	}
}

// newest returns the newest copy of a region from before its new epoch, or nil if the region need not ask again.
func (s *Superseded) newest(region string, merged catalog.Version, epoch uint64) (newest *appliedCopy) {
	// The catalog is read first, because Keep runs before a copy is replaced.
	if held := s.members.Catalog.Version(region); held.Epoch != 0 && (epoch == 0 || held.Epoch < epoch) {
		if held.Compare(merged) <= 0 {
			return &appliedCopy{Version: held}
		}
		live, _ := s.members.Catalog.Snapshot(region)
		return copyOf(live)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	// A copy of an earlier epoch than the merged one stays to be reported. It may have been missed by an earlier restore.
	s.drop(func(k KeptCopy) bool {
		return k.Region == region && k.Copy.Version.Epoch == merged.Epoch && k.Copy.Version.Seq <= merged.Seq
	})
	for _, k := range s.kept {
		if k.Region == region && k.Copy.Version.Compare(merged) > 0 {
			newest, merged = k.Copy, k.Copy.Version
		}
	}
	return newest
}

// ListApplied implements [regionpb.CopiesServer].
func (s *server) ListApplied(request *regionpb.ListAppliedRequest, stream grpc.ServerStreamingServer[regionpb.Applied]) error {
	caller, _ := rpc.PeerID(stream.Context())
	if err := s.members.Allowed(caller.Region, caller.Name); err != nil {
		return status.Error(codes.PermissionDenied, err.Error())
	}
	merged := replication.VersionFromPB(request.GetMerged())
	copied := s.superseded.newest(caller.Region, merged, request.GetEpoch())
	if copied == nil {
		return nil
	}
	if err := stream.Send(&regionpb.Applied{Version: replication.VersionToPB(copied.Version)}); err != nil || copied.Version.Compare(merged) <= 0 {
		return err
	}
	send := func(r catalog.Record) error {
		return stream.Send(&regionpb.Applied{Record: replication.RecordToPB(&r)})
	}
	for _, name := range copied.Clusters {
		if err := send(catalog.Record{Cluster: &catalog.Cluster{Name: name}}); err != nil {
			return err
		}
	}
	for _, set := range copied.Sets {
		if err := send(catalog.Record{Set: set}); err != nil {
			return err
		}
	}
	return nil
}
