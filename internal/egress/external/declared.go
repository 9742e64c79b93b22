package external

// Declared returns every object as it was written, whether it is accepted or not, in no order. Only the origin and
// the spec are set. Unlike [Directory.Services], it does not count as a sidecar's use of a namespace.
func (d *Directory) Declared() (all []Service) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.readCatalog()
	for _, n := range d.namespaces {
		for _, o := range n.objects {
			all = append(all, Service{Origin: o.Origin, Spec: o.spec})
		}
	}
	return all
}
