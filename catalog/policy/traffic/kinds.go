package traffic

import (
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/internal/lists"
)

// Category says what the objects of a kind do.
type Category int

// The categories of kinds.
const (
	// CategoryPolicy changes how the requests to its targets are handled.
	CategoryPolicy Category = iota + 1
	// CategoryRoute chooses the backends of its parents.
	CategoryRoute
	// CategoryGrant permits references to a namespace. Its objects have no status.
	CategoryGrant
)

// Decoder says how [Decode] reads the objects of a kind for [Merge]. The kind itself is declared in package policy.
type Decoder struct {
	Kind     Kind
	Category Category
	// ShadowedAdvice, if set, is what "federator check" advises when a part of an object has no effect.
	ShadowedAdvice string

	storedAs string
	// decode fills in the spec of an object, and appends what is wrong with it to errs.
	decode func(o *Object, data []byte, fromCluster bool, errs *[]error)
}

// Decoders has one entry for each kind that [Merge] reads. Only tests change it, through package kindtest.
var Decoders = []*Decoder{
	DecoderOf(Decoder{Kind: ReferenceGrant, Category: CategoryGrant},
		func(g *Grant, _ time.Time) []error { return g.Validate() },
		func(o *Object, g *Grant) { o.Grant = g }),
	routeDecoder(HTTPRoute),
	routeDecoder(GRPCRoute),
	DecoderOf(Decoder{Kind: TrafficPolicy, Category: CategoryPolicy},
		func(p *Policy, written time.Time) []error { return append(p.Validate(), p.ValidateExpiry(written)...) },
		func(o *Object, p *Policy) { o.Policy = p }),
	DecoderOf(Decoder{Kind: TelemetryPolicy, Category: CategoryPolicy, ShadowedAdvice: collectorAdvice},
		func(t *Telemetry, _ time.Time) []error { return t.Validate() },
		func(o *Object, t *Telemetry) { o.Telemetry = t }),
}

const collectorAdvice = "export the collector with that port, or name it by collector.address"

func routeDecoder(kind Kind) *Decoder {
	return DecoderOf(Decoder{Kind: kind, Category: CategoryRoute},
		func(r *Route, _ time.Time) []error { return r.Validate(kind) },
		func(o *Object, r *Route) { o.Route = r })
}

// DecoderOf completes a decoder for specs of the type T. validate returns everything that is wrong with a spec that was
// written at the given time. assign puts the spec into its field of the object, or sets [Object.Spec] and [Object.Targets].
func DecoderOf[T any](d Decoder, validate func(*T, time.Time) []error, assign func(*Object, *T)) *Decoder {
	d.storedAs = d.Kind.StoredAs()
	d.decode = func(o *Object, data []byte, fromCluster bool, errs *[]error) {
		spec, created := decodeSpec(data, fromCluster, errs, func(spec *T) []error { return validate(spec, o.WrittenAt) })
		o.CreatedAt = created
		assign(o, spec)
	}
	return &d
}

// Decoder returns nil if [Merge] does not read the kind.
func (k Kind) Decoder() *Decoder {
	return lists.First(Decoders, func(d *Decoder) bool { return d.Kind == k })
}

// Is reports whether [Merge] reads the kind with the category.
func (k Kind) Is(c Category) bool {
	d := k.Decoder()
	return d != nil && d.Category == c
}

// KindOf returns the kind of a replicated object, or false if [Merge] does not read it.
func KindOf(storedAs string) (Kind, bool) {
	name := strings.TrimPrefix(storedAs, clusterPrefix)
	if i := slices.IndexFunc(Decoders, func(d *Decoder) bool { return strings.EqualFold(name, d.storedAs) }); i >= 0 {
		return Decoders[i].Kind, true
	}
	return "", false
}
