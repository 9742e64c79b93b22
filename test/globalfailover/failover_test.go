//go:build e2e

package globalfailover

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/failover/drill"
	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/fleet"
)

func TestGlobalFailover(t *testing.T) {
	w := newSite(t)
	w.awaitNormal()
	w.onlyThePublicZoneIsServed()
	for _, step := range []func(){w.killBackends, w.drill, w.refuseARegion, w.restartReplicas} {
		step()
		w.awaitNormal()
	}
	w.killGateways()
}

// awaitNormal returns when each region answers with its own gateways, and those use its own backends.
func (w *site) awaitNormal() {
	w.Helper()
	for _, r := range w.regions() {
		w.Await(r.name+" to serve its own clients", func() error { return errors.Join(r.answers(r.gateways...), r.sendsTo(r)) })
	}
}

func (w *site) onlyThePublicZoneIsServed() {
	replica := w.west.replicas[0]
	if found, err := fleet.LookupAt(publicAddress(replica), fleet.ServiceName("shop/checkout")); err == nil || !strings.Contains(err.Error(), "REFUSED") {
		w.Errorf("an internal name on the public socket: expected REFUSED, found %v, %v", found, err)
	}
	w.Log(replica.CLI("resolve", "federator-public/www", "--from", "eu-central").OK(w).Out)
	w.Log(replica.CLI("check").Out)
}

func (w *site) killBackends() {
	l := w.startLoad(w.west)
	l.AwaitMore(200)
	killed := time.Now()
	for _, server := range w.west.backends {
		w.Must(server.Close())
	}
	l.AwaitMore(2000)
	outcomes := l.Stop()
	w.Logf("all backends of a region are killed: %d of %d requests fail", len(outcomes.Failures()), len(outcomes))
	for _, failure := range outcomes.Failures() {
		if after := failure.Began.Sub(killed); after > 3*time.Second {
			w.Fatalf("a request failed %s after the backends were killed: %v", after, failure)
		}
	}
	w.Must(errors.Join(w.west.sendsTo(w.central), w.west.answers(w.west.gateways...)))
	for _, b := range w.west.backends {
		b.Server = b.machine.ServeText(8080, w.west.name)
	}
}

func (w *site) drill() {
	replica, l := w.west.replicas[0], w.startLoad(w.west)
	replica.CLI("drill", "start", "--evacuate", "us-west", "--ramp", "0s", "--hold", "5m", "--return", "0s", "--reason", "test").OK(w)
	w.Await("the drill to move requests and answers", func() error {
		return errors.Join(w.west.sendsTo(w.central), w.west.answers(w.central.gateways...))
	})
	l.AwaitMore(600) // replicas take a sample every second
	replica.CLI("drill", "stop").OK(w)
	w.awaitNormal()
	outcomes := l.Stop()
	if failures := outcomes.Failures(); len(failures) > 0 {
		w.Errorf("%d of %d requests failed during the drill; first %v", len(failures), len(outcomes), failures[0])
	}
	w.Await("the report to count the public answers, which are the only ones", func() error {
		var report drill.Report
		w.Must(json.Unmarshal([]byte(replica.CLI("drill", "report", "-o", "json").Done(w).Out), &report))
		if report.Totals.Lookups == 0 || report.Totals.Requests.Total == 0 {
			return fmt.Errorf("found %+v", report.Totals)
		}
		return nil
	})
}

func (w *site) refuseARegion() {
	w.west.replicas[0].CLI("apply", "-f", w.Write("rules.yaml", w.sample("kind: ExportRule")), "--force").OK(w)
	w.Await("the export rule to take effect", func() error { return w.east.answers(w.west.gateways...) })
	for _, rule := range []string{"public-zone", "www"} {
		w.west.replicas[0].CLI("delete", "exportrule", rule).OK(w)
	}
}

// restartReplicas must not change the answer for a region's clients, because its gateways keep serving.
func (w *site) restartReplicas() {
	for _, r := range w.west.replicas {
		r.Kill()
	}
	for _, r := range w.west.replicas {
		w.startWithZone(r)
	}
	w.Await("every Envoy to connect again", func() error {
		for _, r := range w.west.replicas {
			if err := r.IsReady(); err != nil {
				return err
			}
			if found, err := fleet.LookupAt(publicAddress(r), host+"."); err == nil && len(found) > 0 {
				w.Must((&region{replicas: []*fleet.Replica{r}}).answers(w.west.gateways...))
			}
		}
		clients := w.west.replicas[0].CLI("xds", "clients").Out
		if strings.Count(clients, "web-gateway") < len(w.west.gateways) {
			return errors.New(clients)
		}
		return nil
	})
}

func (w *site) killGateways() {
	for i, remaining := range [][]*world.Process{w.west.gateways[1:], w.central.gateways} {
		killed := time.Now()
		w.west.gateways[i].Kill()
		w.Until(5*time.Second, "a killed gateway to leave public DNS", func() error { return w.west.answers(remaining...) })
		w.Logf("a killed gateway leaves public DNS after %s", time.Since(killed).Round(time.Millisecond))
	}
}
