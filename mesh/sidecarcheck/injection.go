package sidecarcheck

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

	"github.com/federator/federator/catalog/kubenames"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/kube/installed"
	"github.com/federator/federator/mesh/inject"
)

var (
	codeSidecar        = problem.Sidecars.Declare("sidecar", problem.Error|problem.Warning, "Sidecar is not running")
	codeSidecarMissing = problem.Sidecars.Declare("sidecar-missing", problem.Warning, "Pod has no sidecar",
		problem.See("../mesh/injection.md#which-pods-get-a-sidecar"))
	codeSidecarLabel     = problem.Sidecars.Declare("sidecar-label", problem.Warning, "Injection label is invalid")
	codeSidecarRefused   = problem.Sidecars.Declare("sidecar-refused", problem.Error, "Pods with a sidecar cannot be created")
	codeSidecarOld       = problem.Sidecars.Declare("sidecar-old", problem.Info, "Sidecar is from another release")
	codeSidecarsDisabled = problem.Sidecars.Declare("sidecars-disabled", problem.Warning, "Sidecars are disabled")
	codeSidecarsUnknown  = problem.Sidecars.Declare("sidecars-unknown", problem.Info, "Sidecars were not fully checked")
	codeWebhook          = problem.Sidecars.Declare("webhook", problem.Error|problem.Warning, "Injection webhook does not work",
		problem.See("../install/providers.md#the-webhook"))
	codePodSecurity = problem.Sidecars.Declare("pod-security", problem.Error|problem.Warning, "Pod security requires the CNI DaemonSet",
		problem.See("../mesh/injection.md#restricted-namespaces"))
	codeCNI           = problem.Sidecars.Declare("cni", problem.Error|problem.Warning, "CNI DaemonSet is not ready")
	codeNetworkPlugin = problem.Sidecars.Declare("network-plugin", problem.Error, "Network plugin bypasses sidecars")
	codePortProtocol  = problem.Sidecars.Declare("port-protocol", problem.Info, "Port has no declared protocol")
)

// Examine reports what keeps transparent sidecars from being injected, or from seeing their pods' calls.
func (in *injectionFacts) Examine(facts *installed.Facts) []feature.Problem {
	var out feature.Problems
	if !in.settings.Enabled {
		if len(in.namespaces) > 0 {
			out.Note(feature.Warning, codeSidecarsDisabled,
				"sidecars for the pods of namespace "+brief.List(namespaceNames(in.namespaces), installed.MaxNamed),
				"the label "+inject.InjectLabel+" has no effect, because this installation injects no sidecars",
				facts.ViaChart("sidecars.enabled=true", "run "+facts.Federator("install", "--sidecars")))
		}
		return append(out, in.examineStranded(facts)...)
	}
	in.examineWebhook(&out, facts)
	in.examineCapture(&out, facts)
	in.examineRequests(&out, facts)
	in.examineMissing(&out, facts)
	in.examineOtherMeshes(&out, facts)
	out = append(out, in.examineStranded(facts)...)
	in.examineInjectedPods(&out, facts)
	in.examineGaps(&out)
	in.examinePortProtocols(&out)
	if in.unseen != nil {
		out.Note(feature.Info, codeSidecarsUnknown, "to check the injection of sidecars", in.unseen.Error(),
			"see "+facts.Kubectl("get pods --all-namespaces -L "+inject.InjectedLabel))
	}
	return out
}

func namespaceNames(namespaces []corev1.Namespace) []string {
	return lists.Map(namespaces, func(namespace corev1.Namespace) string { return namespace.Name })
}

