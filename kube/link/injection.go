package link

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/policy/access"
	"github.com/federator/federator/internal/sidecar/inject"
)

// Problem sidecar: A sidecar of `federator mesh` cannot pull its image, crashes, or does not listen. Or an injected sidecar is not ready,
// in a pod that is over two minutes old.
//
// Problem sidecar-missing: A pod should have a [sidecar](sidecars.md#which-pods-get-a-sidecar), but was created without one. The problem
// has the restart command.
//
// Problem sidecar-label: The label `federator.dev/inject` of a namespace or a pod is neither `enabled` nor `disabled`.
//
// Problem sidecar-refused: A Deployment cannot create pods, because the webhook refuses them or cannot be reached, or a policy refuses
// their sidecar. For other workloads, see their Events.
//
// Problem sidecar-stranded: An earlier installation injected a pod, or the Service `federator-sidecars` was created again. The sidecar
// reaches no replica, and keeps its last endpoints and policies. The problem has the restart command.
//
// Problem sidecar-old: Another release injected a pod. Its sidecar keeps working, and the problem has the restart command.
//
// Problem sidecars-disabled: A namespace has the label `federator.dev/inject=enabled`, but the installation injects no sidecars.
//
// Problem sidecars-unknown: Sidecars were not fully checked, because the user of the context lacks a permission, or there are over 5,000
// pods with or without one.
//
// Problem webhook: The webhook that injects sidecars is missing, has no valid `caBundle`, or has another `failurePolicy` than `Fail`.
//
// Problem pod-security: A labelled namespace enforces the baseline or restricted Pod Security Standard, which requires [the CNI
// DaemonSet](sidecars.md#restricted-namespaces).
//
// Problem cni: That DaemonSet is missing, or is not ready on some nodes.
//
// Problem network-plugin: Cilium's socket load balancer, or Calico's connect-time load balancer, replaces a Service's address before the
// sidecar sees it.
//
// Problem port-protocol: A Service whose pods have sidecars has a port without a declared protocol, which is forwarded as TCP.

// examineInjection reports what keeps transparent sidecars from being injected, or from seeing their pods' calls.
func (f *Facts) examineInjection(l *problemList) {
	in := &f.injection
	if !f.sidecarSettings.Enabled {
		if len(in.namespaces) > 0 {
			l.note(warning, "sidecars-disabled", "sidecars for the pods of namespace "+brief.List(namespaceNames(in.namespaces), maxNamed),
				"the label "+inject.InjectLabel+" has no effect, because this installation injects no sidecars",
				f.viaChart("sidecars.enabled=true", "run "+f.federator("install", "--sidecars")))
		}
		return
	}
	f.examineWebhook(l)
	f.examineCapture(l)
	f.examineRequests(l)
	f.examineInjectedPods(l)
	f.examinePortProtocols(l)
	if in.unseen != nil {
		l.note(info, "sidecars-unknown", "to check the injection of sidecars", in.unseen.Error(),
			"see "+f.kubectl("get pods --all-namespaces -L "+inject.InjectedLabel))
	}
}

func namespaceNames(namespaces []corev1.Namespace) (names []string) {
	for _, namespace := range namespaces {
		names = append(names, namespace.Name)
	}
	return names
}

func (f *Facts) examineWebhook(l *problemList) {
	const name = "MutatingWebhookConfiguration " + inject.ConfigurationName
	reapply := f.viaChart("", "run "+f.federator("install", "")+" again")
	if f.injection.noWebhook {
		l.note(severe, "webhook", name, "none, so new pods get no sidecar", reapply)
	}
	if f.injection.webhook == nil {
		return
	}
	webhooks := f.injection.webhook.Webhooks
	if slices.ContainsFunc(webhooks, func(w admissionv1.MutatingWebhook) bool {
		return !hasValidRoot(w.ClientConfig.CABundle, f.now(time.Now()))
	}) {
		l.note(severe, "webhook", "a valid CA certificate in each caBundle of "+name, "none, so no pod that needs a sidecar can be created",
			"the replicas write it once the cluster has joined a federation; see "+f.kubectlInNamespace("logs "+firstPod)+
				", and make sure that no other tool resets the field")
	}
	for i, w := range webhooks {
		if w.FailurePolicy != nil && *w.FailurePolicy != admissionv1.Fail {
			patch := fmt.Sprintf(`'[{"op":"replace","path":"/webhooks/%d/failurePolicy","value":"Fail"}]'`, i)
			l.note(warning, "webhook", "failurePolicy Fail in the webhook "+w.Name,
				string(*w.FailurePolicy)+", so pods start without a sidecar while the replicas are down",
				f.kubectl("patch mutatingwebhookconfiguration "+inject.ConfigurationName+" --type json -p "+patch))
		}
	}
}

