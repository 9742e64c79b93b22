package podpatch

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

func TestTheMetricsPortLeavesAWorkloadsOwnSettingsAlone(t *testing.T) {
	const annotated = `metadata: {annotations: {prometheus.io/scrape: "true", prometheus.io/port: "9000"}}`
	const ours = `"prometheus.io/path":"/stats/prometheus","prometheus.io/port":"15090","prometheus.io/scrape":"true"`
	for _, tt := range []struct {
		template, want string
		annotates      bool
	}{
		{"{}", `"containerPort":15090,"name":"envoy-metrics"`, true},
		{"{" + annotated + "}", "keep their own prometheus.io annotations", false},
		{"{" + annotated + ", spec: {initContainers: [{name: federator, ports: [{name: envoy-metrics, containerPort: 9000}]}]}}", adminDirectory, true},
		{"{spec: {containers: [{name: a, ports: [{containerPort: 15090}]}]}}", "container a of Deployment shop/web already uses port 15090", false},
	} {
		w, _ := Named("shop", "web")
		if err := yaml.Unmarshal([]byte(tt.template), &w.template); err != nil {
			t.Fatal(err)
		}
		a := &Addition{Image: "envoy", Metrics: netip.MustParseAddrPort("0.0.0.0:15090")}
		patch, err := w.patch(a)
		text, _ := json.Marshal(patch)
		if found := fmt.Sprint(string(text), err, w.Notes(a)); !strings.Contains(found, tt.want) || strings.Contains(found, ours) != tt.annotates {
			t.Errorf("%s: expected %q, and annotations: %t; found %s", tt.template, tt.want, tt.annotates, found)
		}
	}
}
