package whatif

import (
	"maps"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/internal/api/whatifpb"
)

// maxPlaces limits the places of one request.
const maxPlaces = 256

// parseService returns the service that a request selects, or the zero name for all.
func (w *World) parseService(r *whatifpb.AnalyzeRequest) (only catalog.ServiceName, err error) {
	if r.GetService() == "" {
		return only, nil
	}
	if only, err = catalog.ParseServiceName(r.GetService()); err != nil {
		return only, apierror.Invalid("%v", err)
	}
	if w.Service(only) == nil {
		var known []string
		for _, s := range w.Services {
			known = append(known, s.Name.String())
		}
		return only, apierror.Missing("service", only.String(), known)
	}
	return only, nil
}

// parseOutage returns the places that a request names, without those that are part of another. It is empty if there are none.
func (w *World) parseOutage(r *whatifpb.AnalyzeRequest) (Outage, error) {
	localities := r.GetPlaces()
	if r.GetScope() != "" {
		localities = slices.Concat([]string{r.GetScope()}, localities)
	}
	if n := len(localities) + len(r.GetClusters()); n > maxPlaces {
		return nil, apierror.Invalid("at most %d places can be lost together, found %d", maxPlaces, n)
	}
	var named Outage
	for _, text := range localities {
		place, err := w.parseLocality(text)
		if err != nil {
			return nil, err
		}
		named = append(named, place)
	}
	for _, cluster := range r.GetClusters() {
		region, exists := w.Conditions.ClusterRegion[cluster]
		if !exists {
			return nil, apierror.Missing("cluster", cluster, slices.Sorted(maps.Keys(w.Conditions.ClusterRegion)))
		}
		// As in "federator evacuate REGION --cluster CLUSTER", the cluster narrows its region.
		named = slices.DeleteFunc(named, func(place catalog.Scope) bool { return place == catalog.Scope{Region: region} })
		named = append(named, catalog.Scope{Region: region, Cluster: cluster})
	}
	for _, cluster := range r.GetClusters() {
		if region := w.Conditions.ClusterRegion[cluster]; !w.keepsCluster(region, named) {
			named = append(named, catalog.Scope{Region: region})
		}
	}
	var lost Outage
	for _, place := range named {
		inLostRegion := (place.Zone != "" || place.Cluster != "") && named.coversRegion(place.Region)
		if !inLostRegion && !slices.Contains(lost, place) {
			lost = append(lost, place)
		}
	}
	return lost, nil
}

// keepsCluster reports whether any cluster of a region is not lost.
func (w *World) keepsCluster(region string, lost Outage) bool {
	for cluster, in := range w.Conditions.ClusterRegion {
		if in == region && !lost.covers(region, cluster, "") {
			return true
		}
	}
	return false
}

func (w *World) parseLocality(text string) (catalog.Scope, error) {
	known := w.Conditions.Regions()
	if _, isCluster := w.Conditions.ClusterRegion[text]; isCluster && !slices.Contains(known, text) {
		return catalog.Scope{}, apierror.Invalid("%s is a cluster, and not a region; run: federator what-if --cluster %[1]s", text)
	}
	at, err := catalog.ParseLocality(text)
	if err != nil {
		return catalog.Scope{}, apierror.Invalid("%v", err)
	}
	if !slices.Contains(known, at.Region) {
		return catalog.Scope{}, apierror.Missing("region", at.Region, known)
	}
	if at.Zone != "" && !slices.Contains(w.Conditions.Localities, at) {
		var zones []string
		for _, l := range w.Conditions.Localities {
			if l.Zone != "" {
				zones = append(zones, l.String())
			}
		}
		return catalog.Scope{}, apierror.Missing("zone", at.String(), zones)
	}
	return catalog.Scope{Region: at.Region, Zone: at.Zone}, nil
}
