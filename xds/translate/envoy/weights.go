package envoy

import (
	"maps"
	"slices"
	"strconv"
	"sync"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
)

// Envoy builds a whole route configuration again for any change of it, and that of the HTTP port has all services. Its
// splits therefore name runtime keys, by which [ir.WeightsLayer] can override their weights.

// serviceRoutes is the part of the HTTP port's routes that belongs to one service.
type serviceRoutes struct {
	name   catalog.ServiceName
	routes *translate.Resource
	// shape is a digest of the routes without their weights, and weights has those by their runtime keys.
	shape   string
	weights map[string]uint32
}

// encodeServiceRoutes gives each split in the virtual hosts of a service its runtime keys, and encodes them.
func encodeServiceRoutes(name catalog.ServiceName, hosts []*routev3.VirtualHost) *serviceRoutes {
	var splits []*routev3.WeightedCluster
	for _, host := range hosts {
		for i, route := range host.GetRoutes() {
			split := route.GetRoute().GetWeightedClusters()
			if prefix := runtimePrefix(host.GetName(), i, split); prefix != "" {
				split.RuntimeKeyPrefix = prefix
				splits = append(splits, split)
			}
		}
	}
	config := &routev3.RouteConfiguration{VirtualHosts: hosts}
	part := &serviceRoutes{name: name, routes: translate.EncodeRoutes(config)}
	part.shape = part.routes.Version
	if len(splits) == 0 {
		return part
	}
	part.weights = map[string]uint32{}
	for _, split := range splits {
		for _, c := range split.GetClusters() {
			part.weights[split.GetRuntimeKeyPrefix()+"."+c.GetName()] = c.GetWeight().GetValue()
			c.Weight = nil
		}
	}
	part.shape = translate.Encode("", config).Version
	return part
}

// runtimePrefix returns the start of the keys of a host's nth route. It depends on the clusters, so that an override
// never applies to a split among others. It is empty if the route has no split, or if two weights would have one key.
func runtimePrefix(host string, nth int, split *routev3.WeightedCluster) string {
	var names []string
	for _, c := range split.GetClusters() {
		if slices.Contains(names, c.GetName()) {
			return ""
		}
		names = append(names, c.GetName())
	}
	if len(names) == 0 {
		return ""
	}
	return "split." + ir.Digest(append(names, host, strconv.Itoa(nth))...)
}

// overrides computes [translate.Splits.Overrides] for all Envoys that hold one version of the HTTP port's routes.
type overrides struct {
	// held is in order of the names.
	held      []*serviceRoutes
	translate func(*ir.Service) *serviceRoutes

	mu   sync.Mutex
	memo translate.Memo
}

func (o *overrides) of(reweighted []*ir.Service) (weights map[string]uint32, ok bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	weights = map[string]uint32{}
	reweighted = slices.DeleteFunc(reweighted, func(s *ir.Service) bool { return o.find(s.Name) == nil })
	for _, latest := range translate.Reuse(&o.memo, reweighted, revisionOf, o.translate) {
		switch held := o.find(latest.name); {
		case held.shape != latest.shape: // backends with filters of their own have their weights in matches
			return nil, false
		case held.routes.Version != latest.routes.Version:
			maps.Copy(weights, latest.weights)
		}
	}
	return weights, true
}

// find returns nil for a service that the Envoys do not call.
func (o *overrides) find(name catalog.ServiceName) *serviceRoutes {
	i, found := slices.BinarySearchFunc(o.held, name, func(r *serviceRoutes, name catalog.ServiceName) int { return r.name.Compare(name) })
	if !found {
		return nil
	}
	return o.held[i]
}
