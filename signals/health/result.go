package health

import (
	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/pb"
)

// Result is the health of the federation and of its parts at one time. It is never changed.
type Result struct {
	Federation Health
	// ServicesByLevel counts the exported services.
	ServicesByLevel [Unhealthy + 1]int
	// Examination is the one that the result rests on. It has only the lost regions if there is no current one.
	Examination *Examination

	// unchecked applies to every part. It is zero if there is a current examination.
	unchecked                  Reason
	services                   map[catalog.ServiceName]Health
	regions, clusters, objects map[string]Health
}

// Service returns the health of a service. One that is not exported is known only by its problems and its traffic.
func (r *Result) Service(name catalog.ServiceName) Health {
	h, known := r.services[name]
	if !known {
		h = r.byTraffic(h, Destination{Name: name})
	}
	return h.With(r.unchecked)
}

// External returns the health of an external service.
func (r *Result) External(name catalog.ServiceName) Health {
	return r.byTraffic(r.objects[feature.ExternalName(name)], Destination{Name: name, External: true}).With(r.unchecked)
}

// byTraffic adds a reason unless a call to the destination has succeeded.
func (r *Result) byTraffic(h Health, to Destination) Health {
	t := r.Examination.Traffic[to]
	if h.Level > Healthy || t.Requests > t.Errors+t.Refused+t.Abandoned || t.Connections > t.Failures+t.RefusedConnections {
		return h
	}
	return h.With(Reason{Level: Unknown, Text: "its endpoints are not checked, and no client has reported a successful call to it"})
}

// Objects returns the health of something that consists of objects, such as a Gateway with its routes. The names
// are those of [feature.ObjectName].
func (r *Result) Objects(names ...string) (h Health) {
	for _, name := range names {
		for _, reason := range r.objects[name].Reasons {
			h = h.With(reason)
		}
	}
	return h.With(r.unchecked)
}

// Region returns the health of a region.
func (r *Result) Region(name string) Health { return r.place(r.regions, name) }

// Cluster returns the health of a cluster.
func (r *Result) Cluster(name string) Health { return r.place(r.clusters, name) }

func (r *Result) place(places map[string]Health, name string) Health {
	h, known := places[name]
	if !known {
		return h.With(Reason{Level: Unknown, Text: "it has not been checked yet"})
	}
	return h.With(r.unchecked)
}

// WriteStatus adds the health to the answer of "federator status".
func (r *Result) WriteStatus(out *pb.StatusResponse) {
	out.Health, out.HealthReasons = r.Federation.Level.String(), r.Federation.Texts()
	for _, region := range out.GetRegions() {
		if !region.GetRemoved() {
			region.Health = r.Region(region.GetName()).Level.String()
		}
	}
	for _, cluster := range out.GetClusters() {
		cluster.Health = r.Cluster(cluster.GetName()).Level.String()
	}
}
