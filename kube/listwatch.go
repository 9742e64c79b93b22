package kube

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	apiwait "k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/federator/federator/internal/wait"
)

// ErrNotInstalled means that the API server does not serve a kind of object.
var ErrNotInstalled = errors.New("the API server does not serve")

// retryDelay is the fixed delay before a failed informer request is retried. It replaces the
// informer's own backoff, which doubles up to a minute and resets only after two minutes
// without errors. With that backoff, a recovered server or a new CRD could go unnoticed for a
// minute.
const retryDelay = time.Second

// fastRetryPeriod is how long a missing optional kind is retried at the normal rate, because its CRD
// may be about to appear. After that it is retried every slowRetryDelay.
const (
	fastRetryPeriod = 2 * time.Minute
	slowRetryDelay  = time.Minute
)

// retryingListWatch intercepts all list and watch requests of the informers. It retries failed requests,
// records for each resource why it cannot be read, and can force a full relist.
//
// client-go does not relist after an outage: it resumes from the resource version that it
// holds. A server that was restored from an older snapshot continues from an older version, so
// the informer would silently keep objects that no longer exist.
type retryingListWatch struct {
	pause time.Duration // between retries
	clock func() time.Time

	mu             sync.Mutex
	round          uint64 // incremented by relist; lists of earlier rounds are stale
	resources      map[resourceKey]*resourceState
	lastWatchEvent time.Time // when a watch last delivered data
	// changed signals a change of state. It has a capacity of one.
	changed chan struct{}
	// installed is closed when an optional kind becomes readable, which ends the slow retries of all others: CRDs are
	// usually applied together. lastInstall is when that last happened.
	installed   chan struct{}
	lastInstall time.Time
}

// resourceKey identifies the requests of one informer. Two informers of a resource hold different lists, so the relist
// of one says nothing about the other.
type resourceKey struct {
	path string
	// informer is nil for the informers of a factory, which has one for each path.
	informer *trackedInformer
}

// trackedInformer puts itself into the context of its requests, so that they can be told from those of other informers.
type trackedInformer struct {
	cache.SharedIndexInformer
	requests *retryingListWatch
}

type informerContextKey struct{}

// Run implements [cache.SharedInformer].
func (i *trackedInformer) Run(stop <-chan struct{}) {
	i.RunWithContext(apiwait.ContextForChannel(stop))
}

// RunWithContext implements [cache.SharedInformer]. An informer that has stopped must not hold up a later relist.
func (i *trackedInformer) RunWithContext(ctx context.Context) {
	i.SharedIndexInformer.RunWithContext(context.WithValue(ctx, informerContextKey{}, i))
	i.requests.mu.Lock()
	defer i.requests.mu.Unlock()
	maps.DeleteFunc(i.requests.resources, func(key resourceKey, _ *resourceState) bool { return key.informer == i })
}

// resourceState is the state of the requests of one informer.
type resourceState struct {
	fault *fault
	// listedRound is the round in which the server last returned a full list. heldRound is the round whose list the
	// informer is known to hold. 0 means none.
	listedRound, heldRound uint64
	watches                map[*watchBody]struct{}
}

// fault is why a kind of object cannot be read.
type fault struct {
	since time.Time
	err   error
	// serverDown is true if the server is down, and false if only the kind or a permission is missing.
	serverDown bool
	// forbidden is true if a permission is missing. [Rights] also reports that.
	forbidden bool
}

func (f *fault) worseThan(other *fault) bool {
	if f.serverDown != other.serverDown {
		return f.serverDown
	}
	return f.since.Before(other.since)
}

func newRetryingListWatch() *retryingListWatch {
	return &retryingListWatch{round: 1, pause: retryDelay, clock: time.Now, resources: map[resourceKey]*resourceState{},
		changed: make(chan struct{}, 1), installed: make(chan struct{})}
}

// wrap returns a copy of config whose requests are intercepted by lw.
func (lw *retryingListWatch) wrap(config *rest.Config) *rest.Config {
	c := rest.CopyConfig(config)
	c.Timeout = 0 // a timeout would end watches; keep-alives detect dead connections
	c.Wrap(func(next http.RoundTripper) http.RoundTripper { return &retryingTransport{lw, next} })
	return c
}

// relist forces every informer to relist. It closes their watches, and then answers every
// request except a full list with 410 Gone.
func (lw *retryingListWatch) relist() {
	lw.mu.Lock()
	lw.round++
	var open []*watchBody
	for _, state := range lw.resources {
		open = slices.AppendSeq(open, maps.Keys(state.watches))
	}
	lw.mu.Unlock()
	for _, w := range open {
		_ = w.Close()
	}
}

// relisted reports whether every informer of a readable kind has received a full list since the last call of relist.
func (lw *retryingListWatch) relisted() bool {
	lw.mu.Lock()
	defer lw.mu.Unlock()
	for _, state := range lw.resources {
		if state.fault == nil && state.heldRound != lw.round {
			return false
		}
	}
	return true
}

