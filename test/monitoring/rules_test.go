package monitoring

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/federator/federator/test/support/manual"
	"github.com/federator/federator/test/support/suite"
)

const shipped = "../../deploy/monitoring/"

func read(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

func TestTheRulesPassTheirTests(t *testing.T) {
	suite.Full.Require(t)
	if _, err := exec.LookPath("promtool"); err != nil {
		t.Skip("promtool is missing; install the package prometheus")
	}
	read(t, shipped+"rules.yaml") // so that Go's test cache notices changes
	read(t, shipped+"rules_test.yaml")
	for _, args := range [][]string{{"check", "rules", shipped + "rules.yaml"}, {"test", "rules", shipped + "rules_test.yaml"}} {
		if out, err := exec.Command("promtool", args...).CombinedOutput(); err != nil {
			t.Errorf("promtool %v: %v\n%s", args, err, out)
		}
	}
}

func TestEveryAlertHasARunbookAndATest(t *testing.T) {
	rules, tests, runbooks := read(t, shipped+"rules.yaml"), read(t, shipped+"rules_test.yaml"), read(t, "../../docs/operate/alerts.md")
	alerts := regexp.MustCompile(`- alert: (\w+)`).FindAllStringSubmatch(rules, -1)
	if sections := strings.Count(runbooks, "\n### Federator"); sections != len(alerts) {
		t.Errorf("found %d alerts and %d runbooks", len(alerts), sections)
	}
	for _, found := range alerts {
		name := found[1]
		if !strings.Contains(rules, "docs/operate/alerts.md#"+strings.ToLower(name)+"\n") || !strings.Contains(runbooks, "\n### "+name+"\n") {
			t.Errorf("%s needs a runbook_url that leads to its section of docs/operate/alerts.md", name)
		}
		if !strings.Contains(tests, "alertname: "+name+"\n") {
			t.Errorf("%s has no test in which it fires", name)
		}
	}
}

// The manual lists exactly the metrics that exist, which package docs tests.
func TestRulesAndDashboardsUseOnlyMetricsThatExist(t *testing.T) {
	listed := manual.Metrics(t, "../../docs/reference/metrics.md")
	metric := regexp.MustCompile(`[^:](federator_\w+?)(?:_bucket|_sum|_count)?\b`)
	for _, file := range []string{"rules.yaml", "federation.json", "service.json"} {
		for _, found := range metric.FindAllStringSubmatch(read(t, shipped+file), -1) {
			if _, exists := listed[found[1]]; !exists {
				t.Errorf("%s uses %s, which docs/reference/metrics.md does not list", file, found[1])
			}
		}
	}
}