func (in *injectionFacts) examineWebhook(out *feature.Problems, facts *installed.Facts) {
	const name = "MutatingWebhookConfiguration " + inject.ConfigurationName
	if in.noWebhook {
		out.Note(feature.Error, codeWebhook, name, "none, so new pods get no sidecar", facts.Reinstall())
	}
	if in.webhook == nil {
		return
	}
	webhooks := in.webhook.Webhooks
	if slices.ContainsFunc(webhooks, func(w admissionv1.MutatingWebhook) bool {
		return !hasValidRoot(w.ClientConfig.CABundle, facts.Now)
	}) {
		out.Note(feature.Error, codeWebhook, "a valid CA certificate in each caBundle of "+name,
			"none, so no pod that needs a sidecar can be created",
			"the replicas write it once the cluster has joined a federation; see "+facts.KubectlInNamespace("logs federator-0")+
				", and make sure that no other tool resets the field")
	} else {
		in.examineWebhookCall(out, facts)
	}
	for i, w := range webhooks {
		if w.FailurePolicy != nil && *w.FailurePolicy != admissionv1.Fail {
			patch := fmt.Sprintf(`'[{"op":"replace","path":"/webhooks/%d/failurePolicy","value":"Fail"}]'`, i)
			out.Note(feature.Warning, codeWebhook, "failurePolicy Fail in the webhook "+w.Name,
				string(*w.FailurePolicy)+", so pods start without a sidecar while the replicas are down",
				facts.Kubectl("patch mutatingwebhookconfiguration "+inject.ConfigurationName+" --type json -p "+patch))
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

func (in *injectionFacts) examineCapture(out *feature.Problems, facts *installed.Facts) {
	if in.socketBalancer != "" {
		out.Note(feature.Error, codeNetworkPlugin, "connections that reach the sidecar with the address of their Service",
			in.socketBalancer+" replaces that address first, so routes and traffic policies do not apply", in.socketBalancerFix)
	}
	guarded := slices.DeleteFunc(slices.Clone(in.namespaces), func(n corev1.Namespace) bool {
		level := n.Labels["pod-security.kubernetes.io/enforce"]
		return level != "baseline" && level != "restricted"
	})
	constrained := slices.DeleteFunc(slices.Clone(in.namespaces), func(n corev1.Namespace) bool {
		return n.Annotations[inject.UserRangeAnnotation] == ""
	})
	if len(constrained) > 0 && len(guarded) == 0 && !in.settings.UsesCNI() {
		out.Note(feature.Warning, codePodSecurity, "pods with a sidecar to be admitted in namespace "+
			brief.List(namespaceNames(constrained), installed.MaxNamed),
			"OpenShift refuses the capture mode init, unless their service accounts may use the SCC privileged",
			facts.ViaChart("sidecars.capture=cni", "run "+facts.Federator("install", "--sidecar-capture cni")))
	}
	if len(guarded) > 0 && !in.settings.UsesCNI() {
		out.Note(feature.Error, codePodSecurity, "pods with a sidecar to be admitted in namespace "+
			brief.List(namespaceNames(guarded), installed.MaxNamed),
			"its Pod Security Standard forbids the capability NET_ADMIN, which the capture mode init needs",
			facts.ViaChart("sidecars.capture=cni", "run "+facts.Federator("install", "--sidecar-capture cni")))
	}
	const expected = "a pod of the DaemonSet " + kubenames.NodeDaemon + " on every node"
	if in.noDaemons {
		out.Note(feature.Error, codeCNI, expected, "no such DaemonSet, so injected pods cannot start", facts.Reinstall())
	}
	if in.daemons != nil && in.daemons.Status.NumberReady < in.daemons.Status.DesiredNumberScheduled {
		status := in.daemons.Status
		out.Note(feature.Warning, codeCNI, expected,
			fmt.Sprintf("%d of %d are ready, and injected pods cannot start on the other nodes", status.NumberReady,
				status.DesiredNumberScheduled),
			"see "+facts.Kubectl("-n "+in.daemons.Namespace+" describe pods -l app.kubernetes.io/name="+in.daemons.Name))
	}
}

// examineRequests reports the requests for a sidecar that are ignored or refused.
func (in *injectionFacts) examineRequests(out *feature.Problems, facts *installed.Facts) {
	if len(in.mislabelled) > 0 {
		out.Note(feature.Warning, codeSidecarLabel, "the value "+inject.Enabled+" or "+inject.Disabled+" in the label "+inject.InjectLabel,
			"another value, which injects no sidecar, on "+brief.List(in.mislabelled, installed.MaxNamed),
			"set "+inject.InjectLabel+"="+inject.Enabled+" on the namespace or the pod template, and replace the pods")
	}
	for _, r := range in.refused[:min(len(in.refused), installed.MaxProblems)] {
		restart := facts.In(r.namespace).KubectlInNamespace("rollout restart deployment/" + r.deployment)
		out.Note(feature.Error, codeSidecarRefused, "new pods of Deployment "+r.namespace+"/"+r.deployment+" to be admitted",
			fmt.Sprintf("%.600s", r.message), "fix that cause; Kubernetes tries again by itself, or at once after "+restart)
	}
}

func (in *injectionFacts) examineMissing(out *feature.Problems, facts *installed.Facts) {
	eachNamespace(in.missing, func(namespace string, pods []workloadPod) {
		out.Note(feature.Warning, codeSidecarMissing, "a sidecar in "+describePods(pods),
			"none, so mTLS and access policies do not protect it",
			replacePods(facts.Target, namespace, pods))
	})
}

func (in *injectionFacts) examineInjectedPods(out *feature.Problems, facts *installed.Facts) {
	stuck := slices.DeleteFunc(slices.Clone(in.injected), func(p workloadPod) bool { return !p.stuck || in.whyStranded(facts, p) != "" })
	eachNamespace(stuck, func(namespace string, pods []workloadPod) {
		at := facts.In(namespace)
		out.Note(feature.Error, codeSidecar, "a running sidecar in "+describePods(pods), "it is not ready",
			"see "+at.KubectlInNamespace("describe pod "+pods[0].name)+
				", and "+at.KubectlInNamespace("logs "+pods[0].name+" -c "+inject.AgentContainer))
	})
	current := facts.Release
	if current == "" { // the replicas of an unfinished upgrade inject either release
		return
	}
	old := slices.DeleteFunc(slices.Clone(in.injected), func(p workloadPod) bool { return p.release == current })
	eachNamespace(old, func(namespace string, pods []workloadPod) {
		out.Note(feature.Info, codeSidecarOld, "the sidecar of release "+current+" in "+describePods(pods),
			fmt.Sprintf("release %.60q, which runs until the pod is replaced", pods[0].release),
			replacePods(facts.Target, namespace, pods))
	})
}

// eachNamespace visits the pods of the first namespaces, in order. The others are reported once these are fixed.
func eachNamespace(pods []workloadPod, visit func(namespace string, pods []workloadPod)) {
	groups := byNamespace(pods)
	namespaces := slices.Sorted(maps.Keys(groups))
	for _, namespace := range namespaces[:min(len(namespaces), installed.MaxProblems)] {
		visit(namespace, groups[namespace])
	}
}

func describePods(pods []workloadPod) string {
	names := lists.Map(pods, func(p workloadPod) string { return p.name })
	return "pod " + brief.List(names, 3) + " of namespace " + pods[0].namespace
}

// replacePods returns how to replace the pods of a namespace.
func replacePods(at installed.Target, namespace string, pods []workloadPod) string {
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
		steps = append(steps, at.In(namespace).KubectlInNamespace(restart))
	}
	if len(others) > 0 {
		steps = append(steps, "delete and recreate pod "+brief.List(others, 3))
	}
	return strings.Join(steps, "\n")
}

// examinePortProtocols lists the ports that sidecars forward as TCP only because nothing says what they carry.
func (in *injectionFacts) examinePortProtocols(out *feature.Problems) {
	var ports []string
	for _, s := range in.services {
		for _, port := range s.Spec.Ports {
			if s.Spec.ClusterIP != corev1.ClusterIPNone && isUndeclared(port) { // calls to a headless Service are never parsed
				ports = append(ports, fmt.Sprintf("%s/%s:%d", s.Namespace, s.Name, port.Port))
			}
		}
	}
	if len(ports) > 0 {
		out.Note(feature.Info, codePortProtocol, "a declared protocol on each port of a Service whose pods have sidecars",
			"none on "+brief.List(ports, installed.MaxProblems)+
				"; without a route or an HTTP access rule, such a port is forwarded as TCP, "+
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
