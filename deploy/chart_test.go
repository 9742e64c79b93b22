package deploy

import (
	"bytes"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	"sigs.k8s.io/yaml"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/kinds/egress/gateway"
	"github.com/federator/federator/mesh/inject"
	"github.com/federator/federator/replica"
	"github.com/federator/federator/test/support/installed"
	"github.com/federator/federator/test/support/suite"
)

const recipient = "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p"

// helmProgram returns the path of Helm, or skips the test.
func helmProgram(t *testing.T) string {
	t.Helper()
	path := installed.Helm()
	if path == "" {
		t.Skip(`Helm is not installed: run "make tools"`)
	}
	return path
}

// helm runs a Helm command on the chart, with values in YAML. Neither template nor lint contacts
// a cluster.
func helm(t *testing.T, command, namespace, values string) ([]byte, error) {
	t.Helper()
	// go test caches results by the files that this process reads, and does not see those of Helm.
	err := fs.WalkDir(os.DirFS("chart"), ".", func(name string, _ fs.DirEntry, _ error) error {
		_, err := os.Stat(filepath.Join("chart", name))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), helmProgram(t), append(strings.Fields(command), "./chart", "--kube-version", "1.31.0", "--namespace", namespace, "--values", "-")...)
	var stderr bytes.Buffer
	cmd.Stdin, cmd.Stderr, cmd.Env = strings.NewReader(values), &stderr, append(os.Environ(), "KUBECONFIG="+os.DevNull)
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("helm %s: %w\n%s%s", command, err, out, &stderr)
	}
	return out, nil
}

// chartObjects returns what the chart renders, by kind and name.
func chartObjects(t *testing.T, namespace, values string) map[string]object {
	t.Helper()
	out, err := helm(t, "template", namespace, values)
	if err != nil {
		t.Fatal(err)
	}
	return parse(t, bytes.TrimPrefix(out, []byte("---\n")))
}

// remove deletes a key that must exist from a map of metadata, and the map if it becomes empty.
func remove(t *testing.T, metadata object, field, key string) any {
	t.Helper()
	value, found := at(metadata, field)[key]
	if !found {
		t.Errorf("%v: %s lacks %s", metadata["name"], field, key)
	}
	if delete(at(metadata, field), key); len(at(metadata, field)) == 0 {
		delete(metadata, field)
	}
	return value
}

// removeHelmMetadata checks and removes the labels and annotations that only the chart has.
func removeHelmMetadata(t *testing.T, o object) {
	t.Helper()
	metadata := at(o, "metadata")
	remove(t, metadata, "labels", "helm.sh/chart")
	if by := remove(t, metadata, "labels", "app.kubernetes.io/managed-by"); by != "Helm" {
		t.Errorf("%s %s is managed by %v", kindOf(o), nameOf(o), by)
	}
	switch kindOf(o) {
	case "StatefulSet":
		remove(t, at(o, "spec", "template", "metadata"), "annotations", "checksum/config")
	case "CustomResourceDefinition":
		remove(t, metadata, "annotations", "argocd.argoproj.io/sync-options")
		if policy := remove(t, metadata, "annotations", "helm.sh/resource-policy"); policy != "keep" {
			t.Errorf("helm uninstall would delete the CRD %s", nameOf(o))
		}
	}
}

