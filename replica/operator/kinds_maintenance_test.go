package operator

import (
	"fmt"
	"testing"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/test/support/must"
)

func maintenanceOf(name, selection string) string {
	return fmt.Sprintf("---\n{apiVersion: federator.dev/v1alpha1, kind: Maintenance, metadata: {name: %s}, spec: {reason: disk, %s}}\n",
		name, selection)
}

// The service checkout has 10.1.0.1 and 10.2.0.1 here, and 10.2.0.1 and 10.2.0.2 in Europe.
var checkoutHere = shopObject("StaticService", "checkout",
	"{ports: [{name: http, port: 80}], endpoints: [{address: 10.1.0.1}, {address: 10.2.0.1}]}")

// A Maintenance is refused if its endpoint is unknown, or ambiguous (10.2.0.1 is in two clusters). Taking out the last healthy
// endpoint of a service needs force: 10.1.0.1 is the only one of shop/cart.
func TestMaintenanceValidation(t *testing.T) {
	f := newFixture(t)
	f.applyDocuments(cartVersions + checkoutHere)
	// Together, these entries select all four endpoints of shop/checkout: two in west-1, and two in eu-1.
	everyCheckout := maintenanceOf("a", "endpoint: 10.1.0.1, service: shop/checkout") + maintenanceOf("b", "endpoint: 10.2.0.2") +
		maintenanceOf("c", "endpoint: 10.2.0.1, cluster: eu-1") + maintenanceOf("d", "endpoint: 10.2.0.1, cluster: west-1")
	for documents, want := range map[string]string{
		maintenanceOf("m", "endpoint: 10.9.9.9"):                     "no service has the endpoint 10.9.9.9",
		maintenanceOf("m", "endpoint: 10.2.0.2, service: shop/cart"): "service shop/cart has no endpoint 10.2.0.2",
		maintenanceOf("m", "endpoint: 10.2.0.1"):                     "name one of eu-1",
		maintenanceOf("m", "endpoint: 10.1.0.1"):                     "the last healthy endpoint of shop/cart,",
		everyCheckout:                                                "the last healthy endpoint of shop/checkout,",
	} {
		_, err := f.objectsService().Apply(f.localContext(), f.changeRequest(documents))
		expectText(t, documents, fmt.Sprint(err), want)
	}
	if entries := f.server.Catalog.Maintenance(); len(entries) > 0 {
		t.Errorf("refused requests wrote %v", entries)
	}
	forced := f.changeRequest(everyCheckout)
	forced.Force = true
	response, err := f.objectsService().Apply(f.localContext(), forced)
	must.OK(f.t, err)
	expectText(t, "with force", response.String(), "no healthy endpoint is left of shop/checkout")
}

// shop/checkout has the endpoints 10.1.0.1 and 10.2.0.1 in this region, and two more in eu-central.
func TestMaintenanceLifecycle(t *testing.T) {
	f := newFixture(t).withGateways()
	f.applyDocuments(checkoutHere)

	// Two entries select the same endpoint. Neither causes a warning.
	first := maintenanceOf("first", "endpoint: 10.1.0.1")
	again := maintenanceOf("again", "endpoint: 10.1.0.1, service: shop/checkout")
	expectText(t, "one endpoint", f.applyDocuments(first+again), "")
	expectText(t, "the same file", f.applyDocuments(first+again), "")

	// Apply warns of an entry that empties the region, selects nothing yet, or has already ended.
	expectText(t, "the region's last", f.dryRunDocuments(maintenanceOf("m", "endpoint: 10.2.0.1, cluster: west-1")),
		"another region for shop/checkout")
	expectText(t, "a future one", f.dryRunDocuments(maintenanceOf("m", "endpoint: 10.9.9.9, cluster: west-1")), "when one appears")
	expectText(t, "a past one", f.dryRunDocuments(maintenanceOf("m", "endpoint: 10.2.0.2, until: 2020-01-01T00:00:00Z")), "it ended at 2020")

	// Endpoints, resolve and services all show the maintenance.
	endpoints, err := f.server.Endpoints(f.localContext(), &pb.EndpointsRequest{Service: "shop/checkout", Region: "us-west"})
	must.OK(f.t, err)
	var rows string
	for _, e := range endpoints.GetEndpoints() {
		rows += fmt.Sprintln(e.GetAddress(), e.GetHealth(), e.GetHealthFrom())
	}
	expectText(t, "endpoints", rows, "10.1.0.1 draining maintenance\n10.2.0.1 healthy source\n")
	resolution, err := f.server.Resolve(f.localContext(), &pb.ResolveRequest{Service: "shop/checkout"})
	must.OK(f.t, err)
	expectText(t, "resolve", fmt.Sprint(resolution.GetExplanation()), "endpoint 10.1.0.1 of cluster west-1 is in maintenance since")
	expectText(t, "its DNS answers", fmt.Sprint(resolution.GetDnsAnswers()), "[10.2.0.1]")

	services, err := f.server.Services(f.localContext(), &pb.ServicesRequest{Namespace: "shop"})
	must.OK(f.t, err)
	expectText(t, "services", services.String(), "in_maintenance:1")

	// Apply warns when an update removes the end time.
	f.applyDocuments(maintenanceOf("m", "endpoint: 10.2.0.2, until: 2200-01-01T00:00:00Z"))
	expectText(t, "dropping the end", f.dryRunDocuments(maintenanceOf("m", "endpoint: 10.2.0.2")), "no longer ends by itself at 2200")

	// The endpoint returns only when both entries are deleted.
	expectText(t, "deleting one of two", f.deleteDocuments(first), "stays out of service, because of maintenance/again")
	expectText(t, "deleting the other", f.deleteDocuments(again), "")
}
