package primary

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/federator/federator/federation/feature"
)

// lead follows the databases until ctx ends. It must run on the region's leader only.
func (x *Service) lead(ctx context.Context) {
	seen := sightings{}
	record := func(ctx context.Context) error { return x.recordStandbys(ctx, seen) }
	var recording sync.WaitGroup // on its own, so that its probes never delay a succession
	defer recording.Wait()
	recording.Go(func() { feature.Task{Name: "record the standbys", Every: sightEvery, Do: record}.Repeat(ctx, x.Log) })

	watch := x.Catalog.Watch()
	defer watch.Close()
	failures := feature.ErrorLog{Log: x.Log, Message: "could not record the primary of a service; trying again", Every: time.Minute}
	feature.Loop(ctx, failures, func(ctx context.Context) (feature.Next, error) {
		watch.Take()
		next := feature.Next{Changed: watch.Changed()}
		var errs []error
		for _, s := range x.Catalog.SingleWriters() {
			next.Poll = time.Second // for a retry, and because the end of a restore does not change the catalog
			record, isDue := claim(s, x.Catalog.Conditions(), x.isCurrent(s.Name), x.Now())
			if !isDue {
				continue
			}
			version, err := write(ctx, x.own, s, record)
			if err == nil {
				x.Log.Info("this region has become the primary", "service", s.Name, "term", version.Generation)
			}
			errs = append(errs, err)
		}
		return next, errors.Join(errs...)
	})
}
