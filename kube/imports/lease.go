package imports

import (
	"context"
	"fmt"
	"sync"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	coordinationclient "k8s.io/client-go/kubernetes/typed/coordination/v1"

	"github.com/federator/federator/internal/wait"
)

// apiStatus tracks whether the API server responds. It works on every replica, not only the
// writer, because all replicas poll the Lease that elects the writer every two seconds.
type apiStatus struct {
	mu        sync.Mutex
	downSince time.Time
	recovery  chan struct{}
	holder    string    // the last seen holder of the Lease
	refusal   string    // why the API server denies access to the Lease
	uid       types.UID // the Lease's last known UID
}

// observeLease records the result of a Lease request that started at begun.
func (c *apiStatus) observeLease(begun time.Time, have *coordinationv1.Lease, err error) {
	c.observe(err, begun)
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case err == nil:
		c.holder, c.refusal, c.uid = holder(have), "", have.UID
	case apierrors.IsNotFound(err): // the first candidate creates the Lease
		c.holder = ""
	case !isUnavailable(err) && !isStaleWrite(err): // the API server answers but refuses, for example for lack of permissions
		c.refusal = err.Error()
	}
}

// observe records the result of a request that started at begun.
func (c *apiStatus) observe(err error, begun time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch down := isUnavailable(err); {
	case down && c.downSince.IsZero():
		c.downSince = begun
	case !down && !c.downSince.IsZero():
		c.downSince = time.Time{}
		wait.Wake(c.channel())
	}
}

// since returns when the API server stopped responding, or zero if it responds.
func (c *apiStatus) since() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.downSince
}

// lease returns the UID of the Lease, or "" if it is not known yet.
func (c *apiStatus) lease() types.UID {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.uid
}

// recovered returns a channel that receives a value when the API server responds again.
func (c *apiStatus) recovered() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.channel()
}

func (c *apiStatus) channel() chan struct{} {
	if c.recovery == nil {
		c.recovery = make(chan struct{}, 1)
	}
	return c.recovery
}

// leaseTimeout limits one Lease request, so that a hanging request is noticed before the Lease
// is lost. releaseAttempts and releaseTimeout limit the attempts to release the Lease, so that
// shutdown does not wait for the API server.
const (
	leaseTimeout    = 4 * time.Second
	releaseAttempts = 3
	releaseTimeout  = 3 * time.Second
)

// leases is a Lease client that reports results to an apiStatus, and releases a Lease only if
// replica holds it. After acquiring or renewing the Lease it calls renewed, if set, with the
// start time of the request.
type leases struct {
	coordinationclient.LeasesGetter
	api     *apiStatus
	replica string
	renewed func(time.Time)
}

// Leases returns the client for one namespace.
func (l leases) Leases(namespace string) coordinationclient.LeaseInterface {
	return lease{l.LeasesGetter.Leases(namespace), l}
}

// lease wraps the Lease operations that leader election uses.
type lease struct {
	coordinationclient.LeaseInterface
	parent leases
}

type leaseRequest func(context.Context) (*coordinationv1.Lease, error)

// call makes one request and records its result, unless it was cancelled.
func (l lease) call(ctx context.Context, request leaseRequest) (*coordinationv1.Lease, error) {
	begun := time.Now()
	limited, cancel := context.WithTimeout(ctx, leaseTimeout)
	defer cancel()
	have, err := request(limited)
	if ctx.Err() != context.Canceled {
		l.parent.api.observeLease(begun, have, err)
	}
	return have, err
}

func (l lease) acquireOrRenew(ctx context.Context, request leaseRequest) (*coordinationv1.Lease, error) {
	begun := time.Now()
	have, err := l.call(ctx, request)
	if err == nil && l.parent.renewed != nil {
		l.parent.renewed(begun)
	}
	return have, err
}

// Get reads the Lease.
func (l lease) Get(ctx context.Context, name string, o metav1.GetOptions) (*coordinationv1.Lease, error) {
	return l.call(ctx, func(ctx context.Context) (*coordinationv1.Lease, error) { return l.LeaseInterface.Get(ctx, name, o) })
}

// Update takes, renews or gives up the Lease.
func (l lease) Update(ctx context.Context, next *coordinationv1.Lease, o metav1.UpdateOptions) (*coordinationv1.Lease, error) {
	if holder(next) == "" {
		return l.release(ctx, next, o)
	}
	return l.acquireOrRenew(ctx, func(ctx context.Context) (*coordinationv1.Lease, error) { return l.LeaseInterface.Update(ctx, next, o) })
}

// release releases the Lease if this replica still holds it. It works around two problems in
// client-go's elector. The elector relies on its last renewal, so it could release a Lease that
// another replica has acquired since. It also retries conflicts recursively without a limit, so
// release never returns a conflict.
func (l lease) release(ctx context.Context, next *coordinationv1.Lease, o metav1.UpdateOptions) (*coordinationv1.Lease, error) {
	ctx, cancel := context.WithTimeout(ctx, releaseTimeout)
	defer cancel()
	var err error
	for range releaseAttempts {
		var have *coordinationv1.Lease
		if have, err = l.Get(ctx, next.Name, metav1.GetOptions{}); err != nil {
			return nil, err
		}
		if current := holder(have); current != l.parent.replica {
			return nil, fmt.Errorf("lease %s: not released by %s, because %q holds it now", next.Name, l.parent.replica, current)
		}
		have = have.DeepCopy()
		have.Spec = next.Spec
		have, err = l.call(ctx, func(ctx context.Context) (*coordinationv1.Lease, error) { return l.LeaseInterface.Update(ctx, have, o) })
		if err == nil || !apierrors.IsConflict(err) {
			return have, err
		}
	}
	return nil, fmt.Errorf("lease %s: not released after %d conflicts, the last of which was: %v; it will expire", next.Name, releaseAttempts, err)
}

func holder(l *coordinationv1.Lease) string {
	return value(l.Spec.HolderIdentity)
}

// Create makes the Lease.
func (l lease) Create(ctx context.Context, next *coordinationv1.Lease, o metav1.CreateOptions) (*coordinationv1.Lease, error) {
	return l.acquireOrRenew(ctx, func(ctx context.Context) (*coordinationv1.Lease, error) { return l.LeaseInterface.Create(ctx, next, o) })
}
