package policycheck

import (
	"fmt"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/brief"
)

// displacements finds what the routes and policies of a request take from other objects. An operator's objects have
// no age, so a new one can take precedence over one that has long been in effect.
type displacements struct {
	catalog *catalog.Catalog
	// applied are the objects of the request, by each service that they concern. They need not be written yet.
	applied map[traffic.Name][]*traffic.Object
	// warnings has the results, by the object that causes them.
	warnings map[traffic.Origin][]string
}

// displacementWarnings returns the warnings for each route and policy of a request.
func displacementWarnings(c *catalog.Catalog, objects []*traffic.Object) map[traffic.Origin][]string {
	const maxWarnings = 10
	d := displacements{catalog: c, applied: map[traffic.Name][]*traffic.Object{}, warnings: map[traffic.Origin][]string{}}
	d.index(objects)
	for name := range d.applied {
		d.examine(name)
	}
	for origin, warnings := range d.warnings {
		d.warnings[origin] = brief.Most(slices.Compact(slices.Sorted(slices.Values(warnings))), maxWarnings)
	}
	return d.warnings
}

// index finds the services of the objects. A policy may name them only through a route or a namespace.
func (d *displacements) index(objects []*traffic.Object) {
	routed := map[traffic.Name][]traffic.Name{}
	inNamespace := map[string][]traffic.Name{}
	var all []traffic.Status
	if slices.ContainsFunc(objects, func(o *traffic.Object) bool { return len(o.TargetRoutes()) > 0 || o.CoversNamespace() }) {
		all = d.catalog.TrafficStatuses()
	}
	for _, status := range all {
		object := traffic.Name{Namespace: status.Origin.Namespace, Name: status.Origin.Name}
		if status.Origin.Kind == traffic.TelemetryPolicy {
			inNamespace[object.Namespace] = append(inNamespace[object.Namespace], status.Service)
		} else if status.Origin.Kind.Is(traffic.CategoryRoute) {
			routed[object] = append(routed[object], status.Service)
		}
	}
	for _, o := range objects {
		services := o.Subjects()
		for _, route := range o.TargetRoutes() {
			services = append(services, routed[route]...)
		}
		if o.CoversNamespace() {
			services = slices.Clone(inNamespace[o.Namespace])
		}
		slices.SortFunc(services, traffic.Name.Compare)
		for _, name := range slices.Compact(services) {
			d.applied[name] = append(d.applied[name], o)
		}
	}
}

// examine merges the objects of a service as they are after the request.
func (d *displacements) examine(name traffic.Name) {
	service := d.catalog.Service(catalog.ServiceName(name))
	applied := d.applied[name]
	if service == nil {
		return
	}
	objects := slices.DeleteFunc(d.catalog.TrafficObjects(service.Name), func(old *traffic.Object) bool {
		return slices.ContainsFunc(applied, func(o *traffic.Object) bool { return o.Origin == old.Origin })
	})
	config, statuses := traffic.Merge(precedenceInput(service, append(objects, applied...)))
	for _, o := range applied {
		d.warnings[o.Origin] = append(d.warnings[o.Origin], config.Ties(o.Origin)...)
	}
	for _, status := range statuses {
		status.Backends = traffic.Condition{}
		for _, problem := range status.Problems() {
			for _, o := range applied {
				if o.Origin != status.Origin && namesObject(problem, o.Origin) {
					d.warnings[o.Origin] = append(d.warnings[o.Origin], fmt.Sprintf("it displaces %s: %s", status.Origin, problem))
				}
			}
		}
	}
}

// namesObject reports whether a problem names an operator's object as its cause.
func namesObject(problem string, o traffic.Origin) bool {
	return strings.Contains(problem, o.String()+" ") && !strings.Contains(problem, o.String()+" in cluster ")
}

// precedenceInput has as much of a service as decides the precedence of its objects.
func precedenceInput(s *catalog.Service, objects []*traffic.Object) traffic.Input {
	service := &traffic.Service{}
	for _, p := range s.Ports {
		if p.Protocol == catalog.TCP {
			service.Ports = append(service.Ports, traffic.Port{Number: p.Number, Name: p.Name})
		}
	}
	for _, b := range s.Backends {
		service.Clusters = append(service.Clusters, b.Set.Cluster)
	}
	return traffic.Input{
		Name: traffic.Name(s.Name), Service: service, Objects: objects,
		Grants:  func(string) []*traffic.Object { return nil },
		Backend: func(traffic.Target) *traffic.Service { return nil },
		Owns:    func(string, string) bool { return true },
		Refuses: func(string, string, traffic.Name) []string { return nil },
	}
}
