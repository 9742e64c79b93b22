package whatif

import (
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"sigs.k8s.io/yaml"

	"github.com/federator/federator/catalog"
)

// exampleTrigger returns the query and the threshold of the manual's ScaledObject.
func exampleTrigger(t *testing.T) (query string, threshold float64) {
	t.Helper()
	page, err := os.ReadFile("../../docs/failover/capacity.md")
	if err != nil {
		t.Fatal(err)
	}
	var object struct {
		Spec struct {
			Triggers []struct {
				MetricType string
				Metadata   struct{ Query, Threshold string }
			}
		}
	}
	example := regexp.MustCompile("(?s)apiVersion: keda.sh/[^`]*").Find(page)
	if err := yaml.Unmarshal(example, &object); err != nil || len(object.Spec.Triggers) != 2 {
		t.Fatalf("expected a ScaledObject with a trigger for the gauge, and one for the real load: %v\n%s", err, example)
	}
	if first, second := object.Spec.Triggers[0].MetricType, object.Spec.Triggers[1].MetricType; first != "AverageValue" || second != "Utilization" {
		t.Fatalf("expected the types AverageValue and Utilization, found %s and %s", first, second)
	}
	trigger := object.Spec.Triggers[0].Metadata
	if threshold, err = strconv.ParseFloat(trigger.Threshold, 64); err != nil {
		t.Fatal(err)
	}
	return trigger.Query, threshold
}

// desiredReplicas is the rule of a HorizontalPodAutoscaler for an external metric with an average value.
func desiredReplicas(current int, metric, threshold float64) int {
	const tolerance = 0.1
	if math.Abs(metric/(threshold*float64(current))-1) <= tolerance {
		return current
	}
	return int(math.Ceil(metric / threshold))
}

func TestAutoscalerExampleReachesASizeThatSurvivesAnyLoss(t *testing.T) {
	_, threshold := exampleTrigger(t)
	world := func(endpoints sizes) World {
		return newWorld(demanded(service("checkout", endpoints), sizes{"us/a": 4000, "eu/a": 2500, "asia/a": 500}))
	}
	step := func(endpoints sizes) (next sizes) {
		w := world(endpoints)
		next = sizes{}
		for _, n := range Needs(w.Services, w.Conditions) {
			next[n.Region+"/a"] = desiredReplicas(n.Available, float64(n.Needed), threshold)
		}
		return next
	}
	for name, start := range map[string]sizes{
		"a cold standby":       {"us/a": 40, "eu/a": 25, "asia/a": 1},
		"within the tolerance": {"us/a": 49, "eu/a": 42, "asia/a": 23},
		"far too large":        {"us/a": 200, "eu/a": 200, "asia/a": 200},
	} {
		scaled := step(start)
		if again := step(scaled); fmt.Sprint(again) != fmt.Sprint(scaled) {
			t.Errorf("%s: scaling to %v leads on to %v", name, scaled, again)
		}
		for _, loss := range Analyze(world(scaled), Outages(world(scaled).Conditions), catalog.ServiceName{}).GetLosses() {
			if loss.GetVerdict() != OK {
				t.Errorf("%s: with %v, the loss of %s is %s", name, scaled, loss.GetRegion(), loss.GetVerdict())
			}
		}
	}
}

// Three replicas export the gauge, beside that of another service and another cluster. After five minutes they are all gone.
const queryTest = `
tests:
  - interval: 1m
    input_series:
      - {series: 'GAUGE{service="shop/checkout",cluster="west-1",pod="0"}', values: 12x5 stale}
      - {series: 'GAUGE{service="shop/checkout",cluster="west-1",pod="1"}', values: 12x5 stale}
      - {series: 'GAUGE{service="shop/checkout",cluster="west-1",pod="2"}', values: 11x5 stale}
      - {series: 'GAUGE{service="shop/checkout",cluster="west-2",pod="0"}', values: 50x30}
      - {series: 'GAUGE{service="shop/catalog",cluster="west-1",pod="0"}', values: 70x30}
    promql_expr_test:
      - {expr: %[1]q, eval_time: 3m, exp_samples: [{labels: "{}", value: 12}]}
      - {expr: %[1]q, eval_time: 25m, exp_samples: [{labels: "{}", value: 12}]}
`

func TestAutoscalerExampleQueriesTheGaugeOfItsCluster(t *testing.T) {
	if _, err := exec.LookPath("promtool"); err != nil {
		t.Skip("promtool is not installed")
	}
	descriptions := make(chan *prometheus.Desc, 1)
	NewCollector(nil).Describe(descriptions)
	gauge := regexp.MustCompile(`fqName: "(\w+)".*variableLabels: \{service,cluster\}`).FindStringSubmatch((<-descriptions).String())
	if gauge == nil {
		t.Fatal("expected a gauge with the labels service and cluster")
	}
	query, _ := exampleTrigger(t)
	path := filepath.Join(t.TempDir(), "test.yaml")
	if err := os.WriteFile(path, fmt.Appendf(nil, strings.ReplaceAll(queryTest, "GAUGE", gauge[1]), query), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("promtool", "test", "rules", path).CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}