func TestChartRendersTheManifestsAndTheCRDs(t *testing.T) {
	suite.Full.Require(t)
	t.Parallel()
	crds := map[string]object{}
	definitions, err := Definitions()
	if err != nil {
		t.Fatal(err)
	}
	for part := range bytes.SplitSeq(definitions, []byte("\n---\n")) {
		o := object{}
		if err := yaml.Unmarshal(part, &o); err != nil {
			t.Fatal(err)
		}
		if len(o) > 0 {
			crds[kindOf(o)+"/"+nameOf(o)] = o
		}
	}
	for values, v := range map[string]Values{
		`{region: west}`: {Region: "west", Cluster: "west", Namespace: defaultNamespace},
		`{region: "1e3", cluster: "no", storageClass: "007", trustDomain: "1.0", createBefore: 2999-01-01, recoveryRecipient: ` + recipient + `}`: {
			Region: "1e3", Cluster: "no", Namespace: "123", StorageClass: "007", TrustDomain: "1.0", CreateBefore: "2999-01-01", RecoveryRecipient: recipient},
		`{region: west, expose: hostport, ephemeral: true, replicas: 1, serviceMonitor: {enabled: true}, image: {repository: "r.example:5000/f", tag: "1.10"}}`: {
			Region: "west", Cluster: "west", Namespace: "fed", Expose: "hostport", Ephemeral: true, Replicas: 1, ServiceMonitor: true, Image: "r.example:5000/f:1.10"},
		`{region: west, cluster: a.b, expose: loadbalancer, replicas: 5, serviceMonitor: {enabled: true}, image: {digest: "sha256:` + strings.Repeat("a", 64) + `"}}`: {
			Region: "west", Cluster: "a.b", Namespace: "fed", Expose: "loadbalancer", Replicas: 5, ServiceMonitor: true, Image: "federator.invalid/federator@sha256:" + strings.Repeat("a", 64)},
		`{region: west, image: {tag: "1@sha256:` + strings.Repeat("a", 64) + `"}}`: {
			Region: "west", Cluster: "west", Namespace: "fed", Image: "federator.invalid/federator:1@sha256:" + strings.Repeat("a", 64)},
		`{region: west, network: "007", gateway: {replicas: 3, image: {repository: envoy, tag: "1"}}}`: {
			Region: "west", Cluster: "west", Namespace: "fed", Network: "007", GatewayReplicas: 3, GatewayImage: "envoy:1"},
		`{region: west, network: a, expose: hostport, image: {tag: "2"}}`: {
			Region: "west", Cluster: "west", Namespace: "fed", Network: "a", Expose: "hostport", Image: "federator.invalid/federator:2"},
		`{region: west, network: a, gateway: {replicas: 0}}`: {Region: "west", Cluster: "west", Namespace: "fed", Network: "a", NoGateway: true},
		`{region: west, paused: true}`:                       {Region: "west", Cluster: "west", Namespace: "fed", Paused: true},
		`{region: west, sidecars: {enabled: true}}`: {
			Region: "west", Cluster: "west", Namespace: "123", Sidecars: inject.Installation{Enabled: true}},
		`{region: west, network: a, expose: hostport, sidecars: {enabled: true, envoyImage: "envoy:1"}}`: {
			Region: "west", Cluster: "west", Namespace: "fed", Network: "a", Expose: "hostport",
			Sidecars: inject.Installation{Enabled: true, EnvoyImage: "envoy:1"}},
		`{region: west, network: a, image: {tag: "2"}, sidecars: {enabled: true, capture: cni, cniBinaryDir: /bin}}`: {
			Region: "west", Cluster: "west", Namespace: "fed", Network: "a", Image: "federator.invalid/federator:2",
			Sidecars: inject.Installation{Enabled: true, Capture: "cni", CNIBinaryDir: "/bin"}},
		`{region: west, network: a, openshift: true, sidecars: {enabled: true, capture: cni, webhookPort: 10250}, ingress: {enabled: true}, egressGateway: {enabled: true}}`: {
			Region: "west", Cluster: "west", Namespace: "fed", Network: "a", OpenShift: true, Egress: gateway.Installation{Enabled: true},
			Sidecars: inject.Installation{Enabled: true, Capture: "cni", WebhookPort: 10250}, Ingress: ingress.Installation{Enabled: true}},
		`{region: west, nodeDaemon: true, openshift: true}`: {Region: "west", Cluster: "west", Namespace: "123", NodeDaemon: true, OpenShift: true},
		`{region: west, network: a, nodeDaemon: true, sidecars: {enabled: true, capture: cni}}`: {
			Region: "west", Cluster: "west", Namespace: "fed", Network: "a", NodeDaemon: true,
			Sidecars: inject.Installation{Enabled: true, Capture: "cni"}},
		`{region: west, sidecars: {enabled: true, webhookHostNetwork: true}}`: {
			Region: "west", Cluster: "west", Namespace: "fed", Sidecars: inject.Installation{Enabled: true, HostNetwork: true}},
		`{region: west, sidecars: {capture: cni, webhookHostNetwork: true}}`: {Region: "west", Cluster: "west", Namespace: "fed"},
		`{region: west, network: a, ephemeral: true, image: {tag: "2"}, sidecars: {enabled: true}, ingress: {enabled: true, envoyImage: "envoy:1"}}`: {
			Region: "west", Cluster: "west", Namespace: "fed", Network: "a", Ephemeral: true, Image: "federator.invalid/federator:2",
			Sidecars: inject.Installation{Enabled: true}, Ingress: ingress.Installation{Enabled: true, EnvoyImage: "envoy:1"}},
		`{region: west, egressGateway: {enabled: true}}`: {Region: "west", Cluster: "west", Namespace: "123", Egress: gateway.Installation{Enabled: true}},
		`{region: west, ingress: {enabled: true}, egressGateway: {enabled: true, replicas: 3, nodeSelector: {pool: exit}, envoyImage: "envoy:1"}}`: {
			Region: "west", Cluster: "west", Namespace: "123", Ingress: ingress.Installation{Enabled: true},
			Egress: gateway.Installation{Enabled: true, Replicas: 3, NodeSelector: "pool=exit", EnvoyImage: "envoy:1"}},
		`{region: west, ingress: {enabled: true}}`:      {Region: "west", Cluster: "west", Namespace: "123", Ingress: ingress.Installation{Enabled: true}},
		`{region: west, sidecars: null, ingress: null}`: {Region: "west", Cluster: "west", Namespace: "fed"},
		`{region: west, expose: shared-loadbalancer, replicas: 5}`: {
			Region: "west", Cluster: "west", Namespace: "fed", Expose: "shared-loadbalancer", Replicas: 5},
	} {
		want := rendered(t, v)
		delete(want, "Namespace/"+v.Namespace)
		maps.Copy(want, crds)
		got := chartObjects(t, v.Namespace, values)
		maps.DeleteFunc(got, func(id string, _ object) bool { return strings.HasSuffix(id, "/federator-names-release") }) // a hook
		for _, o := range got {
			removeHelmMetadata(t, o)
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s: federator manifests (-) and the chart (+) differ:\n%s", values, diff)
		}
	}
}

