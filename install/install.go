package install

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/yaml"
	"k8s.io/client-go/discovery/cached/memory"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/restmapper"

	"github.com/federator/federator/kube/installed"
	"github.com/federator/federator/kube/laptop"
	"github.com/federator/federator/kube/pod"
	"github.com/federator/federator/replica/v1alpha1"
)

// fieldManager is the name under which the command line writes.
const fieldManager = "federator"

// Install applies CRDs and then manifests, both in YAML, with server-side apply. It is idempotent. It updates federator's own
// CRDs, but only creates other CRDs, because an existing one has another owner.
//
// A field that another manager has changed is a conflict, and returns an error, with these exceptions:
//   - An edited agent configuration is kept.
//   - The StatefulSet fields in forcedFields, such as [Scale], are overwritten, because the user passed them explicitly.
//   - A Deployment's replica count is overwritten, and so are the webhook selectors that AKS has edited.
func Install(ctx context.Context, c *laptop.Cluster, crds, manifests []byte, progress func(string), forcedFields ...string) error {
	kinds, err := Objects(crds)
	if err != nil {
		return err
	}
	for _, crd := range kinds {
		if err := installCRD(ctx, c, crd, progress); err != nil {
			return err
		}
	}
	objects, err := objectsInApplyOrder(manifests)
	if err != nil {
		return err
	}
	unwanted, err := unwantedOptional(ctx, c, objects)
	if err != nil {
		return err
	}
	if err := deleteWebhook(ctx, unwanted, progress); err != nil {
		return err
	}
	mapper := restmapper.NewDeferredDiscoveryRESTMapper(memory.NewMemCacheClient(c.Core.Discovery()))
	for i := range objects {
		o := &objects[i]
		hadAgentConfig := hasAgentConfig(o)
		resource, err := resourceOf(c, mapper, o)
		if err == nil {
			_, err = applyObject(ctx, resource, o, metav1.ApplyOptions{FieldManager: fieldManager}, forcedFields)
		}
		if hadAgentConfig && !hasAgentConfig(o) { // applyObject has dropped the key after a conflict
			progress(agentConfigKey + " of ConfigMap " + o.GetName() + " was edited by another field manager, and is left unchanged")
		}
		if err != nil {
			return fmt.Errorf("apply %s %s in %s: %w", o.GetKind(), o.GetName(), c.Context, withAdvice(err, o.GetKind()))
		}
		progress("applied " + o.GetKind() + " " + o.GetName())
	}
	return nil
}

// Scale is the field of the StatefulSet that kubectl scale and unlink change, too.
const Scale = ".spec.replicas"

func conflictsOnlyOn(err error, fields []string) bool {
	return everyConflict(err, func(cause metav1.StatusCause) bool { return slices.Contains(fields, cause.Field) })
}

// conflictsOnlyWithAKS reports whether err is an apply conflict on the selectors that AKS has edited. It edits those
// of every webhook without the annotation admissions.enforcer/disabled, which release 0.5.0 lacked.
func conflictsOnlyWithAKS(err error) bool {
	return everyConflict(err, func(cause metav1.StatusCause) bool {
		return strings.Contains(cause.Message, `"admissionsenforcer"`) && strings.HasSuffix(cause.Field, ".namespaceSelector")
	})
}

func everyConflict(err error, expected func(metav1.StatusCause) bool) bool {
	var refused apierrors.APIStatus
	if !apierrors.IsConflict(err) || !errors.As(err, &refused) || refused.Status().Details == nil || len(refused.Status().Details.Causes) == 0 {
		return false
	}
	return !slices.ContainsFunc(refused.Status().Details.Causes, func(cause metav1.StatusCause) bool {
		return cause.Type != metav1.CauseTypeFieldManagerConflict || !expected(cause)
	})
}

// agentConfigKey is the ConfigMap key of the agent's configuration, which users may edit.
const agentConfigKey = "agent.yaml"

func hasAgentConfig(o *unstructured.Unstructured) bool {
	_, has, err := unstructured.NestedString(o.Object, "data", agentConfigKey)
	return o.GetKind() == "ConfigMap" && has && err == nil
}

