package probe

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/federator/federator/install/components"
	"github.com/federator/federator/kube/laptop"
	"github.com/federator/federator/kube/othermesh"
	"github.com/federator/federator/mesh/inject"
)

const (
	// runLabel has the ID of the run that created a namespace, and lifetimeAnnotation how long that run may take.
	runLabel           = "federator.dev/probe"
	lifetimeAnnotation = "federator.dev/probe-lifetime"
	podLabel           = "app.kubernetes.io/instance"
	// The two ports differ, so that a client which got a pod's address instead of the clusterset IP fails.
	servicePort, targetPort = 80, 8080
	// requestTimeout limits the requests that an interruption must not cancel.
	requestTimeout = 15 * time.Second
)

// prepare reads the installation, and creates the namespace with all that the first pod needs.
func (c *cluster) prepare(ctx context.Context) error {
	set, err := c.Core.AppsV1().StatefulSets(c.Namespace).Get(ctx, "federator", metav1.GetOptions{})
	if err != nil {
		return fmt.Errorf("cannot read the installation: %w", explainDenial(err))
	}
	c.replica = set.Spec.Template.Spec
	c.sidecars = components.SidecarsOf(set, nil)
	if c.inProbe, err = laptop.New(c.Config, laptop.Access{Context: c.Context, Namespace: c.run.Namespace}); err != nil {
		return err
	}
	c.removeAbandoned(ctx)
	for _, create := range []func(context.Context) error{c.createNamespace, c.createAccounts, c.copyPullSecrets} {
		if err := create(ctx); err != nil {
			return explainDenial(err)
		}
	}
	return nil
}

func (c *cluster) createNamespace(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	level := "restricted"
	if c.sidecars.Enabled && !c.sidecars.UsesCNI() {
		level = "privileged" // the sidecar needs NET_ADMIN to install its capture rules
	}
	// A cancelled request could create the namespace after the removal has found none.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), requestTimeout)
	defer cancel()
	_, err := c.Core.CoreV1().Namespaces().Create(ctx, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{
		Name:        c.run.Namespace,
		Labels:      map[string]string{runLabel: c.run.id, "pod-security.kubernetes.io/enforce": level},
		Annotations: map[string]string{lifetimeAnnotation: c.run.lifetime.String()},
	}}, metav1.CreateOptions{})
	c.mayExist = !apierrors.IsForbidden(err)
	if apierrors.IsAlreadyExists(err) {
		return advise(err, "the probe deletes its namespace, so it uses none that exists; pass another name with --probe-namespace, and each cluster only once")
	}
	return err
}

// createAccounts creates the service accounts. That of the pod without a sidecar may delete the namespace, and nothing else.
func (c *cluster) createAccounts(ctx context.Context) error {
	namespace := c.run.Namespace
	for _, name := range []string{plainPod, injectedPod} {
		account := &corev1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Name: name}}
		if _, err := c.Core.CoreV1().ServiceAccounts(namespace).Create(ctx, account, metav1.CreateOptions{}); err != nil {
			return err
		}
	}
	named := metav1.ObjectMeta{Name: "delete-namespace"}
	_, err := c.Core.RbacV1().Roles(namespace).Create(ctx, &rbacv1.Role{ObjectMeta: named, Rules: []rbacv1.PolicyRule{
		{APIGroups: []string{""}, Resources: []string{"namespaces"}, ResourceNames: []string{namespace}, Verbs: []string{"delete"}},
	}}, metav1.CreateOptions{})
	if err != nil {
		return err
	}
	_, err = c.Core.RbacV1().RoleBindings(namespace).Create(ctx, &rbacv1.RoleBinding{
		ObjectMeta: named,
		RoleRef:    rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "Role", Name: named.Name},
		Subjects:   []rbacv1.Subject{{Kind: rbacv1.ServiceAccountKind, Name: plainPod, Namespace: namespace}},
	}, metav1.CreateOptions{})
	return err
}

