package probe

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	mcs "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/kube/installed"
	"github.com/federator/federator/kube/laptop"
	"github.com/federator/federator/mesh/inject"
)

// The names of a cluster's two pods, and of their service accounts.
const (
	plainPod    = "plain"
	injectedPod = "injected"
)

// cluster is the part of a run in one cluster. Other clusters read its fields only in a later step than the one that sets them.
type cluster struct {
	*laptop.Cluster
	run   *run
	at    installed.Target
	index int
	found feature.Problems
	// replica is the template of the replicas' pods, and sidecars are their settings.
	replica  corev1.PodSpec
	sidecars inject.Installation
	// inProbe runs programs in the probe's namespace.
	inProbe *laptop.Cluster
	// mayExist is true once the creation of the namespace has been requested.
	mayExist bool
}

// service returns the name of the Service of one of the cluster's pods.
func (c *cluster) service(pod string) string { return fmt.Sprintf("%s-%d", pod, c.index+1) }

// host returns the clusterset name of that Service.
func (c *cluster) host(pod string) string {
	return c.service(pod) + "." + c.run.Namespace + ".svc." + c.run.Zone
}

// word returns what one of the cluster's pods answers. Pod addresses can be in use in several clusters, so that another
// pod might answer instead.
func (c *cluster) word(pod string) string { return c.run.id + "/" + c.service(pod) }

func (c *cluster) startPlainPod(ctx context.Context) error {
	if err := c.prepare(ctx); err != nil {
		return err
	}
	return advise(c.start(ctx, plainPod), "the pod has the image, pull secrets, node selector and tolerations of the replicas; "+
		"if it is only slow to start, raise --probe-timeout")
}

func (c *cluster) startInjectedPod(ctx context.Context) error {
	err := c.createAccessPolicy(ctx)
	if err == nil {
		err = c.start(ctx, injectedPod)
	}
	if err == nil {
		err = c.export(ctx, injectedPod)
	}
	return advise(err, "the API server must reach the webhook, and the nodes must be able to pull Envoy's image; see docs/mesh/sidecars.md")
}

// start creates a pod, and waits until it is ready.
func (c *cluster) start(ctx context.Context, name string) error {
	pods := c.Core.CoreV1().Pods(c.run.Namespace)
	// Admission can refuse the first pod of a namespace, as on OpenShift until the namespace has its user IDs.
	err := retry(ctx, func() error {
		_, err := pods.Create(ctx, c.pod(name), metav1.CreateOptions{})
		if apierrors.IsAlreadyExists(err) { // the response to an earlier attempt was lost
			return nil
		}
		return explainDenial(err)
	})
	if err != nil {
		return fmt.Errorf("the pod cannot be created: %w", err)
	}
	return retry(ctx, func() error {
		p, err := pods.Get(ctx, name, metav1.GetOptions{})
		switch {
		case err != nil:
			return explainDenial(err)
		case name == injectedPod && !inject.Has(p):
			return permanent{errors.New("the webhook has not given the pod a sidecar")}
		case laptop.Ready(p):
			return nil
		}
		return c.whyNotReady(ctx, p)
	})
}

