//go:build e2e

package servers

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"slices"
	"strings"

	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/sandbox"
)

type prometheus struct {
	*discovery
	url string
}

// startPrometheus runs Prometheus in a mount namespace of its own, whose resolv.conf names
// the test's replica.
func (d *discovery) startPrometheus() prometheus {
	listen := d.fleet.Address() + ":9090"
	resolvConf := d.write("resolv.conf", "nameserver "+strings.TrimSuffix(d.replica.DNS, ":53")+"\n")
	config := d.write("prometheus.yml", d.block("yaml", "scrape_configs", listen))
	cmd := exec.Command("prometheus", "--config.file", config, "--storage.tsdb.path", d.home+"/tsdb", "--web.listen-address", listen)
	sandbox.Sandbox{Files: map[string]string{"/etc/resolv.conf": resolvConf}}.Wrap(cmd)
	d.start("prometheus", cmd)
	return prometheus{d, "http://" + listen}
}

// hasTargets returns an error unless the targets are the endpoints at these addresses.
func (p prometheus) hasTargets(want []string) error {
	body, err := p.get(p.url + "/api/v1/targets")
	if err != nil {
		return err
	}
	var answer struct {
		Data struct {
			ActiveTargets []struct{ Labels struct{ Instance string } }
		}
	}
	must.OK(p, json.Unmarshal([]byte(body), &answer))
	var found []string
	for _, target := range answer.Data.ActiveTargets {
		label := strings.TrimSuffix(target.Labels.Instance, ".checkout.shop.svc.clusterset.local:8080")
		found = append(found, strings.ReplaceAll(label, "-", "."))
	}
	if slices.Sort(found); !slices.Equal(found, want) {
		return fmt.Errorf("expected %d targets, found %d: %v", len(want), len(found), found)
	}
	return nil
}

func (p prometheus) scrapes(want []string) {
	p.Helper()
	await.Until(p, patience, "the targets of Prometheus", func() error { return p.hasTargets(want) })
}

// lookups returns how often Prometheus has looked up its targets.
func (p prometheus) lookups() (n int) {
	metrics, err := p.get(p.url + "/metrics")
	must.OK(p, err)
	_, rest, _ := strings.Cut(metrics, "\nprometheus_sd_dns_lookups_total ")
	_, err = fmt.Sscan(rest, &n)
	must.OK(p, err)
	return n
}

// staysUnchanged expects the same targets all the time during three more lookups.
func (p prometheus) staysUnchanged(want []string) {
	p.Helper()
	before := p.lookups()
	await.Until(p, patience, "three more lookups of Prometheus", func() error {
		must.OK(p, p.hasTargets(want))
		if n := p.lookups() - before; n < 3 {
			return fmt.Errorf("it made %d", n)
		}
		return nil
	})
}
