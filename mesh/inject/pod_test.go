package inject

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"sigs.k8s.io/yaml"

	"github.com/federator/federator/dataplane/sidecar"
)

func testSettings() Settings {
	return Settings{
		Image: "registry.example/federator:1", EnvoyImage: "envoyproxy/envoy:1", Capture: CaptureInit, Release: "1.0.0",
		TrustDomain: "acme.example", Region: "us-west", Cluster: "one", Pins: []string{"aa", "bb"},
		Agents: "10.96.0.9:7443", XDS: "10.96.0.9:7444", Secret: "SECRET", User: sidecar.User,
	}
}

// probedPod has every kind of probe and hook.
const probedPod = `
metadata: {name: web, labels: {app: web}}
spec:
  volumes: [{name: data, emptyDir: {}}]
  initContainers:
    - {name: migrate}
    - {name: own, restartPolicy: Always, startupProbe: {grpc: {port: 9090}}}
  containers:
    - name: app
      ports: [{name: web, containerPort: 8080}]
      startupProbe: {tcpSocket: {port: web}, periodSeconds: 7}
      readinessProbe: {httpGet: {port: 8443, scheme: HTTPS, httpHeaders: [{name: A, value: "$(POD_NAME) $$"}]}, timeoutSeconds: 3}
      livenessProbe: {exec: {command: [ok]}}
      lifecycle: {postStart: {sleep: {seconds: 1}}, preStop: {httpGet: {port: web, path: /stop}}}
`

func parsePod(t testing.TB, text string) *corev1.Pod {
	t.Helper()
	pod := &corev1.Pod{}
	if err := yaml.UnmarshalStrict([]byte(text), pod); err != nil {
		t.Fatal(err)
	}
	return pod
}