// whyNotReady says why a pod is not ready. It quotes the logs, which are deleted with the pod.
func (c *cluster) whyNotReady(ctx context.Context, p *corev1.Pod) error {
	for _, s := range p.Status.ContainerStatuses {
		if ended := s.State.Terminated; ended != nil {
			return permanent{fmt.Errorf("the pod has exited with code %d: %s %s", ended.ExitCode, ended.Reason, ended.Message)}
		}
	}
	for _, s := range p.Status.InitContainerStatuses {
		if s.Ready {
			continue
		}
		if w := s.State.Waiting; w != nil && w.Message != "" && s.RestartCount == 0 {
			return fmt.Errorf("the container %s does not start: %s: %s", s.Name, w.Reason, w.Message)
		}
		options := &corev1.PodLogOptions{Container: s.Name, TailLines: new(int64(2)), LimitBytes: new(int64(4096))}
		if log, err := c.Core.CoreV1().Pods(p.Namespace).GetLogs(p.Name, options).DoRaw(ctx); err == nil && len(log) > 0 {
			return fmt.Errorf("the container %s is not ready, and logs: %s", s.Name, log)
		}
	}
	reason := installed.PodProblem(c.at.In(p.Namespace), p)
	warnings := metav1.ListOptions{FieldSelector: "type=Warning,involvedObject.name=" + p.Name}
	if events, err := c.Core.CoreV1().Events(p.Namespace).List(ctx, warnings); err == nil && len(events.Items) > 0 {
		reason += " (" + events.Items[len(events.Items)-1].Message + ")"
	}
	return errors.New("the pod is not ready: " + reason)
}

func (c *cluster) exportPlainPod(ctx context.Context) error {
	if err := c.export(ctx, plainPod); err != nil {
		return err
	}
	for _, other := range c.run.clusters {
		if _, err := other.awaitImport(ctx, c, plainPod); err != nil {
			return err
		}
	}
	return nil
}

// export exports a pod, and waits until its region has accepted that.
func (c *cluster) export(ctx context.Context, pod string) error {
	name := c.service(pod)
	if _, err := c.Core.CoreV1().Services(c.run.Namespace).Create(ctx, c.serviceOf(pod), metav1.CreateOptions{}); err != nil {
		return explainDenial(err)
	}
	exports := c.MCS.MulticlusterV1beta1().ServiceExports(c.run.Namespace)
	if _, err := exports.Create(ctx, &mcs.ServiceExport{ObjectMeta: metav1.ObjectMeta{Name: name}}, metav1.CreateOptions{}); err != nil {
		return explainDenial(err)
	}
	return advise(retry(ctx, func() error {
		export, err := exports.Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			return explainDenial(err)
		}
		for _, kind := range []mcs.ServiceExportConditionType{mcs.ServiceExportConditionValid, mcs.ServiceExportConditionReady} {
			switch condition := meta.FindStatusCondition(export.Status.Conditions, string(kind)); {
			case condition == nil:
				return errors.New("no replica has processed the ServiceExport")
			case condition.Status != metav1.ConditionTrue:
				return fmt.Errorf("the ServiceExport is not accepted: %s (%s)", condition.Message, condition.Reason)
			}
		}
		return nil
	}), "the region needs a leader; if export rules restrict the namespaces, pass one that they allow with --probe-namespace")
}

// awaitImport waits until this cluster has imported the Service of a pod, and returns its clusterset IPs.
func (c *cluster) awaitImport(ctx context.Context, from *cluster, pod string) (addresses []string, err error) {
	err = retry(ctx, func() error {
		imported, err := c.MCS.MulticlusterV1beta1().ServiceImports(c.run.Namespace).Get(ctx, from.service(pod), metav1.GetOptions{})
		switch {
		case apierrors.IsNotFound(err):
			return fmt.Errorf("%s has not imported the Service of %s", c.Context, from.Context)
		case err != nil:
			return explainDenial(err)
		case len(imported.Spec.IPs) == 0:
			return fmt.Errorf("%s has imported the Service of %s without a clusterset IP", c.Context, from.Context)
		}
		addresses = imported.Spec.IPs
		return nil
	})
	return addresses, advise(err, "both clusters must be in one federation, and their regions must reach each other; see "+c.at.Federator("status", ""))
}

func (c *cluster) resolveAll(ctx context.Context) error {
	for _, to := range c.run.clusters {
		addresses, err := c.awaitImport(ctx, to, plainPod)
		if err != nil {
			return err
		}
		if err := c.verify(ctx, plainPod, Resolve, to.host(plainPod), strings.Join(addresses, ",")); err != nil {
			if strings.Contains(err.Error(), notClustersetIP) {
				return advise(err, "the replicas do not recognize the sender of the query as part of this cluster; "+
					`if the cluster's resolver runs outside it, set dns.clusterResolvers; see docs/clients/cluster-dns.md`)
			}
			return advise(err, "run "+c.at.Federator("dns install", "")+`, or see docs/clients/cluster-dns.md`)
		}
	}
	return nil
}

