package kube

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	authorizationv1 "k8s.io/api/authorization/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	authorization "k8s.io/client-go/kubernetes/typed/authorization/v1"
	"k8s.io/client-go/rest"

	"github.com/federator/federator/catalog/kindindex"
)

const (
	// reviewEvery is how often denied permissions are checked again.
	reviewEvery = 2 * time.Second
	// forgetAfter is how long a denial is remembered if it does not recur and cannot be checked.
	forgetAfter = 5 * time.Minute
	// maxRefusal limits how much of a 403 response is read.
	maxRefusal = 16 << 10
)

// Denial is a permission that this process needs and does not have.
type Denial struct {
	// Verb, Resource and Group have the form of an RBAC rule: a subresource follows a slash, and Group is "" for the core
	// API.
	Verb, Resource, Group string
	// Namespace and Name are those of the first denied request. They are empty if it was not
	// restricted to a namespace or name.
	Namespace, Name string
	// Since is the time of the first denial.
	Since time.Time
}

// Right describes the permission in words.
func (d Denial) Right() string {
	if d.Group == "" {
		return d.Verb + " " + d.Resource + " of the core API group"
	}
	return d.Verb + " " + d.Resource + " of API group " + d.Group
}

// Role names the Role or ClusterRole in the manifests that grants the permission.
func (d Denial) Role() string {
	base, _, _ := strings.Cut(d.Resource, "/")
	ofSidecars := []string{"servicecidrs", "limitranges", "mutatingwebhookconfigurations"}
	switch {
	case kindindex.Components[base] != "": // a kind of an optional component
		return "ClusterRole " + string(kindindex.Components[base])
	case base == "configmaps" && d.Namespace == "": // only ingress reads the ConfigMaps of all namespaces
		return "ClusterRole federator-ingress"
	case slices.Contains([]string{"secrets", "configmaps", "statefulsets", "leases"}, base):
		return "Role federator in namespace " + d.Namespace
	case d.Verb == "get" && base == "services": // a pod's own load balancer
		return "Role federator-loadbalancer in namespace " + d.Namespace
	case slices.Contains(ofSidecars, base):
		return "ClusterRole federator-sidecars"
	}
	return "ClusterRole federator"
}

type right struct{ verb, resource, group string }

// denied is a Denial with the state that is needed to check it again.
type denied struct {
	Denial
	last     time.Time // the time of the latest denial
	reported bool
	review   authorization.SelfSubjectAccessReviewInterface
}

// Rights tracks the RBAC permissions that this process lacks, so that they can be reported to the operator. It learns of them
// from the 403 responses to watched clients, and polls until they are granted. A nil Rights tracks nothing.
type Rights struct {
	log     *slog.Logger
	clock   func() time.Time
	refusal *regexp.Regexp

	mu     sync.Mutex
	denied map[right]*denied
}

// NewRights returns an empty Rights.
func NewRights(log *slog.Logger) *Rights {
	return &Rights{
		log: log, clock: time.Now, denied: map[right]*denied{},
		// This is the message of an authorizer's denial. Quotas, admission and terminating
		// namespaces also return 403, but with other messages. Quotes are escaped in JSON but
		// not in protobuf.
		refusal: regexp.MustCompile(`(?:\\?"([^"\\]*)\\?" )?is forbidden: User \\?"[^"\\]*\\?" ` +
			`cannot (\S+) resource \\?"([^"\\]+)\\?" in API group \\?"([^"\\]*)\\?"(?: in the namespace \\?"([^"\\]+)\\?")?`),
	}
}

// Watch returns a copy of config whose denied requests are tracked.
func (r *Rights) Watch(config *rest.Config) (*rest.Config, error) {
	if r == nil {
		return config, nil
	}
	reviewClient, err := kubernetes.NewForConfig(config)
	if err != nil {
		return nil, fmt.Errorf("kubernetes: client of %s: %w", config.Host, err)
	}
	watched := rest.CopyConfig(config)
	watched.Wrap(func(next http.RoundTripper) http.RoundTripper {
		return &rbacTransport{r, next, reviewClient.AuthorizationV1().SelfSubjectAccessReviews()}
	})
	return watched, nil
}

// rbacTransport is an HTTP transport that reports 403 responses to a Rights.
type rbacTransport struct {
	rights *Rights
	next   http.RoundTripper
	review authorization.SelfSubjectAccessReviewInterface
}