// allValues sets the values that federator manifests lacks. Some look like YAML or a template.
const allValues = `
region: west
expose: loadbalancer
paused: true
loadBalancerAnnotations: {scheme: "true"}
network: aws
gateway: {serviceAnnotations: {scheme: internal}, resources: {limits: {memory: 3Gi}}, podAnnotations: {a: b}, affinity: {nodeAffinity: {}}}
storageSize: 5Gi
agentConfig: {zone: global.example, log: {level: debug}}
dns: {configureCoreDNS: true, clusterIP: 10.96.0.53}
crds: {multiCluster: false}
serviceMonitor: {enabled: true, labels: {release: "1"}}
prometheusRule: {enabled: true, labels: {release: "2"}}
image: {pullPolicy: Always}
imagePullSecrets: [{name: registry}]
podLabels: {team: "no"}
podAnnotations: {note: "a: b\n---\n{{ .Release.Name }} # c"}
nodeSelector: {pool: "1"}
tolerations: [{key: dedicated, operator: Exists}]
affinity: {nodeAffinity: {}}
priorityClassName: "null"
resources: {limits: {memory: 4Gi}}
`

func TestChartAppliesItsOwnValues(t *testing.T) {
	t.Parallel()
	got := chartObjects(t, "fed", allValues)
	var set appsv1.StatefulSet
	var job batchv1.Job
	strictly(t, got["StatefulSet/federator"], &set)
	strictly(t, got["Job/federator-coredns-install"], &job)
	var gateway appsv1.Deployment
	strictly(t, got["Deployment/federator-gateway"], &gateway)
	gatewayPod := gateway.Spec.Template
	config, err := replica.ParseConfig("agent.yaml", []byte(at(got["ConfigMap/federator"], "data")["agent.yaml"].(string)))
	if err != nil {
		t.Fatal(err)
	}
	pod, jobPod := set.Spec.Template, job.Spec.Template
	resources := pod.Spec.Containers[0].Resources
	for want, value := range map[string]any{
		"0 5Gi": []any{*set.Spec.Replicas, set.Spec.VolumeClaimTemplates[0].Spec.Resources.Requests.Storage()},
		"map[app.kubernetes.io/name:federator istio.io/dataplane-mode:none sidecar.istio.io/inject:false team:no]":         pod.Labels,
		"map[app.kubernetes.io/name:federator-coredns istio.io/dataplane-mode:none sidecar.istio.io/inject:false team:no]": jobPod.Labels,
		"a: b\n---\n{{ .Release.Name }} # c": pod.Annotations["note"],
		"map[kubernetes.io/os:linux pool:1]": pod.Spec.NodeSelector,
		"[{registry}] dedicated null true Always": []any{
			pod.Spec.ImagePullSecrets, pod.Spec.Tolerations[0].Key, pod.Spec.PriorityClassName,
			pod.Spec.Affinity != nil, pod.Spec.Containers[0].ImagePullPolicy,
		},
		"[{registry}] dedicated 1 true": []any{
			jobPod.Spec.ImagePullSecrets, jobPod.Spec.Tolerations[0].Key, jobPod.Spec.NodeSelector["pool"],
			slices.Contains(jobPod.Spec.Containers[0].Args, "--zone=global.example"),
		},
		"internal 3Gi b true no [{registry}] dedicated 1": []any{
			at(got["Service/federator-gateway"], "metadata", "annotations")["scheme"], gatewayPod.Spec.Containers[0].Resources.Limits.Memory(), gatewayPod.Annotations["a"],
			gatewayPod.Spec.Affinity != nil, gatewayPod.Labels["team"], gatewayPod.Spec.ImagePullSecrets, gatewayPod.Spec.Tolerations[0].Key, gatewayPod.Spec.NodeSelector["pool"]},
		"4Gi 128Mi":                 []any{resources.Limits.Memory(), resources.Requests.Memory()},
		"global.example debug json": []any{config.Zone, config.Log.Level, config.Log.Format},
		"10.96.0.53":                at(got["Service/federator-dns"], "spec")["clusterIP"],
		"true true":                 []any{at(got["Service/federator-0"], "metadata", "annotations")["scheme"], at(got["Service/federator-2-gossip"], "metadata", "annotations")["scheme"]},
		"1 2":                       []any{at(got["ServiceMonitor/federator"], "metadata", "labels")["release"], at(got["PrometheusRule/federator"], "metadata", "labels")["release"]},
		"true false":                []any{got["CustomResourceDefinition/drills.federator.dev"] != nil, got["CustomResourceDefinition/serviceexports.multicluster.x-k8s.io"] != nil},
	} {
		values, several := value.([]any)
		if !several {
			values = []any{value}
		}
		if text := strings.TrimSuffix(fmt.Sprintln(values...), "\n"); text != want {
			t.Errorf("got %q, want %q", text, want)
		}
	}
	text, err := os.ReadFile("monitoring/rules.yaml")
	rules := object{}
	if err == nil {
		err = yaml.Unmarshal(text, &rules)
	}
	if diff := cmp.Diff(rules, at(got["PrometheusRule/federator"], "spec")); err != nil || diff != "" {
		t.Errorf("rules.yaml (-) and the PrometheusRule (+) differ: %v\n%s", err, diff)
	}
	plain := chartObjects(t, "fed", "region: west")["StatefulSet/federator"]
	if at(plain, "spec", "template", "metadata", "annotations")["checksum/config"] == pod.Annotations["checksum/config"] {
		t.Error("a change of agentConfig does not restart the pods")
	}
}