func (c *cluster) callAll(ctx context.Context) error {
	for _, to := range c.run.clusters {
		action := "in one network, the pods of both clusters must be able to connect, here to TCP port 8080; " +
			"between networks, the gateways must; see the firewall rules in docs/install/networks.md"
		if to == c {
			action = "the call stays in the cluster, so check kube-proxy, and the policies that the network plugin applies to every namespace"
		}
		if err := c.call(ctx, plainPod, to, plainPod); err != nil {
			return advise(err, action)
		}
	}
	return nil
}

func (c *cluster) callAllThroughSidecar(ctx context.Context) error {
	for _, to := range c.run.clusters {
		server := plainPod
		if to.sidecars.Enabled {
			server = injectedPod
		}
		if _, err := c.awaitImport(ctx, to, server); err != nil { // an earlier query could be cached as a failure
			return err
		}
		if err := c.call(ctx, injectedPod, to, server); err != nil {
			return advise(err, "a call without a sidecar works, so look at the federation's default policies; "+
				"to probe in a namespace that they exempt, pass --probe-namespace")
		}
	}
	return nil
}

// verifyEncryption shows that only a caller's certificate can explain the answers of the injected pods. Their policy
// admits one identity, which a plaintext caller does not have. It must refuse the pod without a sidecar, and only after
// it is known to do so does a successful call prove anything.
func (c *cluster) verifyEncryption(ctx context.Context) error {
	for _, to := range c.run.clusters {
		if !to.sidecars.Enabled {
			continue
		}
		if err := c.verify(ctx, plainPod, BeRefused, to.host(injectedPod), to.word(injectedPod)); err != nil {
			return advise(fmt.Errorf("a plaintext call from %s to the injected pod of %s: %w", c.Context, to.Context, err),
				"the sidecar does not enforce its AccessPolicy: either its connections are not captured, or a default policy allows every caller")
		}
		if err := c.call(ctx, injectedPod, to, injectedPod); err != nil {
			return advise(err, "the call reached the server without the caller's certificate; "+
				"see the other problems of "+c.at.Federator("check", ""))
		}
	}
	return nil
}

// call has one of this cluster's pods call a pod of a cluster by its clusterset name.
func (c *cluster) call(ctx context.Context, client string, to *cluster, server string) error {
	if err := c.verify(ctx, client, Call, to.host(server), to.word(server)); err != nil {
		return fmt.Errorf("the call from %s to %s fails: %w", c.Context, to.Context, err)
	}
	return nil
}

// verify requires an action to succeed reliably in one of the cluster's pods.
func (c *cluster) verify(ctx context.Context, pod, action, host, want string) error {
	return verify(ctx, action, func(action string) error { return c.ask(ctx, pod, action, host, want) })
}

// ask runs [Try] in one of the cluster's pods.
func (c *cluster) ask(ctx context.Context, pod, action, host, want string) error {
	var out bytes.Buffer
	if err := c.inProbe.Exec(ctx, pod, []string{"/federator", Command, action, host, want}, laptop.Stdio{Out: &out}); err != nil {
		return fmt.Errorf("cannot run a program in the pod: %w", explainDenial(err))
	}
	if answer := strings.TrimSpace(out.String()); answer != Passed {
		return errors.New(answer)
	}
	return nil
}

// explainDenial makes a denial by RBAC permanent, and adds advice. Quotas and admission return the same status.
func explainDenial(err error) error {
	if err == nil || !strings.Contains(err.Error(), " is forbidden: User ") {
		return err
	}
	return permanent{advise(err, "--probe creates a namespace and objects in it; use an administrator's context")}
}
