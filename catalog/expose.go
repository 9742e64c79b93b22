package catalog

// Exposes returns this cluster's port for the port p of the merged service, or false if it has none. Traffic to a port goes only
// to clusters that expose it (KEP-1645). Ports match by protocol and number; an equal name alone is not enough. Among several
// matches, the port with p's name is preferred, and then the first.
func (s *EndpointSet) Exposes(p Port) (Port, bool) {
	var found Port
	ok := false
	for _, have := range s.Ports {
		if have.Protocol != p.Protocol || have.Number != p.Number {
			continue
		}
		if have.Name == p.Name {
			return have, true
		}
		if !ok {
			found, ok = have, true
		}
	}
	return found, ok
}
