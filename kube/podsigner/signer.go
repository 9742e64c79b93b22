// Package podsigner implements a signer for Kubernetes pod certificates. The kubelet creates a
// pod's key and a PodCertificateRequest, this package responds with an SVID for the pod's
// service account, and the kubelet writes and renews the files. The roots are published in a
// ClusterTrustBundle.
//
// A pod cannot start until its request is answered. Every replica therefore signs, without
// needing a leader or another region, and the API server accepts the first answer.
package podsigner

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/wait"
)

const (
	// watchFor limits the duration of a watch. Each new watch repeats discovery and starts with
	// all existing objects, so nothing is missed after an upgrade or a restore of etcd.
	watchFor = 5 * time.Minute
	// retryAfter is the pause after a failure, and discoverEvery that in a cluster without pod
	// certificates.
	retryAfter, discoverEvery = time.Second, time.Minute
	requestTimeout            = 15 * time.Second
	fieldManager              = "federator"
)

// CA signs for pods.
type CA interface {
	// SignsForPods is false where another replica of the cluster has to.
	SignsForPods() bool
	// SignPod returns the chain of [identity.Intermediate.SignPod].
	SignPod(ctx context.Context, r identity.WorkloadRequest, pod, uid string) ([][]byte, error)
}

// Config is what a [Signer] works with.
type Config struct {
	Cluster *rest.Config
	CA      CA
	Trust   *identity.Verifier
	// First returns true on at most one replica of the cluster. The other replicas give it a
	// head start.
	First func() bool
	// Denied is told of each denial, for the audit trail; it may be nil.
	Denied  func(actor, origin, call, reason string)
	Log     *slog.Logger
	Metrics prometheus.Registerer
}

// Signer answers the requests of one cluster, and keeps its trust bundle.
type Signer struct {
	Config
	core    kubernetes.Interface
	objects dynamic.Interface
	results *prometheus.CounterVec

	written     atomic.Pointer[written]
	unsupported atomic.Bool

	mu     sync.Mutex
	faults map[string]fault // by what failed
}

type fault struct {
	since time.Time
	err   error
}

// New does not contact the API server.
func New(c Config) (*Signer, error) {
	config := rest.CopyConfig(c.Cluster)
	config.Timeout = 0 // which would end watches
	core, coreErr := kubernetes.NewForConfig(config)
	objects, err := dynamic.NewForConfig(config)
	results := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "federator_kube_pod_certificates_total",
		Help: "Attempts to answer a kubelet's certificate request: issued, denied or unanswered (will be retried).",
	}, []string{"result"})
	for _, result := range []string{"issued", "denied", "unanswered"} {
		results.WithLabelValues(result)
	}
	return &Signer{Config: c, core: core, objects: objects, results: results, faults: map[string]fault{}}, errors.Join(coreErr, err, c.Metrics.Register(results))
}

// Run signs until ctx ends, whenever the cluster has pod certificates.
func (s *Signer) Run(ctx context.Context) error {
	var both sync.WaitGroup
	both.Go(func() { s.repeat(ctx, s.answerRequests) })
	both.Go(func() { s.repeat(ctx, s.keepBundle) })
	both.Wait()
	return nil
}

// repeat restarts a job whenever its watch ends. It does not report the cause, because package
// kube already reports outages and missing permissions.
func (s *Signer) repeat(ctx context.Context, job func(context.Context, API) error) {
	for pause := time.Duration(0); wait.For(ctx, pause); {
		round, cancel := context.WithTimeout(ctx, watchFor)
		api, err := Discover(round, s.core)
		if s.unsupported.Store(errors.Is(err, ErrUnsupported)); err == nil {
			err = job(round, api)
		}
		cancel()
		pause = retryAfter
		if errors.Is(err, ErrUnsupported) {
			pause = discoverEvery
		}
		s.Log.Debug("a watch of the pod certificate signer ended", "error", err)
	}
}

// follow calls seen for every existing object and for every change, until the watch ends.
func (s *Signer) follow(ctx context.Context, kind schema.GroupVersionResource, fields string, seen func(o *unstructured.Unstructured, deleted bool)) error {
	w, err := s.objects.Resource(kind).Watch(ctx, metav1.ListOptions{FieldSelector: fields})
	if err != nil {
		return err
	}
	defer w.Stop()
	for event := range w.ResultChan() {
		o, ok := event.Object.(*unstructured.Unstructured)
		if !ok || event.Type == watch.Error {
			return apierrors.FromObject(event.Object)
		}
		seen(o, event.Type == watch.Deleted)
	}
	return nil
}

// recordResult records how the last attempt at something went, and logs the first failure of a series.
func (s *Signer) recordResult(what string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil {
		delete(s.faults, what)
		return
	}
	f, known := s.faults[what]
	f.err = fmt.Errorf("could not %s: %w", what, err)
	if !known {
		f.since = time.Now()
		s.Log.Warn("cannot provide pod certificates, so new pods cannot start; retrying", "error", f.err)
	}
	s.faults[what] = f
}

// Fault returns since when and why pods cannot get certificates. The error is nil if they can.
func (s *Signer) Fault() (since time.Time, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, what := range []string{writing, answering} {
		switch f, failed := s.faults[what]; {
		case failed && err == nil:
			since, err = f.since, f.err
		case failed:
			err = fmt.Errorf("%w; %w", err, f.err)
		}
	}
	return since, err
}
