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

// The replica restarts without the permission to list one kind, and then an endpoint fails.
func TestWriterToleratesUnreadableOptionalKinds(t *testing.T) {
	for _, hidden := range []string{"serviceexports", "namespaces", "serviceimports"} {
		t.Run(hidden, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, w := newServer(t), newWorld()
				w.export(t, backend("west-1@us-west/a hhh"))
				s.create(t, &mcsv1beta1.ServiceExport{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "checkout"}})
				s.start(t, "replica-0", w.Catalog).stop()
				first := s.start(t, "replica-0", w.Catalog)
				advance(10 * time.Second)
				if found := s.ready(t); len(found) != 3 {
					t.Fatalf("at first: expected 3 ready endpoints, found %v", found)
				}
				first.stop()
				s.hide(hidden)
				defer s.start(t, "replica-0", w.Catalog).stop()
				w.export(t, backend("west-1@us-west/a hhu"))
				advance(30 * time.Second)
				if found := s.ready(t); !slices.Equal(found, []string{"west-1", "west-1"}) {
					t.Errorf("without %s: expected the 2 live endpoints, found %v", hidden, found)
				}
				s.hide("")
				w.export(t, backend("west-1@us-west/a hhhh"), backend("east-1@us-east/a h"))
				advance(3 * time.Minute)
				x, err := s.mcs.MulticlusterV1beta1().ServiceExports("shop").Get(context.Background(), "checkout", metav1.GetOptions{})
				if err != nil {
					t.Fatal(err)
				}
				if c := findCondition(t, x.Status.Conditions, "Ready"); c.Status != metav1.ConditionTrue {
					t.Errorf("once %s can be read again: expected a ready export, found %+v", hidden, c)
				}
			})
		})
	}
}

// The writer is still needed for the status of exports, and for policies and drills.
func TestClusterWithoutServiceImportsStillHasAWriter(t *testing.T) {
	for _, hidden := range []string{"serviceimports", "services", "endpointslices"} {
		t.Run(hidden, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, w := newServer(t), newWorld()
				s.hide(hidden)
				w.export(t, backend("west-1@us-west/a h"))
				s.create(t, &mcsv1beta1.ServiceExport{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "checkout"}})
				r := s.start(t, "replica-0", w.Catalog)
				defer r.stop()
				advance(startupWait / 2)
				if r.Leading() {
					t.Error("expected a kind that is missing for a moment to be waited for")
				}
				advance(20 * time.Second)
				if !r.Leading() {
					t.Fatalf("expected a writer without %s", hidden)
				}
				x, err := s.mcs.MulticlusterV1beta1().ServiceExports("shop").Get(context.Background(), "checkout", metav1.GetOptions{})
				if err != nil {
					t.Fatal(err)
				}
				if c := findCondition(t, x.Status.Conditions, "Ready"); c.Status != metav1.ConditionTrue {
					t.Errorf("expected a ready export, found %+v", c)
				}
				if found := r.Status().Unknown; !strings.Contains(found, hidden) {
					t.Errorf("expected the status to say what is missing, found %q", found)
				}
				if found := s.serviceImport(t); found != nil {
					t.Errorf("expected no import of what cannot be read, found %+v", found)
				}
				s.hide("")
				advance(3 * time.Minute)
				if i := s.serviceImport(t); i == nil || len(i.Spec.IPs) != 1 || r.Status().Unknown != "" {
					t.Errorf("once %s can be read: expected an import with an IP, found %+v", hidden, i)
				}
			})
		})
	}
}

// The ports of a service change while an endpoint fails, and the update of the derived Service is rejected.
func TestRefusedWriteDoesNotKeepDeadEndpoints(t *testing.T) {
	for name, refusal := range map[string]error{
		"a right is missing": apierrors.NewForbidden(corev1.Resource("services"), "x", errors.New("no rule")),
		"a webhook is down":  apierrors.NewInternalError(errors.New(`failed calling webhook "validate.example.com": connection refused`)),
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, w := newServer(t), newWorld()
				w.export(t, backend("west-1@us-west/a hhh"))
				r := s.start(t, "replica-0", w.Catalog)
				defer r.stop()
				advance(10 * time.Second)
				s.set(func(s *server) {
					s.refusing = func(verb, resource, _ string) error {
						if resource == "services" && verb == "update" {
							return refusal
						}
						return nil
					}
				})
				s.clearWrites()
				w.export(t, withPorts(backend("west-1@us-west/a hhu"), http, metrics))
				advance(time.Second)
				if found := s.ready(t); !slices.Equal(found, []string{"west-1", "west-1"}) {
					t.Errorf("expected the 2 live endpoints, found %v", found)
				}
				advance(10 * time.Minute)
				if !r.StaleSince().IsZero() {
					t.Error("the API server responds, but is reported as down")
				}
				if found := s.written(); len(found) > 5 || slices.ContainsFunc(found, func(w string) bool { return strings.Contains(w, "services ") }) {
					t.Errorf("expected few writes, none of a Service, found %v", found)
				}
			})
		})
	}
}