func hasValidRoot(bundle []byte, now time.Time) bool {
	for block, rest := pem.Decode(bundle); block != nil; block, rest = pem.Decode(rest) {
		if root, err := x509.ParseCertificate(block.Bytes); err == nil && now.Before(root.NotAfter) {
			return true
		}
	}
	return false
}

func (f *Facts) examineCapture(l *problemList) {
	in := &f.injection
	if in.socketBalancer != "" {
		l.note(severe, "network-plugin", "connections that reach the sidecar with the address of their Service",
			in.socketBalancer+" replaces that address first, so routes and traffic policies do not apply", in.socketBalancerFix)
	}
	guarded := slices.DeleteFunc(slices.Clone(in.namespaces), func(n corev1.Namespace) bool {
		level := n.Labels["pod-security.kubernetes.io/enforce"]
		return level != "baseline" && level != "restricted"
	})
	if len(guarded) > 0 && !f.sidecarSettings.UsesCNI() {
		l.note(severe, "pod-security", "pods with a sidecar to be admitted in namespace "+brief.List(namespaceNames(guarded), maxNamed),
			"its Pod Security Standard forbids the capability NET_ADMIN, which the capture mode init needs",
			f.viaChart("sidecars.capture=cni", "run "+f.federator("install", "--sidecar-capture cni")))
	}
	const expected = "a pod of the DaemonSet " + inject.DaemonSetName + " on every node"
	if in.noDaemons {
		l.note(severe, "cni", expected, "no such DaemonSet, so injected pods cannot start",
			f.viaChart("", "run "+f.federator("install", "")+" again"))
	}
	if in.daemons != nil && in.daemons.Status.NumberReady < in.daemons.Status.DesiredNumberScheduled {
		status := in.daemons.Status
		l.note(warning, "cni", expected,
			fmt.Sprintf("%d of %d are ready, and injected pods cannot start on the other nodes", status.NumberReady, status.DesiredNumberScheduled),
			"see "+f.kubectl("-n "+inject.DaemonSetNamespace+" describe pods -l app.kubernetes.io/name="+inject.DaemonSetName))
	}
}

// examineRequests reports the requests for a sidecar that are ignored or refused.
func (f *Facts) examineRequests(l *problemList) {
	in := &f.injection
	if len(in.mislabelled) > 0 {
		l.note(warning, "sidecar-label", "the value "+inject.Enabled+" or "+inject.Disabled+" in the label "+inject.InjectLabel,
			"another value, which injects no sidecar, on "+brief.List(in.mislabelled, maxNamed),
			"set "+inject.InjectLabel+"="+inject.Enabled+" on the namespace or the pod template, and replace the pods")
	}
	for _, r := range in.refused[:min(len(in.refused), maxSidecarProblems)] {
		restart := commandTarget{f.Context, r.namespace}.kubectlInNamespace("rollout restart deployment/" + r.deployment)
		l.note(severe, "sidecar-refused", "new pods of Deployment "+r.namespace+"/"+r.deployment+" to be admitted",
			fmt.Sprintf("%.600s", r.message), "fix that cause; Kubernetes tries again by itself, or at once after "+restart)
	}
}

