// Package webhookprobe tests whether a cluster's API server could reach the webhook that injects sidecars, before that
// webhook is installed. An unreachable one would refuse every pod of the labelled namespaces.
//
// The replicas serve their webhook only after they have joined a federation, so a short-lived pod stands in for them. It has
// their image, network and port. A webhook that matches only a dry run of one labelled ConfigMap makes the API server call it.
package webhookprobe

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/client-go/kubernetes"

	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/kube/installed"
	"github.com/federator/federator/kube/laptop"
	"github.com/federator/federator/kube/othermesh"
)

const (
	// startTimeout allows for pulling the image. Lifetime ends a pod whose command line was killed.
	startTimeout, Lifetime = 2 * time.Minute, 5 * time.Minute
	// callTimeout is how long the calls may fail, because the endpoints and network rules of a new pod take a few seconds.
	callTimeout  = 15 * time.Second
	pollInterval = 250 * time.Millisecond
	label        = "federator.dev/webhook-test"
)

// UnreachableError means that the test has run, and that the API server could not call the pod.
type UnreachableError struct {
	Port int
	// Cause is the API server's message.
	Cause string
}

func (e *UnreachableError) Error() string {
	return fmt.Sprintf("the API server cannot reach port %d of a pod: %s", e.Port, e.Cause)
}

// Probe is one test.
type Probe struct {
	Client kubernetes.Interface
	// Target has the namespace of the replicas, which must exist.
	Target installed.Target
	// Replicas is the pod that the test imitates, and Port is that of its webhook.
	Replicas corev1.PodSpec
	Port     int
}

// Run returns nil if the API server has reached the pod, and an [UnreachableError] if it has tried in vain. Any other
// error means that the test could not run. Run removes what it has created.
func (p Probe) Run(ctx context.Context) (err error) {
	name := "federator-webhook-test-" + strings.ToLower(rand.Text()[:6])
	metadata := metav1.ObjectMeta{Name: name, Labels: map[string]string{label: name}}
	certificate, credentials, err := newCredentials(name + "." + p.Target.Namespace + ".svc")
	if err != nil {
		return err
	}
	var made objects
	defer func() { err = errors.Join(err, made.remove(ctx)) }()
	core, namespace := p.Client.CoreV1(), p.Target.Namespace
	// A new namespace has no service account for a moment, and on OpenShift no range of user IDs.
	err = retry(ctx, 10*time.Second, func(ctx context.Context) error {
		return create(ctx, &made, core.Pods(namespace), p.pod(metadata, credentials))
	})
	if err != nil {
		return err
	}
	err = errors.Join(
		create(ctx, &made, core.Services(namespace), p.service(metadata)),
		create(ctx, &made, p.Client.NetworkingV1().NetworkPolicies(namespace), p.policy(metadata)),
		create(ctx, &made, p.Client.AdmissionregistrationV1().MutatingWebhookConfigurations(), p.webhook(metadata, certificate)))
	if err != nil {
		return err
	}
	if err := p.awaitPod(ctx, name); err != nil {
		return err
	}
	return p.call(ctx, metadata)
}

func (p Probe) awaitPod(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	state := "it is not ready"
	for {
		pod, err := p.Client.CoreV1().Pods(p.Target.Namespace).Get(ctx, name, metav1.GetOptions{})
		switch {
		case err != nil:
		case laptop.Ready(pod):
			return nil
		case pod.Status.Phase == corev1.PodFailed:
			return fmt.Errorf("the test pod with the image %s has failed", pod.Spec.Containers[0].Image)
		case slices.ContainsFunc(pod.Status.ContainerStatuses, cannotPull):
			return fmt.Errorf("the test pod cannot pull the image %s", pod.Spec.Containers[0].Image)
		case installed.PodProblem(p.Target, pod) != "":
			state = installed.PodProblem(p.Target, pod)
		}
		if !wait.For(ctx, pollInterval) {
			return fmt.Errorf("the test pod has not started: %s", state)
		}
	}
}

func cannotPull(s corev1.ContainerStatus) bool {
	return s.State.Waiting != nil && slices.Contains([]string{"ErrImagePull", "ImagePullBackOff", "InvalidImageName"}, s.State.Waiting.Reason)
}

// call makes the API server call the pod, until that succeeds or the time is up.
func (p Probe) call(ctx context.Context, metadata metav1.ObjectMeta) error {
	return retry(ctx, callTimeout, func(ctx context.Context) error {
		options := metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}}
		_, err := p.Client.CoreV1().ConfigMaps(p.Target.Namespace).Create(ctx, &corev1.ConfigMap{ObjectMeta: metadata}, options)
		if err == nil {
			return errors.New("the API server has not called the test's webhook")
		}
		if strings.Contains(err.Error(), answer) {
			return nil
		}
		if _, cause, failed := strings.Cut(err.Error(), `failed calling webhook "`+webhookName+`": `); failed {
			return &UnreachableError{Port: p.Port, Cause: strings.TrimPrefix(cause, "failed to call webhook: ")}
		}
		return err
	})
}

