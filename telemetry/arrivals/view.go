package arrivals

import (
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/arrivalspb"
	"github.com/federator/federator/peering/exchange"
)

// loadLasts is how long the result of a query counts.
const loadLasts = 30 * time.Second

// View finds the arrivals of a service.
type View struct {
	Residents
	Nodes Nodes
	// ClientWindow is the time that the clients' reports cover.
	ClientWindow time.Duration

	list      *arrivalspb.ArrivalList
	endpoints map[endpointKey]*arrivalspb.Endpoint
	loads     map[endpointKey]*arrivalspb.Load
	clients   map[string][]*arrivalspb.Client
	pods      map[string][]*arrivalspb.Client
}

type endpointKey struct{ service, region, cluster, id string }

// NewView indexes a list.
func NewView(list *arrivalspb.ArrivalList, clientWindow time.Duration, residents Residents) View {
	v := View{
		Residents:    residents,
		ClientWindow: clientWindow,
		list:         list,
		Nodes:        nodesOf(list, residents),
		pods:         map[string][]*arrivalspb.Client{},
		endpoints:    map[endpointKey]*arrivalspb.Endpoint{},
		loads:        map[endpointKey]*arrivalspb.Load{},
		clients:      map[string][]*arrivalspb.Client{},
	}
	for _, e := range list.GetEndpoints() {
		v.endpoints[endpointKey{e.Service, e.Region, e.Cluster, e.Id}] = e
	}
	for _, l := range list.GetLoads() {
		if l.Age.AsDuration() < loadLasts {
			v.loads[endpointKey{service: l.Service, region: l.Region}] = l
		}
	}
	for _, c := range list.GetClients() {
		v.clients[c.Service] = append(v.clients[c.Service], c)
	}
	for _, c := range list.GetPods() {
		v.pods[c.Service] = append(v.pods[c.Service], c)
	}
	return v
}

// Load returns the current result of a service's query in a region, or nil.
func (v View) Load(service catalog.ServiceName, region string) *arrivalspb.Load {
	return v.loads[endpointKey{service: service.String(), region: region}]
}

// Endpoint returns the report of an endpoint's machine, or nil.
func (v View) Endpoint(b catalog.Backend, id string) *arrivalspb.Endpoint {
	return v.endpoints[endpointKey{b.Set.Service.String(), b.Region, b.Set.Cluster, id}]
}

// Clients returns the calls to a service that clients have reported.
func (v View) Clients(service catalog.ServiceName) []*arrivalspb.Client {
	return v.clients[service.String()]
}

// HasClientsOf reports whether the view has all reports of a region's clients.
func (v View) HasClientsOf(region string) bool {
	return slices.Contains(v.list.GetClientRegions(), region)
}

// LacksAnswerOf reports whether another region was asked in vain.
func (v View) LacksAnswerOf(region string) bool {
	return slices.Contains(v.list.GetGaps(), noAnswerFrom(exchange.Source{Region: region}))
}

// Unexported returns the Kubernetes Services in a scope that nothing protects, in order. They have no zone.
func (v View) Unexported(scope catalog.Scope) (services []string) {
	for _, u := range v.list.GetUnexported() {
		if scope.Contains(u.Region, u.Cluster, "") {
			services = append(services, u.Service)
		}
	}
	slices.Sort(services)
	return slices.Compact(services)
}
