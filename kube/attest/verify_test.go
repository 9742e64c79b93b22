package attest

import (
	"errors"
	"slices"
	"strings"
	"testing"

	authentication "k8s.io/api/authentication/v1"
	"pgregory.net/rapid"
)

const audience = "federator.acme.example"

// validReview returns the review of a valid pod token.
func validReview() *authentication.TokenReviewStatus {
	return &authentication.TokenReviewStatus{
		Authenticated: true, Audiences: []string{audience},
		User: authentication.UserInfo{
			Username: "system:serviceaccount:shop:web", UID: "sa-uid",
			Groups: []string{"system:serviceaccounts", "system:serviceaccounts:shop", "system:authenticated"},
			Extra: map[string]authentication.ExtraValue{
				podNameKey: {"web-0"}, podUIDKey: {"pod-uid"}, nodeNameKey: {"node-1"}, credentialKey: {"JTI=1"},
			},
		},
	}
}

// validReview is the API server's response for a token of the service account shop/web. Its extra fields name the pod web-0, its UID,
// its node and the token's ID (Credential). All of them must reach the result.
func TestVerifyReviewReturnsThePod(t *testing.T) {
	got, err := verifyReview(validReview(), audience)
	want := Pod{Namespace: "shop", ServiceAccount: "web", Name: "web-0", UID: "pod-uid", Node: "node-1", Credential: "JTI=1"}
	if err != nil || got != want {
		t.Fatalf("expected %+v, found %+v, %v", want, got, err)
	}
}

// Each case changes one part of a TokenReview that authenticates a pod. The changed review must be refused.
func TestVerifyReviewRequiresTokenOfExistingPod(t *testing.T) {
	type status = authentication.TokenReviewStatus
	extra := func(key string, values ...string) func(*status) {
		return func(s *status) { s.User.Extra[key] = values }
	}
	for name, tt := range map[string]struct {
		change    func(*status)
		wantError string
	}{
		"not authenticated":           {func(s *status) { s.Authenticated = false }, "read the token file again"},
		"authenticated with an error": {func(s *status) { s.Error = "who knows" }, "who knows"},
		"another cluster's": {
			func(s *status) { *s = status{Error: "[invalid bearer token]"} },
			"a replica of the pod's own cluster",
		},
		"no audience in the response": {func(s *status) { s.Audiences = nil }, "expected " + audience},
		"for the API server":          {func(s *status) { s.Audiences = []string{"https://kubernetes.default.svc"} }, "kubernetes.default"},
		"nobody":                      {func(s *status) { s.User.Username = "" }, "expected a service account"},
		"a person":                    {func(s *status) { s.User.Username = "jo" }, "expected a service account"},
		"a node":                      {func(s *status) { s.User.Username = "system:node:a" }, "expected a service account"},
		"no name":                     {func(s *status) { s.User.Username = "system:serviceaccount:shop" }, "expected a service account"},
		"an empty name":               {func(s *status) { s.User.Username = "system:serviceaccount:shop:" }, "expected a service account"},
		"a name of three parts": {
			func(s *status) { s.User.Username = "system:serviceaccount:shop:web:x" },
			"expected a service account",
		},
		"a path for a name": {
			func(s *status) { s.User.Username = "system:serviceaccount:shop:web/x" },
			"expected a service account",
		},
		"a path for a namespace": {
			func(s *status) { s.User.Username = "system:serviceaccount:shop/x:web" },
			"expected a service account",
		},
		"no service account group":  {func(s *status) { s.User.Groups = []string{"system:authenticated"} }, "not in the group"},
		"another namespace's group": {func(s *status) { s.User.Groups = []string{"system:serviceaccounts:bank"} }, "not in the group"},
		"bound to nothing":          {func(s *status) { s.User.Extra = nil }, "bound to no pod"},
		"bound to a node only": {
			func(s *status) { delete(s.User.Extra, podNameKey); delete(s.User.Extra, podUIDKey) },
			"serviceAccountToken",
		},
		"a pod without a UID":        {func(s *status) { delete(s.User.Extra, podUIDKey) }, "bound to no pod"},
		"a pod without a name":       {func(s *status) { delete(s.User.Extra, podNameKey) }, "bound to no pod"},
		"two pods":                   {extra(podNameKey, "a", "b"), "bound to no pod"},
		"an empty UID":               {extra(podUIDKey, ""), "bound to no pod"},
		"a UID with a newline":       {extra(podUIDKey, "a\nb"), "bound to no pod"},
		"a UID that is far too long": {extra(podUIDKey, strings.Repeat("a", 257)), "bound to no pod"},
		"an invalid pod name":        {extra(podNameKey, "Web_0"), `bound to no pod ("Web_0" is not a valid name)`},
	} {
		s := validReview()
		tt.change(s)
		got, err := verifyReview(s, audience)
		if !errors.Is(err, ErrRefused) || got != (Pod{}) || !strings.Contains(err.Error(), tt.wantError) {
			t.Errorf("%s: expected a refusal that says %q, found %+v, %v", name, tt.wantError, got, err)
		}
	}
}

// The node and the token's ID are optional, and the namespace's group is the only required one. An account's name may have a dot.
func TestVerifyReviewAcceptsMinimalResponse(t *testing.T) {
	s := validReview()
	delete(s.User.Extra, nodeNameKey)
	delete(s.User.Extra, credentialKey)
	s.User.Username = "system:serviceaccount:shop:web.front"
	s.User.Groups = []string{"system:serviceaccounts:shop"}
	if got, err := verifyReview(s, audience); err != nil || got.ServiceAccount != "web.front" || got.Node != "" {
		t.Errorf("expected the account web.front and no node, found %+v, %v", got, err)
	}
}

// For any response, an accepted pod must have the response's service account, federator's audience and exactly one pod name.
func TestVerifyReviewAcceptsOnlyTheReviewedPod(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		part := rapid.SampledFrom([]string{"shop", "web", "a.b", "", "A", "x:y", "../..", "a/b"})
		s := validReview()
		s.Audiences = rapid.SliceOfN(rapid.SampledFrom([]string{audience, "other"}), 0, 2).Draw(t, "audiences")
		// Few of the reviews below are accepted, so test the audiences first, while everything else is valid.
		if _, err := verifyReview(s, audience); (err == nil) != slices.Contains(s.Audiences, audience) {
			t.Fatalf("audiences %q: got %v, want success exactly if they include federator", s.Audiences, err)
		}
		s.Authenticated = rapid.Bool().Draw(t, "authenticated")
		ns, sa := part.Draw(t, "namespace"), part.Draw(t, "account")
		s.User.Username = userPrefix + ns + ":" + sa
		s.User.Groups = []string{groupPrefix + part.Draw(t, "group")}
		s.User.Extra[podNameKey] = rapid.SliceOfN(part, 0, 2).Draw(t, "pods")
		p, err := verifyReview(s, audience)
		if err != nil {
			return
		}
		if !s.Authenticated || !slices.Contains(s.Audiences, audience) {
			t.Fatalf("accepted a review that is not authenticated for federator: %+v", s)
		}
		if s.User.Username != userPrefix+p.Namespace+":"+p.ServiceAccount || s.User.Groups[0] != groupPrefix+p.Namespace {
			t.Fatalf("accepted %+v, which is not the user and group of the review %+v", p, s)
		}
		if len(s.User.Extra[podNameKey]) != 1 {
			t.Fatalf("accepted a review that does not name exactly one pod: %+v", s)
		}
	})
}
