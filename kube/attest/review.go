package attest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/time/rate"
	authentication "k8s.io/api/authentication/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/kubenames"
)

const (
	// reviewTimeout bounds one review.
	reviewTimeout = 10 * time.Second
	// maxConcurrentReviews limits concurrent reviews, because unauthenticated clients can trigger them.
	maxConcurrentReviews = 16
	// reviewsPerSecond and reviewBurst limit the rate of reviews, which share the replica's
	// client-side rate limit with its other requests.
	reviewsPerSecond = 50
	reviewBurst      = 100
)

// Reviewer verifies tokens with TokenReviews at the API server of one cluster.
type Reviewer struct {
	core     kubernetes.Interface
	cluster  string
	audience string
	slots    chan struct{} // a semaphore for concurrent reviews
	limiter  *rate.Limiter

	mu    sync.Mutex
	since time.Time // when reviews began to go unanswered
	fault error
}

// New returns a reviewer for the tokens of a trust domain. cluster is used only in messages.
func New(core kubernetes.Interface, cluster, trustDomain string) *Reviewer {
	return &Reviewer{core: core, cluster: cluster, audience: Audience(trustDomain),
		slots: make(chan struct{}, maxConcurrentReviews), limiter: rate.NewLimiter(reviewsPerSecond, reviewBurst)}
}

// Review returns the pod that a token belongs to. Results are not cached. An error wraps
// [ErrRefused] or [ErrUnavailable], and never contains the token.
func (r *Reviewer) Review(ctx context.Context, token string) (Pod, error) {
	claims, err := Read(token)
	if err != nil {
		return Pod{}, refused("%w", err) // a malformed token needs no review
	}
	audience := r.audienceFor(claims)
	ctx, cancel := context.WithTimeout(ctx, reviewTimeout)
	defer cancel()
	select {
	case r.slots <- struct{}{}:
		defer func() { <-r.slots }()
	case <-ctx.Done():
		return Pod{}, fmt.Errorf("%w: %d reviews are already in progress in cluster %s; try again", ErrUnavailable, maxConcurrentReviews, r.cluster)
	}
	if err := r.limiter.Wait(ctx); err != nil {
		return Pod{}, fmt.Errorf("%w: more than %d reviews per second were requested in cluster %s; try again",
			ErrUnavailable, reviewsPerSecond, r.cluster)
	}
	review := &authentication.TokenReview{Spec: authentication.TokenReviewSpec{Token: token, Audiences: []string{audience}}}
	answer, err := r.core.AuthenticationV1().TokenReviews().Create(ctx, review, metav1.CreateOptions{})
	if err != nil {
		err = r.unavailable(err, token)
		if !errors.Is(ctx.Err(), context.Canceled) { // a caller that gave up says nothing about the API server
			r.recordResult(err)
		}
		return Pod{}, err
	}
	r.recordResult(nil)
	answer.Status.Error = scrub(answer.Status.Error, token)
	return verifyReview(&answer.Status, audience)
}

// audienceFor returns the audience that a token must have. federator's gateways may use a fixed one, because their manifests are applied
// before the trust domain is known. c is unverified, but a token with forged claims fails the review.
func (r *Reviewer) audienceFor(c Claims) string {
	ofGateway := slices.Contains([]string{catalog.GatewayAccount, "federator-ingress", "federator-egress", kubenames.NodeDaemon}, c.ServiceAccount)
	if ofGateway && slices.Contains(c.Audiences, GatewayAudience) {
		return GatewayAudience
	}
	return r.audience
}

func (r *Reviewer) recordResult(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err == nil || r.fault == nil {
		r.since = time.Now()
	}
	r.fault = err
}

// Fault returns since when and why reviews fail. The error is nil if the last review was
// answered. It changes only when a pod requests a review.
func (r *Reviewer) Fault() (since time.Time, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.since, r.fault
}

func (r *Reviewer) unavailable(err error, token string) error {
	if apierrors.IsForbidden(err) {
		return fmt.Errorf("%w: the replicas of cluster %s may not `create tokenreviews.authentication.k8s.io`; "+
			"grant this permission, as deploy/clusters/base/rbac.yaml does", ErrUnavailable, r.cluster)
	}
	return fmt.Errorf("%w: the API server of cluster %s: %s; try again", ErrUnavailable, r.cluster, quoteServerError(scrub(err.Error(), token)))
}

// scrub removes a token and its parts from an API server's message.
func scrub(text, token string) string {
	text = strings.ReplaceAll(text, token, "[token]")
	for part := range strings.SplitSeq(token, ".") {
		if len(part) >= minPart {
			text = strings.ReplaceAll(text, part, "[token]")
		}
	}
	return text
}

// minPart is the minimum length of a token part that is scrubbed. Shorter parts could be ordinary words.
const minPart = 32