// RoundTrip implements [http.RoundTripper].
func (t *rbacTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	resp, err := t.next.RoundTrip(req)
	if err != nil || resp.StatusCode != http.StatusForbidden {
		return resp, err
	}
	head, err := io.ReadAll(io.LimitReader(resp.Body, maxRefusal))
	resp.Body = replayedBody{io.MultiReader(bytes.NewReader(head), errorReader{err}, resp.Body), resp.Body}
	t.rights.recordForbidden(head, t.review)
	return resp, nil
}

type replayedBody struct {
	io.Reader
	io.Closer
}

// errorReader returns the error of the original read, or EOF.
type errorReader struct{ err error }

// Read implements [io.Reader].
func (f errorReader) Read([]byte) (int, error) {
	if f.err != nil {
		return 0, f.err
	}
	return 0, io.EOF
}

// recordForbidden records the permission that a 403 response names, if any.
func (r *Rights) recordForbidden(answer []byte, review authorization.SelfSubjectAccessReviewInterface) {
	m := r.refusal.FindSubmatch(answer)
	if m == nil {
		return
	}
	now := r.clock()
	r.mu.Lock()
	defer r.mu.Unlock()
	// The submatches are the object's name, the verb, the resource, the API group and the namespace.
	key := right{verb: string(m[2]), resource: string(m[3]), group: string(m[4])}
	d := r.denied[key]
	if d == nil {
		d = &denied{review: review, Denial: Denial{
			Verb: key.verb, Resource: key.resource, Group: key.group, Namespace: string(m[5]), Name: string(m[1]), Since: now,
		}}
		r.denied[key] = d
	}
	d.last = now
}

// Denied returns the denials that have lasted longer than a restart of the API server, sorted
// by group, resource and verb.
func (r *Rights) Denied() []Denial {
	if r == nil {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	var out []Denial
	for _, d := range r.denied {
		if d.reported {
			out = append(out, d.Denial)
		}
	}
	slices.SortFunc(out, func(a, b Denial) int {
		return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(a.Resource, b.Resource), cmp.Compare(a.Verb, b.Verb))
	})
	return out
}

// Run periodically checks the denied permissions again, until ctx ends.
func (r *Rights) Run(ctx context.Context) {
	if r == nil {
		return
	}
	tick := time.NewTicker(reviewEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			r.reviewAll(ctx)
		}
	}
}

func (r *Rights) reviewAll(ctx context.Context) {
	r.mu.Lock()
	all := slices.Collect(maps.Values(r.denied))
	r.mu.Unlock()
	for _, d := range all {
		limited, cancel := context.WithTimeout(ctx, checkTimeout)
		answer, err := d.review.Create(limited, d.accessReview(), metav1.CreateOptions{})
		cancel()
		if ctx.Err() != nil {
			return
		}
		r.reviewed(d, err == nil && answer.Status.Allowed, err)
	}
}

func (d *denied) accessReview() *authorizationv1.SelfSubjectAccessReview {
	resource, sub, _ := strings.Cut(d.Resource, "/")
	return &authorizationv1.SelfSubjectAccessReview{Spec: authorizationv1.SelfSubjectAccessReviewSpec{
		ResourceAttributes: &authorizationv1.ResourceAttributes{
			Verb: d.Verb, Group: d.Group, Resource: resource, Subresource: sub, Namespace: d.Namespace, Name: d.Name,
		},
	}}
}

// reviewed records the result of an access review. A starting API server denies everything, so reports wait for outageGrace.
func (r *Rights) reviewed(d *denied, granted bool, err error) {
	now := r.clock()
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case granted || (err != nil && now.Sub(d.last) > forgetAfter):
		delete(r.denied, right{d.Verb, d.Resource, d.Group})
		if d.reported {
			r.log.Info("a missing permission was granted", "verb", d.Verb, "resource", d.Resource, "apiGroup", d.Group)
		}
	case !d.reported && now.Sub(d.Since) >= outageGrace:
		d.reported = true
		r.log.Warn("the API server does not allow what this replica needs", "verb", d.Verb, "resource", d.Resource, "apiGroup", d.Group,
			"namespace", d.Namespace, "name", d.Name, "action", "grant this permission to the replica's service account in "+d.Role())
	}
}