// optional reports whether a path belongs to a kind whose CRD is optional: one of federator, or of another product.
func optional(path string) bool {
	return strings.HasPrefix(path, "/apis/federator.dev/") || ofOtherProduct(path)
}

func ofOtherProduct(path string) bool {
	return ofGatewayAPI(path) || strings.HasSuffix(path, "/targetgroupbindings")
}

func ofGatewayAPI(path string) bool {
	return strings.HasPrefix(path, "/apis/gateway.networking.k8s.io/")
}

// lacking returns since when and why a resource cannot be read although the API server responds.
func (lw *retryingListWatch) lacking(resource string) (since time.Time, err error) {
	lw.mu.Lock()
	defer lw.mu.Unlock()
	for key, state := range lw.resources {
		if path.Base(key.path) == resource && state.fault != nil && !state.fault.serverDown {
			return state.fault.since, state.fault.err
		}
	}
	return time.Time{}, nil
}

// tolerable reports whether Services and their endpoints can still be read despite this
// resource's fault. Exports and health changes must not stop because of a kind that they do not
// need. Components that need the kind call lacking.
func (state *resourceState) tolerable(urlPath string) bool {
	kind := path.Base(urlPath)
	return !state.fault.serverDown && kind != "services" && kind != "endpointslices"
}

// worstFault returns the most serious fault that is not tolerable, or nil.
func (lw *retryingListWatch) worstFault() *fault {
	lw.mu.Lock()
	defer lw.mu.Unlock()
	var worst *fault
	for key, state := range lw.resources {
		f := state.fault
		if f == nil || state.tolerable(key.path) {
			continue
		}
		if worst == nil || f.worseThan(worst) {
			worst = f
		}
	}
	return worst
}

func (lw *retryingListWatch) watchActiveSince(t time.Time) bool {
	lw.mu.Lock()
	defer lw.mu.Unlock()
	return !lw.lastWatchEvent.Before(t)
}

// resource returns the state of an informer. The caller must hold the lock.
func (lw *retryingListWatch) resource(key resourceKey) *resourceState {
	if lw.resources[key] == nil {
		lw.resources[key] = &resourceState{watches: map[*watchBody]struct{}{}}
	}
	return lw.resources[key]
}

// setFault records why a resource cannot be read. A nil fault means that it can.
func (lw *retryingListWatch) setFault(key resourceKey, f *fault) {
	lw.mu.Lock()
	state := lw.resource(key)
	readabilityChanged := (f == nil) != (state.fault == nil)
	if f != nil && state.fault != nil && f.serverDown == state.fault.serverDown {
		f.since = state.fault.since // the same outage continues
	}
	state.fault = f
	if readabilityChanged && f == nil && optional(key.path) {
		close(lw.installed)
		lw.installed, lw.lastInstall = make(chan struct{}), lw.clock()
	}
	lw.mu.Unlock()
	if readabilityChanged {
		wait.Wake(lw.changed)
	}
}

type informerRequest struct {
	resourceKey
	watch    bool
	version  string // the resource version that the informer holds
	nextPage bool   // the next page of a list
}

func parseRequest(req *http.Request) informerRequest {
	q := req.URL.Query()
	informer, _ := req.Context().Value(informerContextKey{}).(*trackedInformer)
	return informerRequest{
		resourceKey: resourceKey{req.URL.Path, informer},
		watch:       q.Get("watch") == "true" || q.Get("watch") == "1",
		version:     q.Get("resourceVersion"),
		nextPage:    q.Get("continue") != "",
	}
}

func (request informerRequest) isFullList() bool {
	return !request.watch && !request.nextPage && (request.version == "" || request.version == "0")
}

// admit returns the current round. It returns false if the request continues from data of an earlier round.
// It also records that an informer has finished its relist, which [retryingListWatch.relisted] waits for.
func (lw *retryingListWatch) admit(request informerRequest) (round uint64, ok bool) {
	lw.mu.Lock()
	defer lw.mu.Unlock()
	state := lw.resource(request.resourceKey)
	if state.listedRound != lw.round && !request.isFullList() && !request.nextPage {
		return 0, false
	}
	if request.watch && state.heldRound != lw.round { // a watch shows that the informer has received the list
		state.heldRound = lw.round
		wait.Wake(lw.changed)
	}
	return lw.round, true
}

type retryingTransport struct {
	*retryingListWatch
	next http.RoundTripper
}

// RoundTrip implements [http.RoundTripper].
func (t *retryingTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	request := parseRequest(req)
	for {
		round, ok := t.admit(request)
		if !ok {
			return expiredResponse(req), nil
		}
		resp, err := t.next.RoundTrip(req)
		if req.Context().Err() != nil {
			return resp, err
		}
		f, retry := t.classify(request, resp, err)
		t.setFault(request.resourceKey, f)
		if f == nil {
			return t.recordResponse(request, round, resp), err
		}
		if !retry {
			return resp, err
		}
		if resp != nil {
			_ = resp.Body.Close()
		}
		pause, sooner := t.nextRetry(request, f)
		select {
		case <-req.Context().Done():
			return nil, req.Context().Err()
		case <-time.After(pause):
		case <-sooner:
		}
	}
}

