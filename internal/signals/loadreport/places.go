package loadreport

import "github.com/federator/federator/federation/catalog"

// Place is where the requests to a federated service go.
type Place struct {
	Service catalog.ServiceName
	catalog.Locality
	Cluster string
}

// Arriving is the traffic to a [Place].
type Arriving struct {
	RequestsPerSecond float64
	// Open is the mean number of requests in progress, and of open TCP connections.
	Open float64
}

// ByPlace returns the traffic that the clients of all regions have sent in the last [SummaryWindow]. It includes mirrored requests.
func (s *Store) ByPlace() map[Place]Arriving {
	federated := func(k Key) bool { return k.Kind.CallsFederation() || k.Kind == Mirror }
	selected := selection{accept: federated, loadOnly: true, saturation: true, byEndpoint: true}
	out := map[Place]Arriving{}
	for at, r := range groupRates(s, selected, SummaryWindow, func(k Key) Place { return Place{k.Service, k.Locality, k.Cluster} }) {
		out[at] = Arriving{RequestsPerSecond: r.Requests, Open: r.saturation.open}
	}
	return out
}
