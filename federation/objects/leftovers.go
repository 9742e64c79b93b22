package objects

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/maintenance"
	"github.com/federator/federator/federation/ca/provenance"
	"github.com/federator/federator/federation/consensus"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/peering/machinetoken"
	"github.com/federator/federator/peering/token"
)

// Leftover selects objects that refer to a deleted cluster or region by its name, and would apply to the next one of that name.
// Policies and export rules are none: they say what users want for the name, whoever has it.
type Leftover func(*catalog.Object) bool

// OfCluster selects the evacuations and maintenances of a cluster, and the tokens with which machines register there.
func OfCluster(name string) Leftover {
	return func(o *catalog.Object) bool {
		switch o.Kind {
		case catalog.KindScopedEvacuation:
			return specOf[catalog.ScopedEvacuation](o).Scope.Cluster == name
		case maintenance.StoredAs:
			return specOf[maintenance.Spec](o).Cluster == name
		case token.KindMachine:
			return specOf[machinetoken.Record](o).Scope.Cluster == name
		}
		return false
	}
}

// OfRegion selects the evacuations of a region and of its parts, and the maintenances in its clusters.
func OfRegion(region *catalog.Region) Leftover {
	return func(o *catalog.Object) bool {
		switch o.Kind {
		case catalog.KindEvacuation:
			return o.Name == region.Name
		case catalog.KindScopedEvacuation:
			return specOf[catalog.ScopedEvacuation](o).Scope.Region == region.Name
		case maintenance.StoredAs:
			return slices.Contains(region.Clusters, specOf[maintenance.Spec](o).Cluster)
		}
		return false
	}
}

// TokensOf selects the machine tokens of a region.
func TokensOf(region string) Leftover {
	return func(o *catalog.Object) bool { return o.Kind == token.KindMachine && o.Version.Region == region }
}

func specOf[T any](o *catalog.Object) (spec T) {
	_ = json.Unmarshal(o.Spec, &spec) // an unreadable object has no effect
	return spec
}

// DeleteLeftovers deletes the objects that one of the selectors matches, whichever region wrote them.
func DeleteLeftovers(ctx context.Context, region *consensus.Region, view *catalog.Catalog, meta state.Meta, selectors ...Leftover) error {
	newest := map[catalog.ObjectKey]*catalog.Object{}
	var stored []*catalog.Object
	region.Read(func(s *state.State) { stored = s.Objects() }) // the catalog may lack the region's last writes
	for _, o := range append(stored, view.Objects()...) {
		if known := newest[o.ObjectKey]; known == nil || o.Version.Compare(known.Version) > 0 {
			newest[o.ObjectKey] = o
		}
	}
	for _, o := range slices.SortedFunc(maps.Values(newest), catalog.CompareObjects) {
		if o.Deleted || !slices.ContainsFunc(selectors, func(matches Leftover) bool { return matches(o) }) {
			continue
		}
		// The deletion must outrank the version in effect, which this region may not have stored yet.
		_, err := region.Propose(ctx, meta, state.AdoptBeforeWrite(o))
		if err == nil && o.Kind == token.KindMachine { // or a concurrent redemption could bring the token back
			_, err = region.Propose(ctx, meta, &state.PutObject{ObjectKey: provenance.RevocationKey(o), Spec: []byte("{}")})
		}
		if err == nil {
			_, err = region.Propose(ctx, meta, &state.PutObject{ObjectKey: o.ObjectKey, Deleted: true})
		}
		if err != nil && !errors.Is(err, state.ErrNotFound) {
			return fmt.Errorf("delete %s: %w", o.ObjectKey, err)
		}
	}
	return nil
}
