package imports

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	mcsv1beta1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"
)

// The replica restarts without the permission to list one kind, and then one of three endpoints fails. The writer must still update the
// EndpointSlices. readySources returns the cluster of each ready endpoint.
func TestWriterToleratesUnreadableOptionalKinds(t *testing.T) {
	for _, hidden := range []string{"serviceexports", "namespaces", "serviceimports"} {
		t.Run(hidden, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				api, fed := newAPIServer(t), newFakeFederation()
				fed.export(t, backend("west-1@us-west/a", healthy(3)))
				api.create(t, &mcsv1beta1.ServiceExport{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "checkout"}})
				api.start(t, "replica-0", fed.Catalog).stop() // a run that is stopped at once
				first := api.start(t, "replica-0", fed.Catalog)
				advance(10 * time.Second)
				if found := api.readySources(t); len(found) != 3 {
					t.Fatalf("at first: expected 3 ready endpoints, found %v", found)
				}
				first.stop()

				// The replica restarts without the permission.
				api.forbidListing(hidden)
				defer api.start(t, "replica-0", fed.Catalog).stop()
				fed.export(t, backend("west-1@us-west/a", healthy(2), unhealthy(1)))
				advance(30 * time.Second)
				if found := api.readySources(t); !slices.Equal(found, []string{"west-1", "west-1"}) {
					t.Errorf("without %s: expected the 2 live endpoints, found %v", hidden, found)
				}

				// The permission returns.
				api.allowListing()
				fed.export(t, backend("west-1@us-west/a", healthy(4)), backend("east-1@us-east/a", healthy(1)))
				advance(3 * time.Minute) // long enough for the informer to retry
				export, err := api.mcs.MulticlusterV1beta1().ServiceExports("shop").Get(context.Background(), "checkout", metav1.GetOptions{})
				if err != nil {
					t.Fatal(err)
				}
				if c := findCondition(t, export.Status.Conditions, "Ready"); c.Status != metav1.ConditionTrue {
					t.Errorf("once %s can be read again: expected a ready export, found %+v", hidden, c)
				}
			})
		})
	}
}

// A kind that imports need cannot be listed. After startupWait the replica becomes the writer anyway, because it must still
// write the status of exports. It imports the service once the kind is readable.
func TestClusterWithoutServiceImportsStillHasAWriter(t *testing.T) {
	for _, hidden := range []string{"serviceimports", "services", "endpointslices"} {
		t.Run(hidden, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				api, fed := newAPIServer(t), newFakeFederation()
				api.forbidListing(hidden)
				fed.export(t, backend("west-1@us-west/a", healthy(1)))
				api.create(t, &mcsv1beta1.ServiceExport{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "checkout"}})
				writer := api.start(t, "replica-0", fed.Catalog)
				defer writer.stop()
				advance(startupWait / 2)
				if writer.Leading() {
					t.Error("expected a kind that is missing for a moment to be waited for")
				}
				advance(20 * time.Second) // well beyond startupWait
				if !writer.Leading() {
					t.Fatalf("expected a writer without %s", hidden)
				}
				export, err := api.mcs.MulticlusterV1beta1().ServiceExports("shop").Get(context.Background(), "checkout", metav1.GetOptions{})
				if err != nil {
					t.Fatal(err)
				}
				if c := findCondition(t, export.Status.Conditions, "Ready"); c.Status != metav1.ConditionTrue {
					t.Errorf("expected a ready export, found %+v", c)
				}
				if found := writer.Status().Unknown; !strings.Contains(found, hidden) {
					t.Errorf("expected the status to say what is missing, found %q", found)
				}
				if found := api.serviceImport(t); found != nil {
					t.Errorf("expected no import of what cannot be read, found %+v", found)
				}
				api.allowListing()
				advance(3 * time.Minute) // long enough for the informer to retry
				if i := api.serviceImport(t); i == nil || len(i.Spec.IPs) != 1 || writer.Status().Unknown != "" {
					t.Errorf("once %s can be read: expected an import with an IP, found %+v", hidden, i)
				}
			})
		})
	}
}

// The ports of a service change while one of three endpoints fails, and the update of the derived Service is rejected. The
// EndpointSlices must be updated anyway. readySources returns the cluster of each ready endpoint.
func TestRefusedWriteDoesNotKeepDeadEndpoints(t *testing.T) {
	for name, refusal := range map[string]error{
		"a permission is missing": apierrors.NewForbidden(corev1.Resource("services"), "x", errors.New("no rule")),
		"a webhook is down":       apierrors.NewInternalError(errors.New(`failed calling webhook "validate.example.com": connection refused`)),
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				api, fed := newAPIServer(t), newFakeFederation()
				fed.export(t, backend("west-1@us-west/a", healthy(3)))
				writer := api.start(t, "replica-0", fed.Catalog)
				defer writer.stop()
				advance(10 * time.Second)
				api.set(func(api *server) {
					api.refusing = func(verb, resource, _ string) error {
						if resource == "services" && verb == "update" {
							return refusal
						}
						return nil
					}
				})
				api.clearWrites()
				fed.export(t, withPorts(backend("west-1@us-west/a", healthy(2), unhealthy(1)), http, metrics))
				advance(time.Second)
				if found := api.readySources(t); !slices.Equal(found, []string{"west-1", "west-1"}) {
					t.Errorf("expected the 2 live endpoints, found %v", found)
				}
				advance(10 * time.Minute)
				if !writer.StaleSince().IsZero() {
					t.Error("the API server responds, but is reported as down")
				}
				// Ten minutes of retries must not rewrite the other objects each time. 5 is a loose bound.
				if found := api.written(); len(found) > 5 || slices.ContainsFunc(found, func(w string) bool { return strings.Contains(w, "services ") }) {
					t.Errorf("expected few writes, none of a Service, found %v", found)
				}
			})
		})
	}
}