// copyPullSecrets copies the pull secrets of the replicas, which may also come from their service account.
func (c *cluster) copyPullSecrets(ctx context.Context) error {
	wanted := c.replica.ImagePullSecrets
	if len(wanted) == 0 {
		if account, err := c.Core.CoreV1().ServiceAccounts(c.Namespace).Get(ctx, c.replica.ServiceAccountName, metav1.GetOptions{}); err == nil {
			wanted = account.ImagePullSecrets
		}
	}
	c.replica.ImagePullSecrets = nil
	for _, reference := range wanted {
		secret, err := c.Core.CoreV1().Secrets(c.Namespace).Get(ctx, reference.Name, metav1.GetOptions{})
		switch {
		case apierrors.IsNotFound(err): // the kubelet ignores it too
			continue
		case err != nil:
			return err
		case !isPullSecret(secret) || slices.Contains(c.replica.ImagePullSecrets, reference):
			continue
		}
		duplicate := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: secret.Name}, Type: secret.Type, Data: secret.Data}
		if _, err := c.Core.CoreV1().Secrets(c.run.Namespace).Create(ctx, duplicate, metav1.CreateOptions{}); err != nil {
			return err
		}
		c.replica.ImagePullSecrets = append(c.replica.ImagePullSecrets, reference)
	}
	return nil
}

// isPullSecret is false for the secret that OpenShift generates for each service account, which holds that account's token.
func isPullSecret(s *corev1.Secret) bool {
	generated := s.Annotations[corev1.ServiceAccountNameKey] != "" || s.Annotations["openshift.io/internal-registry-auth-token.service-account"] != ""
	return s.Type == corev1.SecretTypeDockerConfigJson || s.Type == corev1.SecretTypeDockercfg && !generated
}

// pod returns a pod that the Pod Security Standard "restricted" admits. It has the user of the replicas, which have none on OpenShift.
func (c *cluster) pod(name string) *corev1.Pod {
	security := &corev1.PodSecurityContext{RunAsNonRoot: new(true), SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault}}
	if replica := c.replica.SecurityContext; replica != nil {
		security.RunAsUser = replica.RunAsUser
		security.RunAsGroup = replica.RunAsGroup
	}
	injection := inject.Enabled
	args := []string{Command, Serve, c.word(name)}
	if name == plainPod {
		injection = inject.Disabled
		args = append(args, c.run.Namespace, c.run.lifetime.String())
	}
	replica := c.replica.Containers[max(0, slices.IndexFunc(c.replica.Containers, func(c corev1.Container) bool { return c.Name == "federator" }))]
	metadata := metav1.ObjectMeta{
		Name:   name,
		Labels: map[string]string{"app.kubernetes.io/name": "federator-probe", podLabel: name, inject.InjectLabel: injection},
	}
	othermesh.KeepAway(&metadata)
	return &corev1.Pod{
		ObjectMeta: metadata,
		Spec: corev1.PodSpec{
			ServiceAccountName:            name,
			AutomountServiceAccountToken:  new(name == plainPod),
			RestartPolicy:                 corev1.RestartPolicyNever,
			ActiveDeadlineSeconds:         new(int64((c.run.lifetime + deletionPatience).Seconds())),
			TerminationGracePeriodSeconds: new(int64(1)),
			SecurityContext:               security,
			NodeSelector:                  c.replica.NodeSelector,
			Tolerations:                   c.replica.Tolerations,
			ImagePullSecrets:              c.replica.ImagePullSecrets,
			Containers: []corev1.Container{{
				Name:                     "federator",
				Image:                    replica.Image,
				ImagePullPolicy:          replica.ImagePullPolicy,
				Args:                     args,
				Ports:                    []corev1.ContainerPort{{Name: "http", ContainerPort: targetPort}},
				TerminationMessagePolicy: corev1.TerminationMessageFallbackToLogsOnError,
				ReadinessProbe: &corev1.Probe{
					ProbeHandler:   corev1.ProbeHandler{HTTPGet: &corev1.HTTPGetAction{Port: intstr.FromInt32(targetPort)}},
					PeriodSeconds:  1,
					TimeoutSeconds: 5,
				},
				Resources: corev1.ResourceRequirements{
					Requests: corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("10m"), corev1.ResourceMemory: resource.MustParse("64Mi")},
					Limits:   corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("256Mi")},
				},
				SecurityContext: &corev1.SecurityContext{
					AllowPrivilegeEscalation: new(false),
					ReadOnlyRootFilesystem:   new(true),
					Capabilities:             &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
				},
			}},
		},
	}
}