func TestChartRefusesInvalidValues(t *testing.T) {
	suite.Full.Require(t)
	t.Parallel()
	for values, want := range map[string]string{
		`{}`:                           "region is missing",
		`{region: US_West}`:            "region",
		`{region: a, replicaCount: 3}`: "replicaCount",
		`{region: a, dns: {configureCoreDns: true}}`:                        "configureCoreDns",
		`{region: a, gateway: {serviceAnnotations: {a: b}}}`:                "set network",
		`{region: a, replicas: 10}`:                                         "replicas",
		`{region: a, expose: nodeport}`:                                     "loadbalancer",
		`{region: a, image: {repository: "f:1"}}`:                           "repository",
		`{region: a, trustDomain: a}`:                                       "federator recovery-key FILE",
		`{region: a, trustDomain: a, recoveryRecipient: key}`:               "recoveryRecipient",
		`{region: a, recoveryRecipient: ` + recipient + `}`:                 "requires trustDomain",
		`{region: a, ephemeral: true, storageClass: fast}`:                  "storageClass cannot be combined with ephemeral",
		`{region: a, createBefore: 2030-01-31}`:                             "createBefore requires trustDomain",
		`{region: a, trustDomain: a, recoveryRecipient: ` + recipient + `}`: "requires createBefore",
		`{region: a, createBefore: tomorrow}`:                               "createBefore",
		`{region: a, ephemeral: true, paused: true}`:                        "paused cannot be combined with ephemeral",
		`{region: a, loadBalancerAnnotations: {a: b}}`:                      "requires expose=loadbalancer",
		`{region: a, podLabels: {app.kubernetes.io/name: mine}}`:            "podLabels cannot contain app.kubernetes.io/name",
	} {
		if _, err := helm(t, "template", "fed", values); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", values, err, want)
		}
	}
}

