package file

import (
	"strings"
	"testing"

	"github.com/federator/federator/catalog"
)

func TestAFileOfAnotherToolIsRecognisedByName(t *testing.T) {
	for name, tt := range map[string]struct{ file, want string }{
		"Consul, JSON":         {`{"service": {"name": "web", "port": 80}}`, "--from consul"},
		"Consul, several":      {`{"services": [{"id": "web1", "name": "web", "port": 80}]}`, "--from consul"},
		"Consul, HCL":          {"service {\n  name = \"web\"\n  port = 80\n}\n", "--from consul"},
		"Consul's API":         {`[{"ServiceName": "web", "ServicePort": 80}]`, "--from consul"},
		"Prometheus, YAML":     {"- targets: ['10.0.0.1:9100']\n  labels: {job: node}\n", "--from prometheus"},
		"Prometheus, JSON":     {`[{"targets": ["10.0.0.1:9100"]}]`, "--from prometheus"},
		"Endpoints":            {"apiVersion: v1\nkind: Endpoints\nmetadata: {name: web}\n", "--from endpoints"},
		"several manifests":    {"apiVersion: v1\nkind: Endpoints\n---\napiVersion: v1\nkind: Endpoints\n", "--from endpoints"},
		"a Deployment":         {"apiVersion: apps/v1\nkind: Deployment\n", `kind "Deployment"`},
		"Prometheus itself":    {"global: {}\nscrape_configs: []\n", "the configuration of Prometheus"},
		"Docker Compose":       {"services:\n  web:\n    image: nginx\n", "a Docker Compose file"},
		"a policy":             {"kind: Policy\nname: shop/web\nspec: {regionOrder: [us-west]}\n", "federator apply"},
		"schedules":            {"kind: DrillSchedule\nname: a\n---\nkind: DrillSchedule\nname: b\n", "federator apply"},
		"a misspelt key":       {"services: [{name: shop/web, port: 80}]", "port: unknown field"},
		"a missing namespace":  {"services: [{name: web, ports: [{port: 80}]}]", "expected NAMESPACE/NAME"},
		"another misspelt key": {"service: []\n", "service: unknown field"},
	} {
		if _, err := Parse([]byte(tt.file), "c"); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: expected %s, found %v", name, tt.want, err)
		}
	}
}

func TestWhatPeopleWriteInAnotherWayIsTaken(t *testing.T) {
	s, err := Parse([]byte("\ufeffservices:\r\n- name: shop/a\r\n  headless: \"false\"\r\n  ports: [{port: \"53\", protocol: udp}]\r\n"), "c")
	if err != nil || len(s.Sets) != 1 || s.Sets[0].Ports[0] != (catalog.Port{Protocol: catalog.UDP, Number: 53}) {
		t.Errorf("got %+v, %v", s, err)
	}
}