func (f *Facts) examineInjectedPods(l *problemList) {
	eachNamespace(f.injection.missing, func(namespace string, pods []workloadPod) {
		l.note(warning, "sidecar-missing", "a sidecar in "+describePods(pods), "none, so mTLS and access policies do not protect it",
			f.replacePods(namespace, pods))
	})
	stranded := slices.DeleteFunc(slices.Clone(f.injection.injected), func(p workloadPod) bool { return f.whyStranded(p) == "" })
	eachNamespace(stranded, func(namespace string, pods []workloadPod) {
		l.note(severe, "sidecar-stranded", "a sidecar that reaches the replicas in "+describePods(pods),
			f.whyStranded(pods[0])+", so it keeps its last endpoints and policies until its certificate expires", f.replacePods(namespace, pods))
	})
	stuck := slices.DeleteFunc(slices.Clone(f.injection.injected), func(p workloadPod) bool { return !p.stuck || f.whyStranded(p) != "" })
	eachNamespace(stuck, func(namespace string, pods []workloadPod) {
		at := commandTarget{f.Context, namespace}
		l.note(severe, "sidecar", "a running sidecar in "+describePods(pods), "it is not ready",
			"see "+at.kubectlInNamespace("describe pod "+pods[0].name)+
				", and "+at.kubectlInNamespace("logs "+pods[0].name+" -c "+inject.AgentContainer))
	})
	current := f.Agent.GetSelf().GetBuild()
	if current == "" || f.Current < f.Replicas { // the replicas of an unfinished upgrade inject either release
		return
	}
	old := slices.DeleteFunc(slices.Clone(f.injection.injected), func(p workloadPod) bool { return p.release == current })
	eachNamespace(old, func(namespace string, pods []workloadPod) {
		l.note(info, "sidecar-old", "the sidecar of release "+current+" in "+describePods(pods),
			fmt.Sprintf("release %.60q, which keeps working until the pod is replaced", pods[0].release), f.replacePods(namespace, pods))
	})
}

// whyStranded says why a pod that another installation injected cannot reach this one, or returns "".
func (f *Facts) whyStranded(p workloadPod) string {
	switch current := f.injection.replicasIP; {
	case p.replicasIP != "" && current != "" && p.replicasIP != current:
		return fmt.Sprintf("it dials %.60q, but the Service %s has the address %s now", p.replicasIP, inject.ServiceName, current)
	case p.cluster != "" && f.Cluster != "" && p.cluster != f.Cluster:
		return fmt.Sprintf("it was injected for cluster %.130q, but this is cluster %s", p.cluster, f.Cluster)
	}
	return ""
}

// eachNamespace visits the pods of the first namespaces, in order. The others are reported once these are fixed.
func eachNamespace(pods []workloadPod, visit func(namespace string, pods []workloadPod)) {
	groups := byNamespace(pods)
	namespaces := slices.Sorted(maps.Keys(groups))
	for _, namespace := range namespaces[:min(len(namespaces), maxSidecarProblems)] {
		visit(namespace, groups[namespace])
	}
}

func describePods(pods []workloadPod) string {
	var names []string
	for _, p := range pods {
		names = append(names, p.name)
	}
	return "pod " + brief.List(names, 3) + " of namespace " + pods[0].namespace
}

// replacePods returns how to replace the pods of a namespace.
func (f *Facts) replacePods(namespace string, pods []workloadPod) string {
	var workloads, others, steps []string
	for _, p := range pods {
		if p.workload == "" {
			others = append(others, p.name)
		} else {
			workloads = append(workloads, p.workload)
		}
	}
	if len(workloads) > 0 {
		slices.Sort(workloads)
		restart := "rollout restart " + strings.Join(slices.Compact(workloads), " ")
		steps = append(steps, commandTarget{f.Context, namespace}.kubectlInNamespace(restart))
	}
	if len(others) > 0 {
		steps = append(steps, "delete and recreate pod "+brief.List(others, 3))
	}
	return strings.Join(steps, "\n")
}

// examinePortProtocols lists the ports that sidecars forward as TCP only because nothing says what they carry.
func (f *Facts) examinePortProtocols(l *problemList) {
	var ports []string
	for _, s := range f.injection.services {
		for _, port := range s.Spec.Ports {
			if s.Spec.ClusterIP != corev1.ClusterIPNone && isUndeclared(port) { // calls to a headless Service are never parsed
				ports = append(ports, fmt.Sprintf("%s/%s:%d", s.Namespace, s.Name, port.Port))
			}
		}
	}
	if len(ports) > 0 {
		l.note(info, "port-protocol", "a declared protocol on each port of a Service whose pods have sidecars",
			"none on "+brief.List(ports, maxSidecarProblems)+"; without a route or an HTTP access rule, such a port is forwarded as TCP, "+
				"and has no load balancing or metrics for each request",
			"set the port's appProtocol to http, grpc, kubernetes.io/h2c or tcp")
	}
}

func isUndeclared(port corev1.ServicePort) bool {
	if port.Protocol == corev1.ProtocolUDP || port.Protocol == corev1.ProtocolSCTP || port.AppProtocol != nil {
		return false
	}
	declared := access.DeclaredProtocol(port.Name, "")
	return declared != "https" && declared != "tls" && access.ProtocolOf(port.Name, "") == access.Undeclared
}