func withAdvice(err error, kind string) error {
	switch {
	case apierrors.IsConflict(err):
		return fmt.Errorf("%w; another field manager has changed these fields: revert that change, "+
			"or overwrite it by piping the output of federator manifests into kubectl apply --server-side --force-conflicts", err)
	case meta.IsNoMatchError(err) && kind == "ServiceMonitor":
		return fmt.Errorf("%w; install the Prometheus operator first, or omit --service-monitor", err)
	case apierrors.IsInvalid(err) && kind == "StatefulSet":
		return fmt.Errorf("%w; some fields of an existing StatefulSet cannot be changed, including its volume claim templates", err)
	}
	return err
}

// installCRD creates a missing CRD, or updates one of federator's own, and waits until it is established.
func installCRD(ctx context.Context, c *laptop.Cluster, crd unstructured.Unstructured, progress func(string)) (err error) {
	resource := c.Dynamic.Resource(installed.Definitions())
	if strings.HasSuffix(crd.GetName(), "."+v1alpha1.Group) {
		_, err = resource.Apply(ctx, crd.GetName(), &crd, metav1.ApplyOptions{FieldManager: fieldManager})
	} else if _, err = resource.Create(ctx, &crd, metav1.CreateOptions{FieldManager: fieldManager}); apierrors.IsAlreadyExists(err) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("CustomResourceDefinition %s in %s: %w", crd.GetName(), c.Context, withAdvice(err, crd.GetKind()))
	}
	progress("applied CustomResourceDefinition " + crd.GetName())
	return poll(ctx, func(ctx context.Context) (string, error) {
		o, err := resource.Get(ctx, crd.GetName(), metav1.GetOptions{})
		if err != nil {
			return "", err
		}
		conditions, _, _ := unstructured.NestedSlice(o.Object, "status", "conditions") // a new CRD has no conditions yet
		for _, v := range conditions {
			if m, ok := v.(map[string]any); ok && m["type"] == "Established" && m["status"] == "True" {
				return "", nil
			}
		}
		return "CustomResourceDefinition " + crd.GetName() + " to be served", nil
	}, progress)
}

func resourceOf(c *laptop.Cluster, mapper meta.RESTMapper, o *unstructured.Unstructured) (dynamic.ResourceInterface, error) {
	kind := o.GroupVersionKind()
	mapping, err := mapper.RESTMapping(kind.GroupKind(), kind.Version)
	if err != nil {
		return nil, err
	}
	if mapping.Scope.Name() == meta.RESTScopeNameNamespace {
		return c.Dynamic.Resource(mapping.Resource).Namespace(o.GetNamespace()), nil
	}
	return c.Dynamic.Resource(mapping.Resource), nil
}

// applyObject applies one object and returns the result. After a conflict, it retries without the
// agent configuration, or with force if only forcedFields, or the edits of AKS, conflict.
func applyObject(ctx context.Context, resource dynamic.ResourceInterface, o *unstructured.Unstructured,
	options metav1.ApplyOptions, forcedFields []string) (*unstructured.Unstructured, error) {
	applied, err := resource.Apply(ctx, o.GetName(), o, options)
	switch {
	case apierrors.IsConflict(err) && hasAgentConfig(o):
		unstructured.RemoveNestedField(o.Object, "data", agentConfigKey)
	case o.GetKind() == "StatefulSet" && conflictsOnlyOn(err, forcedFields):
		options.Force = true
	case o.GetKind() == "Deployment" && conflictsOnlyOn(err, []string{Scale}): // the count comes from a flag, or from the cluster
		options.Force = true
	case o.GetKind() == "MutatingWebhookConfiguration" && conflictsOnlyWithAKS(err):
		options.Force = true
	default:
		return applied, err
	}
	return resource.Apply(ctx, o.GetName(), o, options)
}

// Objects reads the objects of a YAML text.
func Objects(text []byte) ([]unstructured.Unstructured, error) {
	var out []unstructured.Unstructured
	decoder := yaml.NewYAMLOrJSONDecoder(bytes.NewReader(text), 4096)
	for {
		o := unstructured.Unstructured{}
		err := decoder.Decode(&o.Object)
		if errors.Is(err, io.EOF) {
			return out, nil
		}
		if err != nil {
			return nil, fmt.Errorf("manifests: %w", err)
		}
		if len(o.Object) > 0 {
			out = append(out, o)
		}
	}
}