// retry calls a function until it succeeds, and starts no attempt after the limit. It returns the last error.
func retry(ctx context.Context, limit time.Duration, attempt func(context.Context) error) error {
	for end := time.Now().Add(limit); ; {
		err := attempt(ctx)
		if err == nil || time.Now().After(end) || !wait.For(ctx, pollInterval) {
			return err
		}
	}
}

func (p Probe) pod(metadata metav1.ObjectMeta, credentials []byte) *corev1.Pod {
	replica := p.Replicas.Containers[0]
	listening := corev1.ProbeHandler{TCPSocket: &corev1.TCPSocketAction{Port: intstr.FromInt32(int32(p.Port))}}
	metadata = *metadata.DeepCopy()
	othermesh.KeepAway(&metadata)
	return &corev1.Pod{ObjectMeta: metadata, Spec: corev1.PodSpec{
		RestartPolicy:                 corev1.RestartPolicyNever,
		AutomountServiceAccountToken:  new(false),
		TerminationGracePeriodSeconds: new(int64(0)),
		HostNetwork:                   p.Replicas.HostNetwork,
		SecurityContext:               p.Replicas.SecurityContext,
		NodeSelector:                  p.Replicas.NodeSelector,
		Tolerations:                   p.Replicas.Tolerations,
		ImagePullSecrets:              p.Replicas.ImagePullSecrets,
		Containers: []corev1.Container{{
			Name:            "federator",
			Image:           replica.Image,
			ImagePullPolicy: replica.ImagePullPolicy,
			Args:            []string{Command, ":" + strconv.Itoa(p.Port)},
			Env:             []corev1.EnvVar{{Name: CredentialsVariable, Value: string(credentials)}},
			Ports:           []corev1.ContainerPort{{ContainerPort: int32(p.Port)}},
			ReadinessProbe:  &corev1.Probe{ProbeHandler: listening, PeriodSeconds: 1},
			Resources:       replica.Resources,
			SecurityContext: replica.SecurityContext,
		}},
	}}
}

func (p Probe) service(metadata metav1.ObjectMeta) *corev1.Service {
	ports := []corev1.ServicePort{{Port: 443, TargetPort: intstr.FromInt32(int32(p.Port))}}
	return &corev1.Service{ObjectMeta: metadata, Spec: corev1.ServiceSpec{Selector: metadata.Labels, Ports: ports}}
}

// policy opens the port as that of the replicas does, in case the namespace denies by default.
func (p Probe) policy(metadata metav1.ObjectMeta) *networkingv1.NetworkPolicy {
	return &networkingv1.NetworkPolicy{ObjectMeta: metadata, Spec: networkingv1.NetworkPolicySpec{
		PodSelector: metav1.LabelSelector{MatchLabels: metadata.Labels},
		Ingress:     []networkingv1.NetworkPolicyIngressRule{{Ports: []networkingv1.NetworkPolicyPort{{Port: new(intstr.FromInt32(int32(p.Port)))}}}},
	}}
}

const webhookName = "test.federator.dev"

func (p Probe) webhook(metadata metav1.ObjectMeta, certificate []byte) *admissionv1.MutatingWebhookConfiguration {
	return &admissionv1.MutatingWebhookConfiguration{ObjectMeta: metadata, Webhooks: []admissionv1.MutatingWebhook{{
		Name:                    webhookName,
		AdmissionReviewVersions: []string{"v1"},
		SideEffects:             new(admissionv1.SideEffectClassNone),
		TimeoutSeconds:          new(int32(5)),
		ObjectSelector:          &metav1.LabelSelector{MatchLabels: metadata.Labels},
		ClientConfig: admissionv1.WebhookClientConfig{
			Service:  &admissionv1.ServiceReference{Namespace: p.Target.Namespace, Name: metadata.Name},
			CABundle: certificate,
		},
		Rules: []admissionv1.RuleWithOperations{{
			Operations: []admissionv1.OperationType{admissionv1.Create},
			Rule:       admissionv1.Rule{APIGroups: []string{""}, APIVersions: []string{"v1"}, Resources: []string{"configmaps"}},
		}},
	}}}
}

// objects has a function that deletes each object of a test.
type objects []func(context.Context) error

type client[T metav1.Object] interface {
	Create(context.Context, T, metav1.CreateOptions) (T, error)
	Delete(context.Context, string, metav1.DeleteOptions) error
}

// create creates an object, and notes it unless the API server has definitely refused it.
func create[T metav1.Object](ctx context.Context, made *objects, c client[T], o T) error {
	_, err := c.Create(ctx, o, metav1.CreateOptions{})
	if apierrors.IsAlreadyExists(err) { // the answer to an earlier attempt was lost
		return nil
	}
	if !apierrors.IsForbidden(err) && !apierrors.IsInvalid(err) {
		*made = append(*made, func(ctx context.Context) error {
			if err := c.Delete(ctx, o.GetName(), metav1.DeleteOptions{}); err != nil && !apierrors.IsNotFound(err) {
				return fmt.Errorf("delete the objects with the label %s: %w", label, err)
			}
			return nil
		})
	}
	return err
}

// remove also works after ctx has ended.
func (made *objects) remove(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 30*time.Second)
	defer cancel()
	for _, remove := range *made {
		err = errors.Join(err, remove(ctx))
	}
	return err
}
