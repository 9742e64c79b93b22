package objects

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/reachability"
	"github.com/federator/federator/federation/state"
)

// DistancesEvery is how often the leader checks whether to publish its latencies.
const DistancesEvery = time.Second

// PublishDistances returns the leader's task that publishes this region's round-trip times (distances) to the other regions.
func (d *Reconciler) PublishDistances() func(context.Context) error {
	var filter reachability.DistanceFilter // remembers since when the measurements have differed from the published ones
	return func(ctx context.Context) error {
		about := d.Region.About()
		if !feature.MayWrite(about) {
			return nil
		}
		key := catalog.ObjectKey{Kind: catalog.KindDistances, Name: about.Region}
		published, exists := d.publishedDistances(key)
		next, due := d.latenciesDue(&filter, published)
		// Even without a measurement, the object shows that the region signs; see [catalog.Catalog.Signs].
		if due || !exists && len(d.Members.Others()) > 0 {
			spec, err := json.Marshal(distancesSpec(next))
			if err != nil {
				return err
			}
			if err := d.Region.Write(ctx, &state.PutObject{ObjectKey: key, Spec: spec}); err != nil {
				return err
			}
			filter = reachability.DistanceFilter{}
		}
		return nil
	}
}

func distancesSpec(rtt map[string]time.Duration) catalog.Distances {
	d := catalog.Distances{RTT: make(map[string]catalog.Duration, len(rtt))}
	for region, rtt := range rtt {
		d.RTT[region] = catalog.Duration(rtt)
	}
	return d
}

func (d *Reconciler) publishedDistances(key catalog.ObjectKey) (out map[string]time.Duration, exists bool) {
	d.Region.Read(func(s *state.State) {
		if o := s.Object(key); o != nil && !o.Deleted {
			out, exists = o.Distances(), true
		}
	})
	return out, exists
}

// ForgetDistances deletes the latencies that removed regions published. It acts only in the authority region.
func (d *Reconciler) ForgetDistances(ctx context.Context) error {
	if about := d.Region.About(); !about.Authority || !feature.MayWrite(about) {
		return nil
	}
	members := d.Members.Regions()
	var gone []catalog.ObjectKey
	d.Region.Read(func(s *state.State) {
		for _, o := range s.Objects(catalog.KindDistances) {
			if !o.Deleted && !slices.Contains(members, o.Name) {
				gone = append(gone, o.ObjectKey)
			}
		}
	})
	for _, key := range gone {
		if err := d.Region.Write(ctx, &state.PutObject{ObjectKey: key, Deleted: true}); err != nil {
			return err
		}
	}
	return nil
}