func (c *cluster) serviceOf(pod string) *corev1.Service {
	return &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Name: c.service(pod)},
		Spec: corev1.ServiceSpec{
			Selector: map[string]string{podLabel: pod},
			Ports:    []corev1.ServicePort{{Name: "http", Port: servicePort, TargetPort: intstr.FromInt32(targetPort)}},
		},
	}
}

// createAccessPolicy lets only the injected pods call this cluster's. That also holds under a default deny. An
// MTLSPolicy would not do, because its requirement outlasts the object.
func (c *cluster) createAccessPolicy(ctx context.Context) error {
	policies := schema.GroupVersionResource{Group: "federator.dev", Version: "v1alpha1", Resource: "accesspolicies"}
	_, err := c.Dynamic.Resource(policies).Namespace(c.run.Namespace).Create(ctx, &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": policies.GroupVersion().String(),
		"kind":       "AccessPolicy",
		"metadata":   map[string]any{"name": c.service(injectedPod)},
		"spec": map[string]any{
			"targetRefs": []any{map[string]any{"kind": "Service", "name": c.service(injectedPod)}},
			"allow":      []any{map[string]any{"name": "probe", "callers": []any{c.run.Namespace + "/" + injectedPod}}},
		},
	}}, metav1.CreateOptions{})
	if err != nil {
		return fmt.Errorf("cannot create an AccessPolicy: %w", explainDenial(err))
	}
	return nil
}

// remove deletes the namespace if this run has created it, even if ctx has ended. Otherwise it also waits until the
// namespace is gone.
func (c *cluster) remove(ctx context.Context) error {
	if !c.mayExist {
		return nil
	}
	namespaces := c.Core.CoreV1().Namespaces()
	own := metav1.ListOptions{LabelSelector: runLabel + "=" + c.run.id}
	uninterrupted, cancel := context.WithTimeout(context.WithoutCancel(ctx), requestTimeout)
	defer cancel()
	err := retry(uninterrupted, func() error {
		list, err := namespaces.List(uninterrupted, own)
		if err == nil && len(list.Items) > 0 {
			err = c.delete(uninterrupted, &list.Items[0])
		}
		return explainDenial(err)
	})
	if err != nil {
		return err
	}
	waiting, cancel := context.WithTimeout(ctx, max(c.run.StepTimeout, time.Minute))
	defer cancel()
	err = retry(waiting, func() error {
		list, err := namespaces.List(waiting, own)
		if err == nil && len(list.Items) > 0 {
			return errors.New("it is still terminating; its status says why")
		}
		return err
	})
	if ctx.Err() != nil {
		return nil // Kubernetes finishes the deletion
	}
	return err
}

func (c *cluster) delete(ctx context.Context, n *corev1.Namespace) error {
	if n.DeletionTimestamp != nil {
		return nil
	}
	err := c.Core.CoreV1().Namespaces().Delete(ctx, n.Name, metav1.DeleteOptions{Preconditions: &metav1.Preconditions{UID: &n.UID}})
	if apierrors.IsNotFound(err) {
		return nil
	}
	return err
}

// removeAbandoned deletes the namespaces of earlier runs that were killed before their pod had started.
func (c *cluster) removeAbandoned(ctx context.Context) {
	list, err := c.Core.CoreV1().Namespaces().List(ctx, metav1.ListOptions{LabelSelector: runLabel})
	if err != nil {
		return // the next request reports the cause
	}
	for i := range list.Items {
		n := &list.Items[i]
		if lifetime, err := time.ParseDuration(n.Annotations[lifetimeAnnotation]); err == nil && time.Since(n.CreationTimestamp.Time) > lifetime {
			_ = c.delete(ctx, n) // the next run tries again
		}
	}
}
