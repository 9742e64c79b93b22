package attest

import (
	"context"
	"encoding/json"
	"errors"
	"github.com/federator/federator/kube/podtoken"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	authentication "k8s.io/api/authentication/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/federator/federator/test/support/leaks"
)

func TestMain(m *testing.M) { leaks.Main(m) }

// newReviewer starts a fake API server that answers TokenReviews with a handler.
func newReviewer(t *testing.T, answer func(w http.ResponseWriter, review *authentication.TokenReview)) *Reviewer {
	t.Helper()
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var review authentication.TokenReview
		b, err := io.ReadAll(r.Body)
		if err == nil {
			err = json.Unmarshal(b, &review)
		}
		if err != nil || r.URL.Path != "/apis/authentication.k8s.io/v1/tokenreviews" || r.Method != http.MethodPost {
			t.Errorf("%s %s: %v", r.Method, r.URL, err)
		}
		w.Header().Set("Content-Type", "application/json")
		answer(w, &review)
	}))
	t.Cleanup(s.Close)
	transport := &http.Transport{DisableKeepAlives: true}
	// JSON, so that this server can read it.
	json := rest.ContentConfig{ContentType: "application/json", AcceptContentTypes: "application/json"}
	core, err := kubernetes.NewForConfig(&rest.Config{Host: s.URL, Transport: transport, ContentConfig: json, QPS: 1000, Burst: 1000})
	if err != nil {
		t.Fatal(err)
	}
	return New(core, "west-1", "acme.example")
}

func send(w http.ResponseWriter, v any) { _ = json.NewEncoder(w).Encode(v) }

// Each Review sends a new TokenReview for federator's audience. Results are not cached.
func TestReviewAlwaysRequestsOurAudience(t *testing.T) {
	asked := 0
	r := newReviewer(t, func(w http.ResponseWriter, review *authentication.TokenReview) {
		asked++
		if len(review.Spec.Audiences) != 1 || review.Spec.Audiences[0] != audience || review.Spec.Token != unsignedToken(validClaims) {
			t.Errorf("expected the token and only the audience of federator, found %+v", review.Spec.Audiences)
		}
		review.TypeMeta.Kind = "TokenReview"
		review.TypeMeta.APIVersion = "authentication.k8s.io/v1"
		review.Status = *validReview() // authenticates the pod web-0
		send(w, review)
	})
	for range 2 {
		if p, err := r.Review(t.Context(), unsignedToken(validClaims)); err != nil || p.Name != "web-0" {
			t.Fatalf("expected the pod web-0, found %+v, %v", p, err)
		}
	}
	if _, fault := r.Fault(); fault != nil { // Fault is nil if the API server has answered the last review
		t.Error(fault)
	}
	if asked != 2 {
		t.Errorf("two reviews asked the API server %d times", asked)
	}
}

func TestReviewSkipsMalformedTokens(t *testing.T) {
	r := newReviewer(t, func(http.ResponseWriter, *authentication.TokenReview) { t.Error("the API server was asked") })
	for _, token := range []string{"", "x", strings.Repeat("a", podtoken.MaxToken+1), "a.b.c.d"} {
		if _, err := r.Review(t.Context(), token); !errors.Is(err, ErrRefused) {
			t.Errorf("%.10q: expected ErrRefused, found %v", token, err)
		}
	}
}

