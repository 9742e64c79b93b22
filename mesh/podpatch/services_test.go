package podpatch

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"reflect"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"sigs.k8s.io/yaml"
)

func decode(t *testing.T, text string, into any) {
	t.Helper()
	if err := yaml.UnmarshalStrict([]byte(text), into); err != nil {
		t.Fatal(err)
	}
}

// serving is an Envoy with one --serve.
func serving(at, program string) *Addition {
	return &Addition{Image: "envoy", Serve: map[netip.AddrPort]netip.AddrPort{netip.MustParseAddrPort(at): netip.MustParseAddrPort(program)}}
}

func targetPorts(s *corev1.Service) string {
	var ports []string
	for _, p := range s.Spec.Ports {
		ports = append(ports, p.TargetPort.String())
	}
	return strings.Join(ports, " ")
}

func TestAServiceIsPointedAtEnvoyAndBack(t *testing.T) {
	w, _ := Named("shop", "web")
	decode(t, "{containers: [{name: a, ports: [{name: http, containerPort: 8080}]}]}", &w.template.Spec)
	for _, tt := range []struct{ name, spec, want, note string }{
		{"a number", "ports: [{port: 80, targetPort: 8080}]", "8443", ""},
		{"a name", "ports: [{port: 80, targetPort: http}]", "8443", ""},
		{"the default", "ports: [{port: 8080}]", "8443", ""},
		{"two ports", "ports: [{port: 80, targetPort: http}, {port: 81, targetPort: 8080}]", "8443 8443", ""},
		{"UDP", "ports: [{port: 80, targetPort: 8080, protocol: UDP}, {port: 80, targetPort: 8080}]", "8080 8443", ""},
		{"Envoy's port already", "ports: [{port: 80, targetPort: 8443}]", "8443", ""},
		{"a port for metrics", "ports: [{port: 80, targetPort: 8080}, {port: 90, targetPort: 9090}]", "8443 9090", "port 90 of"},
		{"a second port for Envoy", "ports: [{port: 80, targetPort: 8080}, {port: 443, targetPort: 8443}]", "8080 8443", "port 80 of"},
		{"another program", "ports: [{port: 80, targetPort: grpc}]", "grpc", "does not offer mTLS"},
		{"IPv6", "{ipFamilies: [IPv4, IPv6], ports: [{port: 8080}]}", "", "one IP family"},
	} {
		s := &corev1.Service{}
		decode(t, tt.spec, &s.Spec)
		before := s.DeepCopy()
		r, err := w.route(s, serving("0.0.0.0:8443", "127.0.0.1:8080"))
		if err != nil {
			if tt.want != "" || !strings.Contains(err.Error(), tt.note) {
				t.Errorf("%s: %v", tt.name, err)
			}
			continue
		}
		setRedirects(s, r.wanted)
		if notes := strings.Join(r.notes(true), ""); targetPorts(s) != tt.want || !strings.Contains(notes, tt.note) || tt.note == "" && notes != "" {
			t.Errorf("%s: expected %s and %q, found %s and %q", tt.name, tt.want, tt.note, targetPorts(s), notes)
		}
		if again, _ := w.route(s, serving("0.0.0.0:8443", "127.0.0.1:8080")); !reflect.DeepEqual(again.wanted, r.wanted) || len(again.kept()) != len(r.wanted) {
			t.Errorf("%s: expected a second run to change nothing, found %v", tt.name, again.wanted)
		}
		if setRedirects(s, nil); !reflect.DeepEqual(s.Spec, before.Spec) || len(s.Annotations) > 0 {
			t.Errorf("%s: expected the Service as it was, found %s and %v", tt.name, targetPorts(s), s.Annotations)
		}
	}
}

func TestARedirectFollowsEnvoyAndYieldsToTheOwner(t *testing.T) {
	w, s := &Workload{}, &corev1.Service{}
	decode(t, "ports: [{port: 80, targetPort: 8080}]", &s.Spec)
	for _, step := range [][2]string{{"0.0.0.0:8443", "8443"}, {"0.0.0.0:9443", "9443"}, {"127.0.0.1:9443", "8080"}, {"[::]:8443", "8443"}} {
		r, err := w.route(s, serving(step[0], "127.0.0.1:8080"))
		if err != nil || len(r.kept()) > 0 {
			t.Fatalf("%s: expected the old redirect to end before the old pods do, found %v, %v", step[0], r, err)
		}
		if setRedirects(s, r.wanted); targetPorts(s) != step[1] {
			t.Errorf("%s: expected %s, found %s", step[0], step[1], targetPorts(s))
		}
	}
	s.Spec.Ports[0].TargetPort.IntVal = 7000
	if setRedirects(s, nil); targetPorts(s) != "7000" {
		t.Errorf("expected the owner's targetPort to stay, found %s", targetPorts(s))
	}
	w.template.Annotations = map[string]string{serveAnnotation: "7000"}
	if found := numbers(w.strandedPorts(s)); found != "80" {
		t.Errorf("expected --remove to name the port that was pointed at Envoy by hand, found %q", found)
	}
}

func TestTheSidecarHasLimitsAndStartsFirst(t *testing.T) {
	const fixed = "resources: {limits: {cpu: 1, memory: 1Gi}}"
	for _, tt := range []struct{ name, pod, memory, want string }{
		{"BestEffort", "containers: [{name: a}]", "", "100m 64Mi 1 512Mi"},
		{"Guaranteed", "containers: [{name: a, " + fixed + "}]", "", "250m 256Mi 250m 256Mi"},
		{"Guaranteed with an older sidecar", "{initContainers: [{name: migrate, " + fixed + "}, {name: federator}], containers: [{name: a, " + fixed + "}]}", "", "250m 256Mi 250m 256Mi"},
		{"Burstable by an init container", "{initContainers: [{name: migrate}], containers: [{name: a, " + fixed + "}]}", "", "100m 64Mi 1 512Mi"},
		{"pod-level resources", "{" + fixed + ", containers: [{name: a}]}", "", "0 0 0 0"},
		{"--sidecar-memory", "containers: [{name: a, " + fixed + "}]", "2Gi", "250m 2Gi 250m 2Gi"},
	} {
		w, a := &Workload{}, &Addition{Image: "relay"}
		decode(t, tt.pod, &w.template.Spec)
		if tt.memory != "" {
			a.Resources = corev1.ResourceList{corev1.ResourceMemory: resource.MustParse(tt.memory)}
		}
		patch, err := w.patch(a)
		if err != nil {
			t.Fatal(err)
		}
		text, _ := json.Marshal(patch["spec"].(Object)["template"])
		var template corev1.PodTemplateSpec
		decode(t, string(text), &template)
		first := template.Spec.InitContainers[0]
		r := first.Resources
		if found := fmt.Sprint(r.Requests.Cpu(), r.Requests.Memory(), r.Limits.Cpu(), r.Limits.Memory()); found != tt.want {
			t.Errorf("%s: expected %s, found %s", tt.name, tt.want, found)
		}
		if first.Name != ownName || len(template.Spec.InitContainers) != 1+strings.Count(tt.pod, "migrate") {
			t.Errorf("%s: expected the sidecar and then the other init containers, found %s", tt.name, text)
		}
	}
}