func injected(t *testing.T, pod *corev1.Pod, s Settings) *corev1.Pod {
	t.Helper()
	out, err := Pod(pod, s)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func configOf(t *testing.T, pod *corev1.Pod) AgentConfig {
	t.Helper()
	config, err := ParseAgentConfig(agentVariable(pod, ConfigVariable))
	if err != nil {
		t.Fatal(err)
	}
	return config
}

func expectSame(t *testing.T, want, got any) {
	t.Helper()
	if !equality.Semantic.DeepEqual(want, got) {
		t.Errorf("(-want +got):\n%s", cmp.Diff(want, got))
	}
}

func TestTheSidecarComesBeforeThePodsOwnInitContainers(t *testing.T) {
	original := parsePod(t, probedPod)
	pod := injected(t, original, testSettings())
	var names []string
	for _, c := range containersOf(pod) {
		names = append(names, c.Name)
	}
	expectSame(t, []string{AgentContainer, ProxyContainer, "migrate", "own", "app"}, names)
	if !Has(pod) || WaitsForPlugin(pod) {
		t.Errorf("got the labels %v and the annotations %v", pod.Labels, pod.Annotations)
	}
	want := testSettings()
	want.Secret = ""
	expectSame(t, want, SettingsOf(pod))
	expectSame(t, parsePod(t, probedPod), original)
}

func TestProbesAndHooksGoThroughTheAgent(t *testing.T) {
	pod := injected(t, parsePod(t, probedPod), testSettings())
	actions := configOf(t, pod).Actions
	ports := map[string]uint16{}
	for path, action := range actions {
		ports[path] = action.Port
	}
	expectSame(t, map[string]uint16{
		"/probes/own/startup": 9090, "/probes/app/startup": 8080, "/probes/app/readiness": 8443, "/hooks/SECRET/app/preStop": 8080,
	}, ports)
	app := pod.Spec.Containers[0]
	expectSame(t, &corev1.Probe{ProbeHandler: corev1.ProbeHandler{HTTPGet: getFromAgent("/probes/app/startup")}, PeriodSeconds: 7}, app.StartupProbe)
	expectSame(t, getFromAgent("/hooks/SECRET/app/preStop"), app.Lifecycle.PreStop.HTTPGet)
	expectSame(t, "$(POD_NAME) $$", actions["/probes/app/readiness"].HTTPGet.HTTPHeaders[0].Value)
	if text := agentVariable(pod, ConfigVariable); strings.Contains(text, "$") {
		t.Errorf("the kubelet would expand %s", text)
	}
}

func TestEnvoyIsStoppedOnlyAfterItHasDeliveredItsData(t *testing.T) {
	for _, capture := range []string{CaptureInit, CaptureCNI} {
		s := testSettings()
		s.Capture = capture
		hooks := initContainer(injected(t, parsePod(t, probedPod), s), ProxyContainer).Lifecycle
		if hooks == nil || hooks.PreStop == nil {
			t.Fatalf("%s: Envoy has no preStop hook", capture)
		}
		expectSame(t, getFromAgent(FlushedPath), hooks.PreStop.HTTPGet)
	}
}

func TestProbesThatAreNotCapturedStay(t *testing.T) {
	for _, probe := range []string{
		"exec: {command: [ok]}", "httpGet: {host: example.com, port: 80}", "tcpSocket: {host: 10.0.0.1, port: 80}",
		"httpGet: {port: unknown}", "grpc: {port: 9000}",
	} {
		original := parsePod(t, fmt.Sprintf(`{metadata: {annotations: {%s: "9000"}}, spec: {containers: [{name: app, livenessProbe: {%s}}]}}`,
			ExcludeInboundPorts, probe))
		expectSame(t, original.Spec.Containers, injected(t, original, testSettings()).Spec.Containers)
	}
}

func TestInjectingAgainChangesOnlyWhatIsOutdated(t *testing.T) {
	once := injected(t, parsePod(t, probedPod), testSettings())
	later := testSettings()
	later.Secret = "ANOTHER"
	expectSame(t, once, injected(t, once, later))

	t.Run("after other webhooks", func(t *testing.T) {
		pod := once.DeepCopy()
		pod.Spec.InitContainers[1].Image = "mirror.example/envoyproxy/envoy:1@sha256:00"
		pod.Spec.InitContainers = slices.Insert(pod.Spec.InitContainers, 0, parsePod(t, probedPod).Spec.InitContainers[1])
		pod.Spec.InitContainers[0].Name = "vault"
		again := injected(t, pod, later)
		expectSame(t, "vault", again.Spec.InitContainers[2].Name)
		expectSame(t, getFromAgent("/probes/vault/startup"), again.Spec.InitContainers[2].StartupProbe.HTTPGet)
		expectSame(t, "mirror.example/envoyproxy/envoy:1@sha256:00", again.Spec.InitContainers[1].Image)
	})
	t.Run("a copy of an old pod", func(t *testing.T) {
		next := testSettings()
		next.Release, next.Image, next.Pins, next.Capture = "2.0.0", "registry.example/federator:2", []string{"cc"}, CaptureCNI
		expectSame(t, injected(t, parsePod(t, probedPod), next), injected(t, once, next))
	})
	t.Run("a copy that opts out", func(t *testing.T) {
		pod, want := once.DeepCopy(), parsePod(t, probedPod)
		pod.Labels[InjectLabel], want.Labels[InjectLabel] = Disabled, Disabled
		expectSame(t, want, injected(t, pod, later))
	})
	t.Run("an imitation", func(t *testing.T) {
		pod := parsePod(t, probedPod)
		pod.Labels[InjectedLabel] = "true"
		pod.Spec.InitContainers = append(pod.Spec.InitContainers, corev1.Container{Name: ProxyContainer}, corev1.Container{Name: AgentContainer})
		expectSame(t, once, injected(t, pod, testSettings()))
	})
}

func TestSomePodsNeverGetASidecar(t *testing.T) {
	for reason, text := range map[string]string{
		"host network":   `{metadata: {labels: {federator.dev/injected: "true"}}, spec: {hostNetwork: true}}`,
		"disabled":       `{metadata: {labels: {federator.dev/inject: disabled}}}`,
		"on Windows":     `{spec: {os: {name: windows}}}`,
		"Windows":        `{spec: {nodeSelector: {kubernetes.io/os: windows}}}`,
		"static":         `{metadata: {annotations: {kubernetes.io/config.mirror: x}}}`,
		"federator mesh": `{spec: {volumes: [{name: federator, projected: {}}]}}`,
	} {
		pod := injected(t, parsePod(t, text), testSettings())
		if len(pod.Spec.InitContainers) > 0 || pod.Labels[InjectedLabel] != "" || !strings.Contains(Skipped(pod), reason) {
			t.Errorf("%s: got the reason %q and %+v", reason, Skipped(pod), pod)
		}
	}
}

func TestPodsThatCannotWorkWithASidecarAreRefused(t *testing.T) {
	annotated := func(name, value string) string {
		return fmt.Sprintf(`{metadata: {annotations: {federator.dev/%s: %q}}, spec: {containers: [{resources: {requests: {cpu: 1}}}]}}`, name, value)
	}
	for text, want := range map[string]string{
		`{spec: {securityContext: {runAsUser: 47443}, containers: [{name: a}]}}`:                                   "container a runs as user 47443",
		`{spec: {initContainers: [{name: i, securityContext: {runAsUser: 47443}}]}}`:                               "container i runs as user 47443",
		`{spec: {containers: [{name: a, ports: [{containerPort: 27444}]}]}}`:                                       "declares port 27444",
		`{spec: {containers: [{name: federator-proxy}]}}`:                                                          "name of an injected container",
		`{spec: {containers: [{name: a, volumeMounts: [{name: federator-sidecar, mountPath: /x}]}]}}`:              "credentials",
		`{spec: {containers: [{livenessProbe: {httpGet: {port: 1, path: ` + strings.Repeat("a", 70_000) + `}}}]}}`: "shorten",

		annotated("exclude-inbound-ports", "http"):              "annotation federator.dev/exclude-inbound-ports",
		annotated("exclude-outbound-ports", "0"):                "annotation federator.dev/exclude-outbound-ports",
		annotated("exclude-outbound-networks", "10/8"):          "annotation federator.dev/exclude-outbound-networks",
		annotated("proxy-cpu", "1e999999999"):                   "positive quantity",
		annotated("agent-memory", "-1"):                         "positive quantity",
		annotated("proxy-memory-limit", "1Mi"):                  "at least the request of 64Mi",
		annotated("exclude-inbound-port", "80"):                 "expected one of federator.dev/exclude-inbound-ports,",
		annotated("inject", "disabled"):                         "no effect as an annotation",
		`{metadata: {labels: {federator.dev/inject: "false"}}}`: "expected enabled or disabled",
		annotated("proxy-concurrency", "0"):                     "from 1 to 64",
	} {
		if _, err := Pod(parsePod(t, text), testSettings()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.120s: got %v, want %q", text, err, want)
		}
	}
	injected(t, parsePod(t, `{spec: {securityContext: {runAsUser: 47443},
  containers: [{securityContext: {runAsUser: 1}, ports: [{containerPort: 27441, protocol: UDP}]}]}}`), testSettings())
}

func TestResourcesKeepTheQoSClass(t *testing.T) {
	const burstable = "containers: [{resources: {requests: {cpu: 1}}}]"
	for _, test := range []struct{ annotations, spec, want string }{
		{"", "containers: [{}]", "0/0 0/0"},
		{"", burstable, "100m/1 64Mi/512Mi"},
		{"", "containers: [{resources: {limits: {cpu: 1, memory: 1Gi}}}]", "250m/250m 256Mi/256Mi"},
		{"", "resources: {limits: {cpu: 1}}, " + burstable, "0/0 0/0"},
		{"federator.dev/proxy-cpu: 2", burstable, "2/2 64Mi/512Mi"},
		{"federator.dev/proxy-memory: 32Mi, federator.dev/proxy-memory-limit: 1Gi", burstable, "100m/1 32Mi/1Gi"},
	} {
		pod := injected(t, parsePod(t, fmt.Sprintf("{metadata: {annotations: {%s}}, spec: {%s}}", test.annotations, test.spec)), testSettings())
		r := initContainer(pod, ProxyContainer).Resources
		if got := fmt.Sprintf("%s/%s %s/%s", r.Requests.Cpu(), r.Limits.Cpu(), r.Requests.Memory(), r.Limits.Memory()); got != test.want {
			t.Errorf("%+v: got %s", test, got)
		}
		before := parsePod(t, "{spec: {"+test.spec+"}}")
		if guaranteed(&before.Spec) != guaranteed(&pod.Spec) || bestEffort(&before.Spec) != bestEffort(&pod.Spec) {
			t.Errorf("%+v: the class changed", test)
		}
	}
}

func TestWithThePluginNoContainerHasPrivileges(t *testing.T) {
	s := testSettings()
	s.Capture = CaptureCNI
	pod := injected(t, parsePod(t, probedPod), s)
	for _, c := range pod.Spec.InitContainers[:2] {
		if sc := c.SecurityContext; *sc.RunAsUser != sidecar.User || !*sc.RunAsNonRoot || len(sc.Capabilities.Add) > 0 {
			t.Errorf("%s: got %v", c.Name, sc)
		}
	}
	if !WaitsForPlugin(pod) || initContainer(pod, ProxyContainer).StartupProbe == nil {
		t.Errorf("the pod does not wait for the plugin; its annotations are %v", slices.Collect(maps.Keys(pod.Annotations)))
	}
}
