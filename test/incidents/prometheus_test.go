//go:build e2e

package incidents

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/federator/federator/test/internal/world"
)

// The alerts wait for minutes, so every duration of the rules is divided by speedup. A range keeps a length that has
// several reports of an Envoy. test/monitoring tests the rules with their own durations.
//
// A rule about rare events must count them with increase. A single event would exceed a low rate in the shortened range.
const (
	speedup       = 20
	shortestRange = 15 * time.Second
)

var durations = regexp.MustCompile(`(\[|for: |offset )(\d+[smh])\b`)

func shortened(rules string) string {
	return durations.ReplaceAllStringFunc(rules, func(text string) string {
		parts := durations.FindStringSubmatch(text)
		d, _ := time.ParseDuration(parts[2]) // the pattern accepts no other
		d /= speedup
		if parts[1] != "for: " {
			d = max(d, shortestRange)
		}
		return fmt.Sprint(parts[1], int(d.Seconds()), "s")
	})
}

// ownRules raise the default objective for latency, because a busy machine is slow. So no row can rest on that alert.
const ownRules = `groups: [{name: own, rules: [{record: "federator:latency_objective:seconds", expr: "vector(3600)"}]}]`

// prometheus scrapes all replicas, and evaluates the shipped rules.
type prometheus struct{ machine *world.Machine }

const prometheusPort = 9090

func startPrometheus(w *world.World) *prometheus {
	w.Helper()
	rules, err := os.ReadFile("../../deploy/monitoring/rules.yaml")
	w.Must(err)
	var targets []string
	for _, r := range w.Replicas("") {
		targets = append(targets, strconv.Quote(r.HTTP))
	}
	config := fmt.Sprintf(`
global: {scrape_interval: 3s, evaluation_interval: 3s}
rule_files: [%q, %q]
scrape_configs: [{job_name: federator, static_configs: [{targets: [%s]}]}]
`, w.File("rules.yaml", shortened(string(rules))), w.File("own.yaml", ownRules), strings.Join(targets, ", "))
	p := &prometheus{w.Machine("west", "prometheus")}
	process := p.machine.Launch("prometheus", p.machine.Command("prometheus", "--config.file", w.File("prometheus.yaml", config),
		"--storage.tsdb.path", w.Path("tsdb"), "--web.listen-address", fmt.Sprint(":", prometheusPort)))
	process.Await("Prometheus to scrape the replicas", func() error {
		up, err := p.sum("up")
		if err == nil && int(up) != len(targets) {
			err = fmt.Errorf("%v of %d are up", up, len(targets))
		}
		return err
	})
	return p
}

type sample struct {
	Metric map[string]string
	// Value has the time and the number.
	Value [2]json.Number
}

func (p *prometheus) query(expression string) ([]sample, error) {
	call := p.machine.Get(p.machine.URL(prometheusPort) + "/api/v1/query?query=" + url.QueryEscape(expression))
	body, err := call(context.Background())
	if err != nil {
		return nil, err
	}
	var answer struct{ Data struct{ Result []sample } }
	err = json.Unmarshal([]byte(body), &answer)
	return answer.Data.Result, err
}

func (p *prometheus) sum(expression string) (float64, error) {
	samples, err := p.query("sum(" + expression + ")")
	if err != nil || len(samples) == 0 {
		return 0, err
	}
	return samples[0].Value[1].Float64()
}

// firing returns the alerts that fire now, and have a label about a subject.
func (p *prometheus) firing(about *regexp.Regexp) (names []string, err error) {
	samples, err := p.query(`ALERTS{alertstate="firing"}`)
	for _, s := range samples {
		if about.MatchString(fmt.Sprint(s.Metric)) {
			names = append(names, s.Metric["alertname"])
		}
	}
	return names, err
}