// MayInstall returns an error if the cluster already has an installation with another region, cluster name or trust domain.
// trustDomain is "" unless one is to be created. recipient is the public recovery key, or "" if the key does not exist yet.
func MayInstall(f *Facts, region, cluster, trustDomain, recipient string) error {
	// f.Agent is a replica's status, or nil if none responds. f.Founding is the trust domain that the cluster is set to create.
	changesNames := f.Installed && f.Region != "" && (f.Region != region || f.Cluster != cluster)
	runsWithNewNames := f.Agent.GetSelf().GetRegion() == region && f.Agent.GetSelf().GetCluster() == cluster
	trustDomainUnknown := f.Installed && f.Founding == "" && f.Agent == nil
	switch {
	case changesNames && !runsWithNewNames: // the settings may be corrected to the names that the replicas really have
		return fmt.Errorf("context %s is installed as region %s, cluster %s, which cannot become region %s, cluster %s; "+
			"remove it first (%s)", f.Context, f.Region, f.Cluster, region, cluster, f.at().Federator("unlink", "--from CLUSTER --uninstall"))
	case trustDomain == "":
		return nil
	case f.holdsKeptReplicas():
		return fmt.Errorf("context %s still has the volumes of an earlier installation, "+
			"which would resume its federation instead of creating %s; to resume it, omit --trust-domain and the key; otherwise %s",
			f.Context, trustDomain, f.at().DiscardVolumes())
	case f.Agent != nil && f.trustDomain() != trustDomain:
		return fmt.Errorf("context %s is a member of %s, so it cannot create the trust domain %s", f.Context, f.trustDomain(), trustDomain)
	case f.Founding != "" && f.Founding != trustDomain:
		return fmt.Errorf("context %s is configured to create the trust domain %s, not %s", f.Context, f.Founding, trustDomain)
	case trustDomainUnknown && f.Secret != nil: // the Secret holds a join token
		return fmt.Errorf("context %s is joining a federation, so it cannot create the trust domain %s", f.Context, trustDomain)
	case trustDomainUnknown && f.mayBeMember():
		return fmt.Errorf("context %s: the replicas do not respond (%s), so they may already belong to a trust domain, "+
			"and %s would be a second one; find the cause with %s, and start them with %s; "+
			"to discard the installation and its data instead, remove the cluster (%s, or, if it is the only cluster, kubectl delete namespace %s)",
			f.Context, cmp.Or(f.NoAnswer, "the cause is unknown"), trustDomain, f.at().Federator("check", ""),
			f.at().Federator("install", "without --trust-domain and the key"), f.at().Federator("unlink", "--from CLUSTER --uninstall"), f.Namespace)
	case f.Founding != "" && recipient != strings.TrimSpace(f.Recipient):
		return f.wrongKeyError(recipient)
	case f.Founding == "" && f.Agent != nil:
		return fmt.Errorf("context %s has already joined %s, which another cluster created; omit --trust-domain and the recovery key", f.Context, trustDomain)
	}
	return nil
}

// mayBeMember reports whether unresponsive replicas may belong to a trust domain. If a member
// has ever run here (f.Ran), any replica that is not waiting for a token may be one.
func (f *Facts) mayBeMember() bool {
	waiting := 0
	for _, p := range f.Pods {
		if p.Waits {
			waiting++
		}
	}
	return f.Ran && waiting < max(f.Replicas, 1) // a StatefulSet that is scaled to zero may still have a member's disks
}

func (f *Facts) wrongKeyError(recipient string) error {
	found := "the key for " + recipient
	instead := "omit --trust-domain and the key to keep the existing one"
	if recipient == "" {
		found = "no such file"
	}
	if !f.Founded {
		instead = "if the trust domain has not been created yet, start over: " + f.at().KubectlInNamespace("delete configmap "+pod.InitName)
	}
	return fmt.Errorf("context %s: expected the recovery key of %s, whose public key is %s, found %s; pass the original key, or %s",
		f.Context, f.Founding, strings.TrimSpace(f.Recipient), found, instead)
}

