package monitoring

import (
	"encoding/json"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

type panel struct {
	Title       string
	Targets     []struct{ Expr string }
	FieldConfig struct {
		Defaults struct {
			Color      struct{ Mode string }
			Thresholds struct {
				Steps []struct {
					Color string
					Value *float64 // nil in the lowest step
				}
			}
		}
	}
}

// color returns the color that Grafana gives to a value, or "" if that does not depend on the value.
func (p panel) color(value float64) (color string) {
	if p.FieldConfig.Defaults.Color.Mode != "thresholds" {
		return ""
	}
	for _, step := range p.FieldConfig.Defaults.Thresholds.Steps {
		if step.Value == nil || value >= *step.Value {
			color = step.Color
		}
	}
	return color
}

// firstPanel returns the first panel with a title in any dashboard.
func firstPanel(t *testing.T, title string) panel {
	t.Helper()
	for _, file := range []string{"federation.json", "service.json"} {
		var dashboard struct{ Panels []panel }
		if err := json.Unmarshal([]byte(read(t, shipped+file)), &dashboard); err != nil {
			t.Fatal(err)
		}
		for _, p := range dashboard.Panels {
			if p.Title == title {
				return p
			}
		}
	}
	t.Errorf("no dashboard has the panel %q", title)
	return panel{Targets: []struct{ Expr string }{{"vector(0)"}}}
}

// shown is the one value of a panel. A nil *shown stands for "No data".
type shown struct {
	labels string
	value  float64
	color  string
}

const cart = `destination_kind="federated",destination_service="shop/cart"`

// healthySeries has the values of a region with one replica, and of a service that gets ten requests a second.
func healthySeries() map[string]string {
	return map[string]string{
		`up{job="f",instance="a"}`: "1+0x10",
		`federator_replica_info{job="f",instance="a",replica_region="west",replica="w0"}`: "1+0x10",
		`federator_state_leader{job="f",instance="a"}`:                                    "1+0x10",
		`federator_replica_ready{job="f",instance="a"}`:                                   "1+0x10",
		`federator_health_current{job="f",instance="a"}`:                                  "1+0x10",
		`federator_health_services{job="f",instance="a",level="unhealthy"}`:               "0+0x10",
		`federator_health_services{job="f",instance="a",level="degraded"}`:                "0+0x10",
		`federator_ca_seconds_left{job="f",instance="a",level="intermediate"}`:            "5000000+0x10",
		`federator_traffic_requests_total{` + cart + `}`:                                  "0+600x10",
		`federator_traffic_errors_total{` + cart + `}`:                                    "0+0x10",
	}
}

func TestPanelsTellHealthTroubleAndMissingDataApart(t *testing.T) {
	if _, err := exec.LookPath("promtool"); err != nil {
		t.Skip("promtool is missing; install the package prometheus")
	}
	green := &shown{color: "green"}
	cases := []struct {
		name string
		// changes replace or add to the healthy series, which onlyChanges leaves out.
		changes     map[string]string
		onlyChanges bool
		want        map[string]*shown
	}{
		{name: "all is well", want: map[string]*shown{
			"Regions without a leader": green, "Replicas not ready": green, "Unreachable regions": green,
			"Unhealthy services": green, "Degraded services": green, "Errors": green,
			"Next CA expiry":             {value: 5000000, color: "green"},
			"Problems":                   {labels: `code="none"`},
			"Failures by cause":          {labels: `cause="none"`},
			"Refusals by cause and rule": {labels: `cause="none"`},
			"Overflows by caller":        {labels: `caller="none"`},
			"Retries by caller":          {labels: `caller="none"`},
			"Ejected endpoints":          {},
		}},
		{name: "trouble", changes: map[string]string{
			`federator_state_leader{job="f",instance="a"}`:                          "0+0x10",
			`federator_replica_ready{job="f",instance="a"}`:                         "0+0x10",
			`federator_gossip_region_silent{job="f",instance="a",region="east"}`:    "1+0x10",
			`federator_health_services{job="f",instance="a",level="unhealthy"}`:     "2+0x10",
			`federator_health_services{job="f",instance="a",level="degraded"}`:      "3+0x10",
			`federator_ca_seconds_left{job="f",instance="a",level="intermediate"}`:  "86400+0x10",
			`federator_problems{job="f",instance="a",code="disk"}`:                  "1+0x10",
			`federator_traffic_errors_total{` + cart + `}`:                          "0+300x10",
			`federator_traffic_failures_total{` + cart + `,cause="server-error"}`:   "0+300x10",
			`federator_traffic_refusals_total{` + cart + `,cause="denied"}`:         "0+60x10",
			`federator_saturation_overflows_total{` + cart + `,caller="shop/shop"}`: "0+60x10",
		}, want: map[string]*shown{
			"Regions without a leader":   {value: 1, color: "red"},
			"Replicas not ready":         {value: 1, color: "red"},
			"Unreachable regions":        {value: 1, color: "red"},
			"Unhealthy services":         {value: 2, color: "red"},
			"Degraded services":          {value: 3, color: "orange"},
			"Next CA expiry":             {value: 86400, color: "red"},
			"Errors":                     {value: 0.5, color: "red"},
			"Problems":                   {labels: `code="disk"`, value: 1},
			"Failures by cause":          {labels: `cause="server-error"`, value: 5},
			"Refusals by cause and rule": {labels: `cause="denied"`, value: 1},
			"Overflows by caller":        {labels: `caller="shop/shop"`, value: 1},
		}},
		{name: "the only replica of another region is down", changes: map[string]string{
			`up{job="f",instance="b"}`: "1 0+0x9",
			`federator_replica_info{job="f",instance="b",replica_region="east",replica="e0"}`: "1 stale",
		}, want: map[string]*shown{
			"Regions without a leader": {value: 1, color: "red"},
			"Replicas not ready":       {value: 1, color: "red"},
		}},
		{name: "failures without a cause, and checks without a result", changes: map[string]string{
			`federator_traffic_tcp_failures_total{` + cart + `}`: "0+60x10",
			`federator_health_current{job="f",instance="a"}`:     "0+0x10",
		}, want: map[string]*shown{"Failures by cause": nil, "Problems": nil, "Unhealthy services": nil}},
		{name: "nothing is scraped", onlyChanges: true, changes: map[string]string{`up{job="other"}`: "1+0x10"}, want: map[string]*shown{
			"Regions without a leader": nil, "Replicas not ready": nil, "Unreachable regions": nil, "Unhealthy services": nil,
			"Errors": nil, "Problems": nil, "Failures by cause": nil, "Refusals by cause and rule": nil,
			"Overflows by caller": nil, "Retries by caller": nil, "Ejected endpoints": nil,
		}},
	}
	variables := strings.NewReplacer("$region", ".*", "$service", "shop/cart", "$kind", "federated", "$__rate_interval", "4m")
	type object = map[string]any
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			all := healthySeries()
			if c.onlyChanges {
				clear(all)
			}
			maps.Copy(all, c.changes)
			var series, queries []object
			for name, values := range all {
				series = append(series, object{"series": name, "values": values})
			}
			for title, want := range c.want {
				p, samples := firstPanel(t, title), []object{}
				if want != nil {
					samples = append(samples, object{"labels": "{" + want.labels + "}", "value": want.value})
					if color := p.color(want.value); color != want.color {
						t.Errorf("%s shows %v in the color %q, want %q", title, want.value, color, want.color)
					}
				}
				queries = append(queries, object{"expr": variables.Replace(p.Targets[0].Expr), "eval_time": "10m", "exp_samples": samples})
			}
			// JSON is YAML.
			test, _ := json.Marshal(object{"tests": []object{{"interval": "1m", "input_series": series, "promql_expr_test": queries}}})
			file := filepath.Join(t.TempDir(), "test.yaml")
			if err := os.WriteFile(file, test, 0o600); err != nil {
				t.Fatal(err)
			}
			if out, err := exec.Command("promtool", "test", "rules", file).CombinedOutput(); err != nil {
				t.Errorf("promtool: %v\n%s", err, out)
			}
		})
	}
}