func TestChartPassesHelmLint(t *testing.T) {
	t.Parallel()
	for _, values := range []string{"region: west", allValues} {
		if _, err := helm(t, "lint --strict", "fed", values); err != nil {
			t.Error(err)
		}
	}
}

func TestEveryChartValueIsDocumented(t *testing.T) {
	text, err := os.ReadFile("chart/values.yaml")
	if err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile("../docs/reference/installation.md")
	if err != nil {
		t.Fatal(err)
	}
	values := object{}
	if err := yaml.Unmarshal(text, &values); err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(page), "\n## Helm values\n")
	for key := range values {
		if !strings.Contains(table, "`"+key+"`") && !strings.Contains(table, "`"+key+".") {
			t.Errorf("the table of values in docs/reference/installation.md lacks %s", key)
		}
	}
}

func TestChartNeedsNoPortRangesAndCanOmitItsNetworkPolicies(t *testing.T) {
	t.Parallel()
	lanes := fmt.Sprintf("endPort:%d port:%d", catalog.LastLanePort, catalog.FirstLanePort)
	for value, want := range map[string]string{"null": "2 0 false", "{portRanges: true}": "2 1 true", "{enabled: false}": "0 0 false"} {
		var policies []object
		for _, o := range chartObjects(t, "fed", "{region: west, network: a, networkPolicy: "+value+"}") {
			if kindOf(o) == "NetworkPolicy" {
				policies = append(policies, o)
			}
		}
		text := fmt.Sprint(policies)
		if got := fmt.Sprint(len(policies), strings.Count(text, "endPort"), strings.Contains(text, lanes)); got != want {
			t.Errorf("%s: got %s, want %s in %s", value, got, want, text)
		}
	}
}

func TestChartGivesNamespaceAdminsOnlyTheRolesThatItIsToldTo(t *testing.T) {
	t.Parallel()
	all := chartObjects(t, "fed", "{region: west, aggregateRoles: {exports: true}}")
	for role, want := range map[string]bool{"federator-exports": true, "federator-policies": false} {
		if got := at(all["ClusterRole/"+role], "metadata", "labels")["rbac.authorization.k8s.io/aggregate-to-admin"] == "true"; got != want {
			t.Errorf("%s is a part of admin: got %t, want %t", role, got, want)
		}
	}
}

func TestChartPassesCreateBeforeAsText(t *testing.T) {
	t.Parallel()
	for _, end := range []string{"2030-01-31", "2030-01-31T18:00:00Z"} {
		objects := chartObjects(t, "fed", "{region: west, trustDomain: a, recoveryRecipient: "+recipient+", createBefore: "+end+"}")
		if got := at(objects["ConfigMap/federator-init"], "data")["createBefore"]; got != end {
			t.Errorf("got %#v, want %q", got, end)
		}
	}
}