// AwaitInstalled waits until all replicas are ready. If the cluster has not joined a
// federation, it waits only until the first pod is waiting for a token. It returns immediately
// for a paused installation, and with an error if the volumes of an earlier installation override its settings.
func AwaitInstalled(ctx context.Context, c *laptop.Cluster, progress func(string)) (Facts, error) {
	var f Facts
	var allReady time.Time
	err := poll(ctx, func(ctx context.Context) (string, error) {
		f = Again(ctx, c)
		if err := f.overriddenByVolumes(); err != nil {
			return "", err
		}
		waiting := f.awaited()
		if name := f.unrecordedUpgrade(); waiting == "" && name != "" {
			if allReady = cmp.Or(allReady, time.Now()); time.Since(allReady) < recordWait {
				return "the region to record the release of " + name, nil
			}
		}
		if waiting == "" || f.Unreachable != "" {
			return waiting, nil
		}
		return waiting, replaceStalePods(ctx, c, &f, progress)
	}, progress)
	return f, err
}

// recordWait limits the wait for [Facts.unrecordedUpgrade], because a region without a quorum records nothing.
const recordWait = 20 * time.Second

// unrecordedUpgrade returns a replica of this cluster that its region still lists with another protocol than the pods have, or "".
// A pod can be ready before it has told the leader, and the next command would then refuse what needs the new release.
func (f *Facts) unrecordedUpgrade() string {
	for _, m := range f.replicasOf(f.Agent.GetSelf().GetCluster()) {
		if r := m.GetReplica(); r.GetMaxProtocol() < f.Agent.GetBuild().GetMaxProtocol() {
			return r.GetName()
		}
	}
	return ""
}

func replaceStalePods(ctx context.Context, c *laptop.Cluster, f *Facts, progress func(string)) error {
	for _, p := range f.stalePods() {
		if err := replace(ctx, c, p); err != nil {
			return err
		}
		progress("pod " + p.Name + " was stuck with the previous configuration, and is being recreated")
	}
	return nil
}

// awaited returns what an installation is waiting for, or "" if it is running or paused. f.Current counts the up-to-date pods.
func (f *Facts) awaited() string {
	switch {
	case f.Unreachable != "":
		return "the API server: " + f.Unreachable
	case f.Installed && f.Replicas == 0:
		return ""
	case slices.ContainsFunc(f.Pods, f.staleNetwork):
		return "the pods to restart in the network " + f.networkName()
	case f.Agent == nil && f.Founding == "" && f.Waits: // nothing more happens until join provides a token
		return ""
	case f.Agent != nil && f.Agent.GetReady() && f.Ready >= f.Replicas && f.Current >= f.Replicas:
		return cmp.Or(f.gateway.awaited(f.GatewayReplicas), f.ingress.Awaited())
	}
	message := fmt.Sprintf("all %d replicas to be ready: %d are", f.Replicas, f.Ready)
	if f.Revision != "" && f.Current < f.Replicas {
		message += fmt.Sprintf(", and %d still have the previous configuration", f.Replicas-f.Current)
	}
	return message + parenthesized(podList(f.Pods).firstStuck())
}

// stalePods returns the stuck pods of an older revision. A StatefulSet's rolling update waits for each pod to become ready, and
// no pod is ready before the first one has joined. A pod with a wrong image, or one that waits for a load balancer that is no
// longer wanted, would therefore block the update permanently.
func (f *Facts) stalePods() []Pod {
	if f.Revision == "" { // the StatefulSet controller has not observed the new spec yet
		return nil
	}
	return slices.DeleteFunc(slices.Clone(f.Pods), func(p Pod) bool {
		stuck := p.Trouble != "" || (p.usesOldBalancer(f.Expose) && f.Ready == 0) || f.staleNetwork(p)
		return p.Ready || !stuck || p.Trouble == installed.Terminating || p.Revision == f.Revision
	})
}

// replace deletes a pod, so that its StatefulSet recreates it.
func replace(ctx context.Context, c *laptop.Cluster, p Pod) error {
	err := c.Core.CoreV1().Pods(c.Namespace).Delete(ctx, p.Name, metav1.DeleteOptions{Preconditions: metav1.NewUIDPreconditions(p.UID)})
	return deleteError("pod "+p.Name+" in "+c.Context, err)
}

func parenthesized(s string) string {
	if s == "" {
		return ""
	}
	return " (" + s + ")"
}
