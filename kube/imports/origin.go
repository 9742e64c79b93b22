package imports

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/federator/federator/catalog"
)

// Knowledge holds the versions of a replica's data. The writer compares it with an object's [Origin], so that it never
// overwrites newer data. Take it before reading the service, so that it is never newer than a plan's data. It is immutable.
type Knowledge struct {
	// Federation identifies one instance of the trust domain. Versions from another instance,
	// such as before a reinstallation, are not comparable.
	Federation string
	// Regions holds the known catalog version of each region, and Health the known health version of each cluster.
	Regions map[string]catalog.Version
	Health  map[string]catalog.HealthVersion
	// Removed reports whether a region was permanently removed. It may be nil.
	Removed func(region string) bool
}

func (k *Knowledge) removed(region string) bool { return k.Removed != nil && k.Removed(region) }

// Point holds the catalog and health versions of one cluster that an object was computed from.
type Point struct {
	Region  string
	Catalog catalog.Version
	Health  catalog.HealthVersion
	// Gone is true if the cluster no longer exported the service.
	Gone bool
}

// Origin records the versions that an object was computed from, for each cluster. It keeps
// clusters that stopped exporting, so that a writer with older data does not add them back.
//
// It does not cover paths or lanes. Every replica probes the paths itself, so the current writer's view applies. An outdated lane
// cannot lead to another service, because its port is not reused for an hour.
type Origin struct {
	Federation string
	Points     map[string]Point
}

// String returns the annotation's value. It starts with the federation or "-". Each cluster follows in order, as
// "cluster=region@epoch.seq/epoch.tenure.seq", with the suffix "!" if it is gone.
func (o Origin) String() string {
	var b strings.Builder
	b.WriteString(cmp.Or(o.Federation, "-"))
	for _, cluster := range slices.Sorted(maps.Keys(o.Points)) {
		p := o.Points[cluster]
		fmt.Fprintf(&b, " %s=%s@%s/%s", cluster, p.Region, p.Catalog, p.Health)
		if p.Gone {
			b.WriteByte('!')
		}
	}
	return b.String()
}

// ParseOrigin reads what [Origin.String] wrote.
func ParseOrigin(s string) (Origin, error) {
	fields := strings.Fields(s)
	if len(fields) == 0 {
		return Origin{}, fmt.Errorf("origin %q: expected FEDERATION CLUSTER=REGION@VERSION/HEALTH…", s)
	}
	o := Origin{Points: make(map[string]Point, len(fields)-1)}
	if fields[0] != "-" {
		o.Federation = fields[0]
	}
	for _, f := range fields[1:] {
		cluster, rest, ok := strings.Cut(f, "=")
		var p Point
		p.Region, rest, _ = strings.Cut(rest, "@")
		rest, p.Gone = strings.CutSuffix(rest, "!")
		if !ok || !scan(rest, "./..", &p.Catalog.Epoch, &p.Catalog.Seq, &p.Health.Epoch, &p.Health.Tenure, &p.Health.Seq) {
			return Origin{}, fmt.Errorf("origin %q: expected CLUSTER=REGION@EPOCH.SEQ/EPOCH.TERM.SEQ, found %q", s, f)
		}
		o.Points[cluster] = p
	}
	return o, nil
}

// scan parses numbers that are separated by the successive bytes of between. For example, "./" reads "1.2/3".
func scan(s, between string, to ...*uint64) bool {
	for i := range to {
		number := s
		if i < len(between) {
			var ok bool
			if number, s, ok = strings.Cut(s, between[i:i+1]); !ok {
				return false
			}
		}
		n, err := strconv.ParseUint(number, 10, 64)
		if err != nil {
			return false
		}
		*to[i] = n
	}
	return true
}

// point returns the current versions for a cluster.
func (k *Knowledge) point(region, cluster string) Point {
	return Point{Region: region, Catalog: k.Regions[region], Health: k.Health[cluster]}
}

// origin returns the origin for an object that is computed now from these backends and that
// replaces one with the origin have.
func (k *Knowledge) origin(backends []catalog.Backend, have Origin) Origin {
	o := Origin{Federation: k.Federation, Points: make(map[string]Point, len(backends))}
	if have.Federation == k.Federation {
		for cluster, p := range have.Points {
			if k.removed(p.Region) {
				continue
			}
			was := k.point(p.Region, cluster)
			was.Gone = true
			o.Points[cluster] = was
		}
	}
	for i := range backends {
		b := &backends[i]
		o.Points[b.Set.Cluster] = k.point(b.Region, b.Set.Cluster)
	}
	return o
}

// behind returns the first cluster for which the object has newer data than k, or "".
//
// A Lease does not guarantee that its new holder has caught up with the previous one, so this check keeps objects from going
// back in time. It must never wait for data that cannot arrive, or the import would be frozen permanently. Versions from an
// earlier installation of the federation and versions of removed regions therefore do not count.
func (k *Knowledge) behind(have Origin) string {
	if have.Federation != k.Federation {
		return ""
	}
	first := ""
	for cluster, p := range have.Points {
		if k.lacks(cluster, p) && (first == "" || cluster < first) {
			first = cluster
		}
	}
	return first
}

// lacks reports whether p is newer than the versions in k.
func (k *Knowledge) lacks(cluster string, p Point) bool {
	if k.removed(p.Region) {
		return false
	}
	now := k.point(p.Region, cluster)
	if c := p.Catalog.Compare(now.Catalog); c != 0 {
		return c > 0
	}
	return p.Health.Compare(now.Health) > 0
}

// sameMembers reports whether both origins name the same clusters as exporting and as gone.
func sameMembers(a, b Origin) bool {
	return a.Federation == b.Federation && maps.EqualFunc(a.Points, b.Points, func(p, q Point) bool {
		return p.Region == q.Region && p.Gone == q.Gone
	})
}

// originOf parses an object's origin. A malformed one counts as empty, because the label
// already shows that the object is managed.
func originOf(annotations map[string]string) Origin {
	o, err := ParseOrigin(annotations[AnnotationOrigin])
	if err != nil {
		return Origin{}
	}
	return o
}
