package provisioner

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/federator/federator/ingress"
)

const (
	// appliedAnnotation holds an [applied] as JSON.
	appliedAnnotation = "federator.dev/applied"
	// restartAnnotation is set by "kubectl rollout restart".
	restartAnnotation = "kubectl.kubernetes.io/restartedAt"
)

// applied is what the controller last wrote to an object. It tells the controller's labels and annotations from others,
// and reveals that a field is no longer wanted.
type applied struct {
	Digest      string   `json:"digest"`
	Labels      []string `json:"labels"`
	Annotations []string `json:"annotations,omitempty"`
}

type object[T any] interface {
	metav1.Object
	DeepCopy() T
}

type client[T any] interface {
	Get(context.Context, string, metav1.GetOptions) (T, error)
	Create(context.Context, T, metav1.CreateOptions) (T, error)
	Update(context.Context, T, metav1.UpdateOptions) (T, error)
	Delete(context.Context, string, metav1.DeleteOptions) error
}

// managed is a kind of object that each Gateway gets.
type managed[T object[T]] struct {
	kind     string
	informer cache.SharedIndexInformer
	client   func(namespace string) client[T]
	// prepare, if set, completes an object that is about to be created.
	prepare func(T)
	// assign copies the fields that the controller decides, apart from the metadata.
	assign func(live, want T)
}

// ensure creates or updates an object, and returns it. It changes none that another owner has.
func (m managed[T]) ensure(ctx context.Context, want T) (live T, err error) {
	record(want)
	api := m.client(want.GetNamespace())
	cached, exists, _ := m.informer.GetStore().Get(want) // a cache does not fail
	if exists {
		live = cached.(T)
	} else if live, err = m.create(ctx, want); err != nil {
		return live, fmt.Errorf("create %s %s: %w", m.kind, want.GetName(), err)
	}
	if owner := metav1.GetControllerOfNoCopy(live); owner == nil || owner.UID != want.GetOwnerReferences()[0].UID {
		return live, fmt.Errorf("%s %s exists, and does not belong to this Gateway; delete it, or rename the Gateway", m.kind, want.GetName())
	}
	next := live.DeepCopy()
	m.assign(next, want)
	assignMetadata(next, want)
	// The API server fills in what next lacks.
	if equality.Semantic.DeepDerivative(next, live) && slices.Equal(sourceRanges(next), sourceRanges(live)) {
		return live, nil
	}
	updated, err := api.Update(ctx, next, metav1.UpdateOptions{FieldManager: ingress.FieldManager})
	if err != nil {
		return live, fmt.Errorf("update %s %s: %w", m.kind, want.GetName(), err)
	}
	return updated, nil
}

// sourceRanges returns those of a Service. They are compared apart, because a longer list would count as filled in.
func sourceRanges(o metav1.Object) []string {
	if service, ok := o.(*corev1.Service); ok {
		return service.Spec.LoadBalancerSourceRanges
	}
	return nil
}

// create returns the existing object if there is one: it may lack the label, or be too new for the cache.
func (m managed[T]) create(ctx context.Context, want T) (T, error) {
	api := m.client(want.GetNamespace())
	if live, err := api.Get(ctx, want.GetName(), metav1.GetOptions{}); !apierrors.IsNotFound(err) {
		return live, err
	}
	first := want.DeepCopy()
	if m.prepare != nil {
		m.prepare(first)
	}
	return api.Create(ctx, first, metav1.CreateOptions{FieldManager: ingress.FieldManager})
}

// prune deletes the objects of this controller for which unwanted returns true.
func (m managed[T]) prune(ctx context.Context, unwanted func(metav1.Object) bool) error {
	for _, cached := range m.informer.GetStore().List() {
		o := cached.(T)
		if o.GetLabels()[ingress.ManagedByLabel] != ingress.ComponentName || o.GetDeletionTimestamp() != nil || !unwanted(o) {
			continue
		}
		options := metav1.DeleteOptions{Preconditions: metav1.NewUIDPreconditions(string(o.GetUID()))}
		if err := m.client(o.GetNamespace()).Delete(ctx, o.GetName(), options); err != nil && !apierrors.IsNotFound(err) {
			return fmt.Errorf("delete %s %s/%s: %w", m.kind, o.GetNamespace(), o.GetName(), err)
		}
	}
	return nil
}

