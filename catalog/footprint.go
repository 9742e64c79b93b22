package catalog

// The memory that the parts of a delta use in addition to their strings, rounded up.
const (
	recordBytes   = 512
	endpointBytes = 128
	itemBytes     = 64  // for each item of a list or a map
	mapBytes      = 256 // for each map, whatever its size

	signatureBytes = 256
)

// Footprint estimates how many bytes of memory a delta retains. Caches limit the sum of
// footprints rather than the number of deltas, because one record can hold 10,000 endpoints.
func (d *Delta) Footprint() int {
	n := recordBytes + listFootprint(d.Deletes)
	for _, r := range d.Upserts {
		n += recordBytes + r.footprint()
	}
	return n
}

// footprint counts the parts that can be large.
func (r *Record) footprint() int {
	switch {
	case r.Set != nil:
		return r.Set.footprint()
	case r.Health != nil:
		return keysFootprint(r.Health.Health)
	case r.Cluster != nil:
		return itemBytes*len(r.Cluster.Prefixes) + len(r.Cluster.SourceError)
	case r.Object != nil:
		return len(r.Object.Spec) + len(r.Object.Actor) + signatureBytes
	case r.Region != nil:
		return len(r.Region.Intermediate) + listFootprint(r.Region.Clusters)
	case r.Trust != nil:
		return len(r.Trust.List)
	}
	return 0
}

func (s *EndpointSet) footprint() int {
	n := itemBytes*len(s.Ports) + listFootprint(s.Identities)
	if p := s.Properties; p != nil {
		n += pairsFootprint(p.Labels) + pairsFootprint(p.Annotations)
	}
	for i := range s.Endpoints {
		e := &s.Endpoints[i]
		n += endpointBytes + len(e.ID) + len(e.Zone) + len(e.Hostname) + len(e.Sidecar) + len(e.Origin) + keysFootprint(e.Ports)
	}
	return n
}

func listFootprint[T ~string](texts []T) (n int) {
	for _, text := range texts {
		n += itemBytes + len(text)
	}
	return n
}

func keysFootprint[V any](m map[string]V) int {
	if len(m) == 0 {
		return 0
	}
	n := mapBytes
	for key := range m {
		n += itemBytes + len(key)
	}
	return n
}

func pairsFootprint(m map[string]string) int {
	n := keysFootprint(m)
	for _, text := range m {
		n += len(text)
	}
	return n
}
