package drillrun

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/peering/port"
	"github.com/federator/federator/source/probe"
)

// Isolation carries out the drills that isolate this replica's region.
type Isolation struct {
	Region   string
	Catalog  *catalog.Catalog
	Firewall *port.Firewall
	Log      *slog.Logger
	Metrics  *Metrics
}

// Follow cuts this replica off from other regions during an isolate drill, and updates the metrics of running
// drills.
func (r *Isolation) Follow(ctx context.Context) error {
	watch := r.Catalog.Watch()
	defer watch.Close()
	now := r.Catalog.Conditions().CutOff // openCatalog has seen to it
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-watch.Changed():
		}
		if ch := watch.Take(); !ch.All && !ch.Conditions {
			continue
		}
		now = r.CutOff(now)
		running := 0
		for _, v := range r.Catalog.Drills() {
			if v.State == catalog.DrillRunning {
				running++
			}
		}
		r.Metrics.running.Set(float64(running))
	}
}

// CutOff returns the drill that isolates this region now. If that has changed, it blocks or
// unblocks the connections to other regions.
func (r *Isolation) CutOff(was string) string {
	drill := r.Catalog.Conditions().CutOff
	switch {
	case drill == was:
	case drill == "":
		r.Firewall.Block(nil)
		r.Metrics.cutOff.Set(0)
		r.Log.Info("a drill no longer cuts this region off", "drill", was)
	default:
		closed := r.Firewall.Block(r.isForeign)
		r.Metrics.cutOff.Set(1)
		r.Log.Warn("a drill cuts this region off from the others", "drill", drill, "closed", closed)
	}
	return drill
}

// isForeign reports whether the identity is that of a replica of another region.
func (r *Isolation) isForeign(id identity.ID) bool {
	return id.Kind == identity.Replica && id.Region != r.Region
}

// UnlessCutOff fails probes of other regions' endpoints while a drill isolates this region, as a real
// partition would.
func (r *Isolation) UnlessCutOff(once func(context.Context, probe.Target) error) func(context.Context, probe.Target) error {
	return func(ctx context.Context, t probe.Target) error {
		if drill := r.Catalog.Conditions().CutOff; drill != "" {
			return fmt.Errorf("drill %s cuts this region off", drill)
		}
		return once(ctx, t)
	}
}
