package podsigner

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	certificatesv1 "k8s.io/api/certificates/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/workqueue"

	"github.com/federator/federator/identity"
)

const (
	workers = 4
	// headStart is the minimum time for which the other replicas leave a request to the first
	// one. Jitter adds up to the same again.
	headStart = time.Second
	// longestRetry bounds the growing pauses between attempts at one request.
	longestRetry = 15 * time.Second

	answering = "answer a PodCertificateRequest"
)

// backlog has the requests without an answer.
type backlog struct {
	workqueue.TypedRateLimitingInterface[types.UID]
	mu   sync.Mutex
	open map[types.UID]*unstructured.Unstructured
}

// answerRequests answers until the watch ends.
func (s *Signer) answerRequests(ctx context.Context, api API) error {
	b := &backlog{
		TypedRateLimitingInterface: workqueue.NewTypedRateLimitingQueue(workqueue.NewTypedItemExponentialFailureRateLimiter[types.UID](retryAfter, longestRetry)),
		open:                       map[types.UID]*unstructured.Unstructured{},
	}
	defer s.recordResult(answering, nil) // the next watch shows whether a pod still waits
	var working sync.WaitGroup
	defer working.Wait()
	defer b.ShutDown()
	ctx, end := context.WithCancel(ctx)
	defer end()
	for range workers {
		working.Go(func() {
			for uid, over := b.Get(); !over; uid, over = b.Get() {
				s.attempt(ctx, api, b, uid)
				b.Done(uid)
			}
		})
	}
	return s.follow(ctx, api.Requests, "spec.signerName="+Name, func(o *unstructured.Unstructured, deleted bool) {
		b.mu.Lock()
		defer b.mu.Unlock()
		if conditions, _, _ := unstructured.NestedSlice(o.Object, "status", "conditions"); deleted || len(conditions) > 0 {
			delete(b.open, o.GetUID())
			if len(b.open) == 0 {
				s.recordResult(answering, nil)
			}
			return
		}
		b.open[o.GetUID()] = o
		if s.First() {
			b.Add(o.GetUID())
		} else {
			b.AddAfter(o.GetUID(), headStart+rand.N(headStart))
		}
	})
}

// attempt tries to answer one request, and leaves it open on failure. It never sets the Failed
// condition, because the kubelet would not ask again for that pod.
func (s *Signer) attempt(ctx context.Context, api API, b *backlog, uid types.UID) {
	b.mu.Lock()
	o := b.open[uid]
	b.mu.Unlock()
	if o == nil {
		b.Forget(uid)
		return
	}
	defer b.AddRateLimited(uid) // until the watch shows an answer
	if !s.CA.SignsForPods() {
		return
	}
	err := s.answer(ctx, api, o.DeepCopy())
	if err == nil || ctx.Err() != nil || apierrors.IsConflict(err) || apierrors.IsNotFound(err) { // another replica was first, or the pod is gone
		return
	}
	s.results.WithLabelValues("unanswered").Inc()
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.open[uid] != nil {
		s.recordResult(answering, err)
	}
}

func (s *Signer) answer(ctx context.Context, api API, o *unstructured.Unstructured) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var r request
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, &r); err != nil {
		return err
	}
	status, err := s.decide(ctx, &r)
	if err != nil {
		return err
	}
	if o.Object["status"], err = runtime.DefaultUnstructuredConverter.ToUnstructured(status); err != nil {
		return err
	}
	if _, err := s.objects.Resource(api.Requests).Namespace(r.Namespace).UpdateStatus(ctx, o, metav1.UpdateOptions{FieldManager: fieldManager}); err != nil {
		return err
	}
	result := "issued"
	if status.CertificateChain == "" {
		result = "denied"
	}
	if result == "denied" && s.Denied != nil {
		s.Denied("pod "+r.Namespace+"/"+r.Spec.PodName, "node "+string(r.Spec.NodeName), "PodCertificateRequest", status.Conditions[0].Message)
	}
	s.results.WithLabelValues(result).Inc()
	s.Log.Info("a pod certificate was "+result, "namespace", r.Namespace, "serviceAccount", r.Spec.ServiceAccountName,
		"pod", r.Spec.PodName, "uid", r.Spec.PodUID, "node", r.Spec.NodeName, "detail", status.Conditions[0].Message)
	return nil
}

func (s *Signer) decide(ctx context.Context, r *request) (*certificatesv1.PodCertificateRequestStatus, error) {
	pod, err := s.core.CoreV1().Pods(r.Namespace).Get(ctx, r.Spec.PodName, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		pod, err = nil, nil
	}
	if err != nil {
		return nil, err
	}
	wanted, denial := r.validate(pod)
	if denial != nil {
		return denial.status(time.Now()), nil
	}
	chain, err := s.CA.SignPod(ctx, wanted, pod.Name, string(pod.UID))
	if err != nil {
		return nil, err
	}
	// The answer is final, so it must not come from a CA that the federation has revoked.
	if _, err := s.Trust.VerifyTrust(chain); err != nil {
		return nil, err
	}
	leaf, err := identity.ParseCertificate(chain[0])
	if err != nil {
		return nil, err
	}
	return issued(leaf, append(chain[1:2:2], s.Trust.Upstream(chain)...), time.Now(), rand.Float64()), nil
}