// An HTTP error of the API server says nothing about the token. It gives ErrUnavailable, is recorded as the reviewer's fault,
// and never quotes the token's payload. west-1 is the reviewer's cluster.
func TestReviewDistinguishesUnavailableFromRefused(t *testing.T) {
	token := unsignedToken(validClaims)
	payload := strings.Split(token, ".")[1]
	for name, tt := range map[string]struct {
		code      int
		wantError string
	}{
		"forbidden":      {403, "create tokenreviews.authentication.k8s.io"},
		"unauthorized":   {401, "west-1"},
		"not found":      {404, "west-1"},
		"internal error": {500, "west-1"},
		"unavailable":    {503, "try again"},
	} {
		r := newReviewer(t, func(w http.ResponseWriter, _ *authentication.TokenReview) {
			w.WriteHeader(tt.code)
			send(w, map[string]any{
				"kind":       "Status",
				"apiVersion": "v1",
				"code":       tt.code,
				"reason":     http.StatusText(tt.code),
				"message":    "no: " + token,
			})
		})
		_, err := r.Review(t.Context(), token)
		if !errors.Is(err, ErrUnavailable) || errors.Is(err, ErrRefused) || !strings.Contains(err.Error(), tt.wantError) {
			t.Errorf("%s: expected a temporary error with %q, found %v", name, tt.wantError, err)
		}
		if strings.Contains(err.Error(), payload) {
			t.Errorf("%s: the token is in the error", name)
		}
		if since, fault := r.Fault(); fault == nil || since.IsZero() || fault.Error() != err.Error() {
			t.Errorf("%s: expected it to be remembered, found %s, %v", name, since, fault)
		}
	}

	// A request that the caller has canceled never reaches the server, which therefore needs no handler.
	reviewer := newReviewer(t, nil)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := reviewer.Review(ctx, token); !errors.Is(err, ErrUnavailable) {
		t.Errorf("a canceled request: expected ErrUnavailable, found %v", err)
	}
	if _, fault := reviewer.Fault(); fault != nil {
		t.Errorf("a canceled request counts as a fault of the API server: %v", fault)
	}
}

func TestReviewScrubsTokenFromServerErrors(t *testing.T) {
	token := unsignedToken(validClaims)
	payload := strings.Split(token, ".")[1]
	r := newReviewer(t, func(w http.ResponseWriter, review *authentication.TokenReview) {
		review.Status = authentication.TokenReviewStatus{Error: "bad " + token + " and " + payload}
		send(w, review)
	})
	_, err := r.Review(t.Context(), token)
	if !errors.Is(err, ErrRefused) || strings.Contains(err.Error(), payload) || !strings.Contains(err.Error(), "[token]") {
		t.Errorf("expected a refusal with [token] in place of the token, found %v", err)
	}
}

// While the API server holds maxConcurrentReviews requests, one more review times out. The held reviews then succeed.
func TestReviewLimitsConcurrency(t *testing.T) {
	release := make(chan struct{})
	r := newReviewer(t, func(w http.ResponseWriter, review *authentication.TokenReview) {
		<-release
		review.Status = *validReview()
		send(w, review)
	})
	done := make(chan error, maxConcurrentReviews)
	for range maxConcurrentReviews {
		go func() { _, err := r.Review(t.Context(), unsignedToken(validClaims)); done <- err }()
	}
	deadline := time.After(10 * time.Second)
	for len(r.slots) < maxConcurrentReviews {
		select {
		case <-deadline:
			t.Fatalf("%d reviews are under way, want maxConcurrentReviews", len(r.slots))
		case <-time.After(time.Millisecond):
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	if _, err := r.Review(ctx, unsignedToken(validClaims)); !errors.Is(err, ErrUnavailable) || !strings.Contains(err.Error(), "already in progress") {
		t.Errorf("one review too many: expected ErrUnavailable, found %v", err)
	}
	close(release)
	for range maxConcurrentReviews {
		if err := <-done; err != nil {
			t.Error(err)
		}
	}
}

func TestReviewLimitsRate(t *testing.T) {
	var asked atomic.Int64
	r := newReviewer(t, func(w http.ResponseWriter, review *authentication.TokenReview) {
		asked.Add(1)
		send(w, review) // the token is not authenticated
	})
	ctx, cancel := context.WithCancel(t.Context())
	begun := time.Now()
	var pods sync.WaitGroup
	for range 4 * maxConcurrentReviews {
		pods.Go(func() {
			for ctx.Err() == nil {
				if _, err := r.Review(ctx, unsignedToken(validClaims)); !errors.Is(err, ErrRefused) && ctx.Err() == nil {
					t.Errorf("expected a refusal, found %v", err)
				}
			}
		})
	}
	for asked.Load() < reviewBurst+reviewsPerSecond/2 { // until the burst is used up, and half a second more
		time.Sleep(5 * time.Millisecond)
	}
	cancel()
	pods.Wait()
	// The limit is the burst, plus the rate for the elapsed time, plus the reviews in flight.
	if most := reviewBurst + int(time.Since(begun).Seconds()*reviewsPerSecond) + maxConcurrentReviews; int(asked.Load()) > most {
		t.Errorf("expected at most %d reviews, found %d", most, asked.Load())
	}
}
