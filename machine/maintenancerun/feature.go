// Package maintenancerun deletes expired maintenance entries, and finds the problems of the others.
package maintenancerun

import (
	"context"
	"errors"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/maintenance"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/state"
)

// Feature returns what a replica runs for maintenance. now is a clock that was checked against those of other replicas.
func Feature(c *catalog.Catalog, raft feature.Raft, now func() time.Time) feature.Feature {
	collect := func(ctx context.Context) error { return deleteExpired(ctx, c, raft, now()) }
	return feature.Feature{
		Tasks:    []feature.Task{{Name: "delete expired maintenance", Every: 2 * time.Second, Do: collect}},
		Snapshot: func() feature.Snapshot { return Snapshot{Entries: c.Maintenance()} },
	}
}

// deleteExpired deletes the expired entries that this region wrote, which also records their end in the audit log.
func deleteExpired(ctx context.Context, c *catalog.Catalog, raft feature.Raft, now time.Time) error {
	for _, e := range c.Maintenance() {
		if !e.Expired(now) {
			continue
		}
		key := catalog.ObjectKey{Kind: maintenance.StoredAs, Name: e.Name}
		var stored *catalog.Object
		var about state.About
		raft.Read(func(s *state.State) { stored, about = s.Object(key), s.About() })
		if !feature.MayWrite(about) || e.Region != about.Region || stored == nil || stored.Version.HLC != e.Written.UnixNano() {
			continue
		}
		_, err := raft.Propose(ctx, raft.Meta(), &state.PutObject{ObjectKey: key, Deleted: true, Seen: &stored.Version})
		if err != nil && !errors.Is(err, state.ErrConflict) {
			return err
		}
	}
	return nil
}