// record adds the [appliedAnnotation] to an object.
func record(want metav1.Object) {
	content, _ := json.Marshal(want) // an object of the API
	text, _ := json.Marshal(applied{
		Digest:      fmt.Sprintf("%.8x", sha256.Sum256(content)),
		Labels:      slices.Sorted(maps.Keys(want.GetLabels())),
		Annotations: slices.Sorted(maps.Keys(want.GetAnnotations())),
	})
	want.GetAnnotations()[appliedAnnotation] = string(text)
}

func appliedTo(live metav1.Object) (before applied) {
	_ = json.Unmarshal([]byte(live.GetAnnotations()[appliedAnnotation]), &before) // then nothing is removed
	return before
}

// assignMetadata replaces the controller's labels and annotations, and keeps the others.
func assignMetadata(live, want metav1.Object) {
	before := appliedTo(live)
	replace := func(have map[string]string, own []string, wanted map[string]string) map[string]string {
		next := map[string]string{}
		maps.Copy(next, have)
		maps.DeleteFunc(next, func(key, _ string) bool { return slices.Contains(own, key) })
		maps.Copy(next, wanted)
		return next
	}
	live.SetLabels(replace(live.GetLabels(), before.Labels, want.GetLabels()))
	live.SetAnnotations(replace(live.GetAnnotations(), before.Annotations, want.GetAnnotations()))
}

func assignAccount(live, want *corev1.ServiceAccount) {
	live.AutomountServiceAccountToken = want.AutomountServiceAccountToken
}

func assignConfigMap(live, want *corev1.ConfigMap) { live.Data = want.Data }

// assignService keeps the node ports, a class that a cloud's webhook has set, and source ranges that the Gateway never had.
func assignService(live, want *corev1.Service) {
	ports := slices.Clone(want.Spec.Ports)
	for i, p := range ports {
		at := slices.IndexFunc(live.Spec.Ports, func(old corev1.ServicePort) bool { return old.Port == p.Port })
		if at >= 0 && want.Spec.Type != corev1.ServiceTypeClusterIP {
			ports[i].NodePort = live.Spec.Ports[at].NodePort
		}
	}
	live.Spec.Type = want.Spec.Type
	live.Spec.Selector = want.Spec.Selector
	live.Spec.Ports = ports
	live.Spec.ExternalTrafficPolicy = want.Spec.ExternalTrafficPolicy
	//lint:ignore SA1019 a Gateway's address has no other portable field
	live.Spec.LoadBalancerIP = want.Spec.LoadBalancerIP
	hadRanges := slices.Contains(appliedTo(live).Annotations, corev1.AnnotationLoadBalancerSourceRangesKey)
	if hadRanges || len(want.Spec.LoadBalancerSourceRanges) > 0 {
		live.Spec.LoadBalancerSourceRanges = want.Spec.LoadBalancerSourceRanges
	}
	if want.Spec.LoadBalancerClass != nil {
		live.Spec.LoadBalancerClass = want.Spec.LoadBalancerClass
	}
}

func prepareDeployment(d *appsv1.Deployment) {
	if d.Spec.Replicas == nil {
		d.Spec.Replicas = new(int32(defaultReplicas))
	}
}

func assignDeployment(live, want *appsv1.Deployment) {
	restarted, hasRestarted := live.Spec.Template.Annotations[restartAnnotation]
	live.Spec.Template = *want.Spec.Template.DeepCopy()
	if hasRestarted {
		metav1.SetMetaDataAnnotation(&live.Spec.Template.ObjectMeta, restartAnnotation, restarted)
	}
	live.Spec.Strategy = want.Spec.Strategy
	if want.Spec.Replicas != nil {
		live.Spec.Replicas = want.Spec.Replicas
	}
}
