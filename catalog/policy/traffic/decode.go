package traffic

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/federator/federator/internal/brief"
)

// Stored is a replicated object as the catalog holds it.
type Stored struct {
	// Kind is a result of [Kind.StoredAs] or [Kind.StoredFromClusterAs].
	Kind, Name string
	Region     string
	WrittenAt  time.Time
	Spec       []byte
}

// Decode reads and validates a replicated object. It returns nil if the kind is not one of this
// package. An object that cannot be used has [Object.Invalid] set.
func Decode(s Stored) *Object {
	kind, ok := KindOf(s.Kind)
	if !ok {
		return nil
	}
	o := &Object{Origin: Origin{Kind: kind}, Region: s.Region, WrittenAt: s.WrittenAt}
	name := s.Name
	fromCluster := s.Kind != kind.StoredAs()
	if fromCluster {
		o.Cluster, name, _ = strings.Cut(name, "/")
	}
	o.Namespace, o.Name, _ = strings.Cut(name, "/")
	var errs []error
	if o.Namespace == "" || o.Name == "" || fromCluster && o.Cluster == "" {
		errs = append(errs, fmt.Errorf("its stored name %.100q is incomplete", s.Name))
	}
	kind.Decoder().decode(o, s.Spec, fromCluster, &errs)
	if err := errors.Join(errs...); err != nil {
		o.Invalid = fmt.Sprintf("%.1000s", brief.OneLine(err))
	}
	return o
}

// decodeSpec never returns nil. It appends what is wrong to errs.
func decodeSpec[T any](data []byte, fromCluster bool, errs *[]error, validate func(*T) []error) (*T, time.Time) {
	var stored FromCluster[T]
	var into any = &stored.Spec
	if fromCluster {
		into = &stored
	}
	if err := json.Unmarshal(data, into); err != nil {
		*errs = append(*errs, fmt.Errorf("it cannot be decoded: %w", err))
		return new(T), time.Time{}
	}
	*errs = append(*errs, validate(&stored.Spec)...)
	return &stored.Spec, stored.CreatedAt
}

// Subjects returns the services that a route or a policy names as its parents or targets.
func (o *Object) Subjects() (names []Name) {
	if o.Route != nil {
		for _, p := range o.Route.Parents {
			names = append(names, p.Service)
		}
	}
	if o.Policy != nil {
		for _, t := range o.Policy.TargetRefs {
			if !t.isRoute() {
				names = append(names, Name{o.Namespace, t.Name})
			}
		}
	}
	if o.Telemetry != nil {
		for _, t := range o.Telemetry.TargetRefs {
			if !t.isGateway() {
				names = append(names, Name{o.Namespace, t.Name})
			}
		}
	}
	for _, t := range o.Targets {
		names = append(names, Name{o.Namespace, t.Name})
	}
	return names
}

// TargetRoutes returns the names of the routes that a policy targets.
func (o *Object) TargetRoutes() (names []Name) {
	if o.Policy != nil {
		for _, t := range o.Policy.TargetRefs {
			if t.isRoute() {
				names = append(names, Name{o.Namespace, t.Name})
			}
		}
	}
	return names
}

// BackendNames returns the services that a route names as backends or mirrors, or a policy as its collector.
func (o *Object) BackendNames() (names []Name) {
	if o.Telemetry != nil {
		if collector, _, ok := o.Telemetry.CollectorService(); ok {
			names = append(names, collector)
		}
	}
	if o.Route != nil {
		for i := range o.Route.Rules {
			for b := range o.Route.Rules[i].everyBackend {
				if b.OtherKind == "" {
					names = append(names, b.Service)
				}
			}
		}
	}
	return names
}

// everyBackend yields the backends and all mirrors.
func (a *Action) everyBackend(yield func(*Backend) bool) {
	mirrors := func(f *Filters) bool {
		for i := range f.Mirrors {
			if !yield(&f.Mirrors[i].Backend) {
				return false
			}
		}
		return true
	}
	for i := range a.Backends {
		if !yield(&a.Backends[i]) || !mirrors(&a.Backends[i].Filters) {
			return
		}
	}
	mirrors(&a.Filters)
}

func (t TargetRef) isRoute() bool { return Kind(t.Kind) == HTTPRoute || Kind(t.Kind) == GRPCRoute }