// nextRetry returns the delay before a request is retried, and a channel that ends the delay early.
func (lw *retryingListWatch) nextRetry(request informerRequest, f *fault) (pause time.Duration, sooner <-chan struct{}) {
	lw.mu.Lock()
	defer lw.mu.Unlock()
	now := lw.clock()
	noRecentChange := now.Sub(f.since) >= fastRetryPeriod && now.Sub(lw.lastInstall) >= fastRetryPeriod
	if optional(request.path) && errors.Is(f.err, ErrNotInstalled) && noRecentChange {
		return slowRetryDelay, lw.installed
	}
	return lw.pause, nil
}

// recordResponse records a successful response, and wraps the body of a watch.
func (t *retryingTransport) recordResponse(request informerRequest, round uint64, resp *http.Response) *http.Response {
	if resp == nil || resp.StatusCode != http.StatusOK {
		return resp
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	state := t.resource(request.resourceKey)
	switch {
	case request.isFullList():
		state.listedRound = round
	case request.watch:
		w := &watchBody{ReadCloser: resp.Body, owner: t.retryingListWatch, resource: state}
		state.watches[w] = struct{}{}
		resp.Body = w
		if round != t.round { // a relist started after this request was sent
			_ = w.ReadCloser.Close()
		}
	}
	return resp
}

// classify returns the fault that a response indicates, and whether to retry. Only a 401 is a fault that the informer sees.
func (t *retryingTransport) classify(request informerRequest, resp *http.Response, err error) (f *fault, retry bool) {
	now := t.clock()
	if err != nil {
		return &fault{since: now, err: unreachableError(err), serverDown: true}, true
	}
	resource := path.Base(request.path)
	verb := "list"
	if request.watch {
		verb = "watch"
	}
	switch resp.StatusCode {
	case http.StatusNotFound:
		crds := "of the Multi-Cluster Services API (multicluster.x-k8s.io/v1beta1)"
		switch {
		case ofGatewayAPI(request.path):
			crds = "of the Gateway API"
		case optional(request.path):
			crds = "of federator.dev/v1alpha1"
		}
		return &fault{since: now, err: fmt.Errorf("kubernetes: %w %s; install the CRDs %s; no restart is needed", ErrNotInstalled, resource, crds)}, true
	case http.StatusForbidden:
		return &fault{since: now, err: fmt.Errorf("kubernetes: not allowed to %s %s; "+
			"grant this permission to the replica's service account (ClusterRole federator)", verb, resource), forbidden: true}, true
	case http.StatusUnauthorized:
		return &fault{since: now,
			err: fmt.Errorf("kubernetes: the API server does not accept the credentials of this replica (401 at %s %s)", verb, resource)}, false
	case http.StatusInternalServerError, http.StatusBadGateway, http.StatusServiceUnavailable:
		// Another product's broken installation must not stop the exports.
		return &fault{since: now, err: fmt.Errorf("kubernetes: the API server answers %s to %s %s", resp.Status, verb, resource),
			serverDown: !ofOtherProduct(request.path)}, true
	}
	return nil, false
}

// unreachableError describes a connection error without the parts that change between attempts, such
// as the local port.
func unreachableError(err error) error {
	if opErr, ok := errors.AsType[*net.OpError](err); ok && opErr.Addr != nil {
		return fmt.Errorf("kubernetes: the API server at %s does not answer (%s): %w", opErr.Addr, opErr.Op, opErr.Err)
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("kubernetes: the API server does not answer: %w", context.DeadlineExceeded)
	}
	return fmt.Errorf("kubernetes: the API server does not answer: %w", err)
}

// expiredResponse returns a 410 Gone response, which makes an informer relist.
func expiredResponse(req *http.Request) *http.Response {
	body := []byte(`{"kind":"Status","apiVersion":"v1","status":"Failure","reason":"Expired","code":410,"message":"all objects must be listed again"}`)
	return &http.Response{
		StatusCode: http.StatusGone, Status: "410 Gone", Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1, Request: req,
		Header: http.Header{"Content-Type": {"application/json"}}, ContentLength: int64(len(body)), Body: io.NopCloser(bytes.NewReader(body)),
	}
}

// watchBody is the response body of a watch. It records when data arrives, and lets relist close the watch.
type watchBody struct {
	io.ReadCloser
	owner    *retryingListWatch
	resource *resourceState
}

// Read implements [io.Reader].
func (w *watchBody) Read(b []byte) (int, error) {
	n, err := w.ReadCloser.Read(b)
	if n > 0 {
		w.owner.mu.Lock()
		w.owner.lastWatchEvent = w.owner.clock()
		w.owner.mu.Unlock()
	}
	return n, err
}

// Close implements [io.Closer].
func (w *watchBody) Close() error {
	w.owner.mu.Lock()
	delete(w.resource.watches, w)
	w.owner.mu.Unlock()
	return w.ReadCloser.Close()
}
