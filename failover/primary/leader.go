package primary

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/wait"
)

// steadyFor is how long a region must be seen as a standby or as a rival before that is recorded. When another tool switches a database,
// the new primary may pass its check before the old one has failed its own, and that must not make a rival of it.
const steadyFor = 15 * time.Second

// sighting is a standing that the leader has seen without interruption.
type sighting struct {
	term     uint64
	standing standing
}

// leader is the state of one leadership.
type leader struct {
	*Service
	seen  map[catalog.ServiceName]sighting
	since map[catalog.ServiceName]time.Time
}

// lead follows the databases until ctx ends. It must run on the region's leader only.
func (x *Service) lead(ctx context.Context) {
	watch := x.Catalog.Watch()
	defer watch.Close()
	l := leader{Service: x, seen: map[catalog.ServiceName]sighting{}, since: map[catalog.ServiceName]time.Time{}}
	failures := feature.ErrorLog{Log: x.Log, Message: "could not record the primary of a service; trying again", Every: time.Minute}
	feature.Loop(ctx, failures, func(ctx context.Context) (feature.Next, error) {
		watch.Take()
		next := feature.Next{Changed: watch.Changed()}
		var errs []error
		for _, s := range x.Catalog.SingleWriters() {
			due, err := l.follow(ctx, s, x.Catalog.Conditions())
			next.At = wait.Earliest(next.At, due)
			if err != nil {
				errs = append(errs, err)
				next.Poll = time.Second
			}
		}
		return next, errors.Join(errs...)
	})
}

// follow writes what is due for one service, and returns when to look at it again without a change.
func (l *leader) follow(ctx context.Context, s *catalog.Service, c *catalog.Conditions) (again time.Time, err error) {
	isCurrent := feature.MayWrite(l.own.About()) && l.Catalog.Confirmation().Covers(s.Name)
	if record, isDue := claim(s, c, isCurrent, l.Now()); isDue {
		if _, err := write(ctx, l.own, s, record); err != nil {
			return again, err
		}
		l.Log.Info("this region has become the primary", "service", s.Name, "term", s.Primary.Term()+1)
		return again, nil
	}
	if !isCurrent {
		return time.Now().Add(time.Second), nil
	}
	now := sighting{s.Primary.Term(), standingOf(s, c)}
	if now != l.seen[s.Name] {
		l.seen[s.Name] = now
		l.since[s.Name] = time.Now()
	}
	if isRecorded := slices.Contains(s.Primary.Standbys, c.Region); now.standing == unknown || isRecorded == (now.standing == standby) {
		return again, nil
	}
	if due := l.since[s.Name].Add(steadyFor); time.Now().Before(due) {
		return due, nil
	}
	var record catalog.StandbyRecord // a rival is a standby of no term
	if now.standing == standby {
		record.Term = now.term
	}
	_, err = l.own.Write(ctx, catalog.StandbyKey(c.Region, s.Name), record)
	return again, err
}
