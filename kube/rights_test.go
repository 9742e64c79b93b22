package kube

import (
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	authorizationv1 "k8s.io/api/authorization/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
)

// denyingServer is a fake API server that denies every request except access reviews, whose result is the field allowed.
type denyingServer struct {
	message     atomic.Pointer[string]
	allowed     atomic.Bool
	reviewsFail atomic.Bool
	asked       atomic.Pointer[authorizationv1.ResourceAttributes]
}

// ServeHTTP implements [http.Handler].
func (s *denyingServer) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	if !strings.HasSuffix(req.URL.Path, "/selfsubjectaccessreviews") {
		w.WriteHeader(http.StatusForbidden)
		_ = json.NewEncoder(w).Encode(metav1.Status{
			TypeMeta: metav1.TypeMeta{Kind: "Status", APIVersion: "v1"}, Status: "Failure", Reason: metav1.StatusReasonForbidden,
			Code: http.StatusForbidden, Message: *s.message.Load(),
		})
		return
	}
	if s.reviewsFail.Load() {
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	var review authorizationv1.SelfSubjectAccessReview
	body, _ := io.ReadAll(req.Body)
	_ = json.Unmarshal(body, &review)
	s.asked.Store(review.Spec.ResourceAttributes)
	review.Status.Allowed = s.allowed.Load()
	w.WriteHeader(http.StatusCreated)
	_ = json.NewEncoder(w).Encode(review)
}

// rightsFixture combines that server with a Rights and a client that it watches.
type rightsFixture struct {
	*testing.T
	*denyingServer
	rights *Rights
	client kubernetes.Interface
	log    strings.Builder
	now    time.Time
}

func newRightsFixture(t *testing.T) *rightsFixture {
	c := &rightsFixture{T: t, denyingServer: &denyingServer{}, now: time.Now()}
	server := httptest.NewServer(c.denyingServer)
	t.Cleanup(server.Close)
	c.rights = NewRights(slog.New(slog.NewTextHandler(&c.log, nil)))
	c.rights.clock = func() time.Time { return c.now }
	config, err := c.rights.Watch(&rest.Config{Host: server.URL, ContentConfig: rest.ContentConfig{ContentType: "application/json"}})
	if err != nil {
		t.Fatal(err)
	}
	if c.client, err = kubernetes.NewForConfig(config); err != nil {
		t.Fatal(err)
	}
	return c
}

// refuse makes a request that the server denies with the given message.
func (c *rightsFixture) refuse(message string) {
	c.Helper()
	c.message.Store(&message)
	_, err := c.client.CoreV1().Events("shop").List(c.Context(), metav1.ListOptions{})
	if !apierrors.IsForbidden(err) || err.Error() != message {
		c.Fatalf("expected the client to see the refusal as it was, found %v", err)
	}
}

// deniedAfter advances the clock, and reviews all denials.
func (c *rightsFixture) deniedAfter(after time.Duration) []Denial {
	c.now = c.now.Add(after)
	c.rights.reviewAll(c.Context())
	return c.rights.Denied()
}

// Each key is the message of a 403 response. Rights extracts the missing permission, reports it after outageGrace, and forgets
// it when a SelfSubjectAccessReview allows it.
func TestRightsRememberDenialUntilGranted(t *testing.T) {
	c := newRightsFixture(t)
	for message, want := range map[string]Denial{
		`events is forbidden: User "system:serviceaccount:federator-system:federator" ` +
			`cannot create resource "events" in API group "" in the namespace "shop"`: {
			Verb: "create", Resource: "events", Namespace: "shop",
		},
		`services is forbidden: User "u" cannot list resource "services" in API group "" at the cluster scope`: {Verb: "list", Resource: "services"},
		`leases.coordination.k8s.io "federator-imports" is forbidden: User "u" ` +
			`cannot update resource "leases" in API group "coordination.k8s.io" in the namespace "federator-system": RBAC: clusterrole "x" not found`: {
			Verb: "update", Resource: "leases", Group: "coordination.k8s.io", Namespace: "federator-system", Name: "federator-imports",
		},
		`serviceimports.multicluster.x-k8s.io "checkout" is forbidden: User "u" ` +
			`cannot update resource "serviceimports/status" in API group "multicluster.x-k8s.io" in the namespace "shop"`: {
			Verb: "update", Resource: "serviceimports/status", Group: "multicluster.x-k8s.io", Namespace: "shop", Name: "checkout",
		},
	} {
		c.allowed.Store(false)
		c.log.Reset()
		c.refuse(message)
		want.Since = c.now

		// A starting API server denies everything for a moment, so a denial is reported only if it lasts.
		if got := c.deniedAfter(0); len(got) != 0 {
			t.Errorf("expected no report yet, found %v", got)
		}
		if got := c.deniedAfter(outageGrace); len(got) != 1 || got[0] != want {
			t.Fatalf("expected %+v, found %+v", want, got)
		}

		// Rights has asked the API server about exactly that permission, and has logged it.
		asked := c.asked.Load()
		if asked.Verb != want.Verb || strings.TrimSuffix(asked.Resource+"/"+asked.Subresource, "/") != want.Resource ||
			asked.Group != want.Group || asked.Namespace != want.Namespace || asked.Name != want.Name {
			t.Errorf("expected a review of %+v, found %+v", want, asked)
		}
		for _, word := range []string{"verb=" + want.Verb, "resource=" + want.Resource, "apiGroup=" + want.Group, "Role federator"} {
			if strings.Count(c.log.String(), word) != 1 {
				t.Errorf("expected %q once in the log, found %s", word, c.log.String())
			}
		}

		// Only a successful review clears the denial.
		c.reviewsFail.Store(true)
		if len(c.deniedAfter(outageGrace)) != 1 {
			t.Error("expected the denial to stay while access reviews fail")
		}
		c.reviewsFail.Store(false)
		c.allowed.Store(true)
		if got := c.deniedAfter(0); len(got) != 0 {
			t.Errorf("expected it to be forgotten once it is allowed, found %+v", got)
		}
	}
}

// These 403 responses do not come from RBAC, so no permission is missing.
func TestRightsIgnoreNonRBACRefusals(t *testing.T) {
	c := newRightsFixture(t)
	for _, message := range []string{
		`services "a" is forbidden: unable to create new content in namespace shop because it is being terminated`,
		`services "a" is forbidden: exceeded quota: q, requested: services=1, used: services=5, limited: services=5`,
		`admission webhook "w" denied the request: cannot create resource here`,
	} {
		c.refuse(message)
		if len(c.rights.denied) != 0 {
			t.Errorf("%s: expected no right to be missing, found %v", message, c.rights.denied)
		}
	}
}

// If access reviews keep failing, a denied permission cannot be checked again. It is reported, and forgotten after forgetAfter.
func TestRightsForgetOldUnreviewableDenial(t *testing.T) {
	c := newRightsFixture(t)
	c.reviewsFail.Store(true)
	c.refuse(`services is forbidden: User "u" cannot list resource "services" in API group "" at the cluster scope`)
	if got := c.deniedAfter(outageGrace); len(got) != 1 {
		t.Errorf("expected a report although the review fails, found %v", got)
	}
	if got := c.deniedAfter(forgetAfter); len(got) != 0 {
		t.Errorf("expected it to be forgotten, found %v", got)
	}
}
