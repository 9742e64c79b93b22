//go:build e2e

package incidents

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"net/http"
	"os"
	"regexp"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/internal/api/loadpb"
	"github.com/federator/federator/internal/api/tappb"
	"github.com/federator/federator/internal/host/child"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/test/internal/load"
	"github.com/federator/federator/test/internal/world"
)

// counting says what reports the calls of a row, and so which views can count them.
type counting int

const (
	uncounted counting = iota
	// requests pass an Envoy that reads HTTP. Those atTheGateway fail before they have a service.
	requests
	atTheGateway
	// connections pass an Envoy as TCP, as do the calls to a service that has vanished. loadReports are those of
	// proxyless gRPC. Neither has statuses, or appears in a tap.
	connections
	loadReports
	// Connections toTheOutside are counted only when they are refused.
	toTheOutside
)

// under returns the service for which the failed calls of a row's service count.
func (c counting) under(service string) string {
	switch c {
	case atTheGateway:
		return "shop/edge"
	case toTheOutside:
		return "bank/outside-addresses"
	}
	return service
}

// wholeRow is a window that is longer than any row.
const wholeRow = 15 * time.Minute

// tally has the number of failed calls that each view has shown since the world began.
type tally struct {
	at     time.Time
	failed map[string]int
}

// startCounting waits until the views have everything that happened before, and returns their counts. The client must be healthy.
func (s *fixture) startCounting(counted counting) (t tally) {
	s.Helper()
	if counted == uncounted || counted == toTheOutside {
		return tally{at: time.Now()}
	}
	s.awaitReports(counted)
	t.at = time.Now()
	failed, err := s.failedByView(counted)
	s.Must(err)
	t.failed = failed
	return t
}

// awaitReports waits until the views have all calls that the client has made so far.
func (s *fixture) awaitReports(counted counting) {
	s.Helper()
	// Prometheus is the last to learn of a call. These many take longer than the period of a report.
	const calls = 32
	all := fmt.Sprintf(`{__name__=~"federator_(traffic_requests|traffic_tcp_connections)_total", destination_service=%q}`, s.service)
	if counted == loadReports {
		all = fmt.Sprintf(`federator_load_requests_total{destination_service=%q}`, s.service)
	}
	first, err := s.prometheus.sum(all)
	s.Must(err)
	s.Await("the client's calls in Prometheus", func() error {
		now, err := s.prometheus.sum(all)
		if err == nil && now < first+calls {
			err = fmt.Errorf("it has %v, and had %v", now, first)
		}
		return err
	})
}

// compareCounts expects every view to show exactly the failures that the client has had since a tally.
func (s *fixture) compareCounts(row incident, before tally, outcomes load.Outcomes) {
	s.Helper()
	want := len(outcomes.Failures())
	for _, o := range outcomes.Failures() {
		if row.vanishes && strings.Contains(o.Err.Error(), "no such host") {
			row.mayMiss++
		}
	}
	s.Logf("%d of %d calls failed", want, len(outcomes))
	if row.counted == uncounted {
		return
	}
	s.Cleanup(func() {
		if s.Failed() {
			for _, o := range outcomes.Failures() {
				s.Log(o)
			}
		}
	})
	s.Patience = namedWithin
	s.Await("the views to agree with the client", func() error {
		found, err := s.failedByView(row.counted)
		for view := range found {
			found[view] -= before.failed[view]
		}
		for n := range maps.Values(found) {
			if n > want || n < want-row.mayMiss || n != found["top"] {
				return errors.Join(err, fmt.Errorf("the client has had %d failures, and the views show %v", want, found))
			}
		}
		return err
	})
}

func (s *fixture) failedByView(counted counting) (map[string]int, error) {
	service := counted.under(s.service)
	var top loadpb.TopResponse
	topErr := s.replica.Ask(&top, "top", service, "--once", "--window", wholeRow.String())
	page, pageErr := s.page.top(service)
	metrics, metricsErr := s.failedInMetrics(counted, service)
	failed := map[string]int{"top": failedIn(&top), "page": failedIn(page), "metrics": metrics}
	var tapErr error
	if counted == requests || counted == atTheGateway {
		failed["statuses"] = failedStatuses(top.GetTotal())
		failed["tap"], tapErr = s.tap.failed(service)
	}
	return failed, errors.Join(topErr, pageErr, metricsErr, tapErr)
}

func failedIn(top *loadpb.TopResponse) int {
	c := top.GetTotal().GetCounted()
	return int(c.GetErrors() + c.GetRefused() + c.GetFailures() + c.GetRefusedConnections())
}

func failedStatuses(row *loadpb.TopRow) int {
	if row.GetRequestsPerSecond() == 0 {
		return 0
	}
	c := row.GetStatuses()
	perSecond := c.GetHttp_5Xx() + c.GetNoResponse() + c.GetGrpcErrors() + c.GetBroken() + c.GetRefused()
	return int(math.Round(perSecond / row.GetRequestsPerSecond() * float64(row.GetCounted().GetRequests())))
}

// failedInMetrics adds the rises between the samples, so it misses what increase() would miss.
func (s *fixture) failedInMetrics(counted counting, service string) (failed int, err error) {
	names := []string{"traffic_errors", "traffic_refusals", "traffic_tcp_failures"}
	if counted == loadReports {
		names = []string{"load_errors"}
	}
	for _, name := range names {
		series := fmt.Sprintf("federator_%s_total{destination_service=%q}[1h]", name, service)
		rise, err := s.prometheus.sum(fmt.Sprintf("max_over_time(%s) - min_over_time(%[1]s)", series))
		if err != nil {
			return 0, err
		}
		failed += int(rise)
	}
	return failed, nil
}

// tap is "federator tap --failed" for all services, until the test ends.
type tap struct{ process *world.Process }

func startTap(w *world.World) *tap {
	w.Helper()
	replica := w.Replica("west")
	// A tap ends after ten minutes, so the next one overlaps it.
	const loop = `while "$@" & sleep 570; do :; done`
	cmd := []string{"sh", "-c", loop, "sh", w.Binary(), "tap", "shop/*", "--failed", "--side", "client", "--duration", "10m",
		"--max-rate", "1000", "--output", "json", "--socket", replica.Sock}
	m := w.Machine("west", replica.Name)
	t := &tap{m.Launch("tap", m.Command(cmd...))}
	t.process.AwaitOutput("tapping")
	return t
}

// failed leaves out requests that match no route, which the other views do not count as failures. The shared gateway has such
// requests whenever another row calls it before that row's route has arrived.
func (t *tap) failed(service string) (int, error) {
	text, err := os.ReadFile(t.process.Log)
	found := tapped(text, service)
	maps.DeleteFunc(found, func(_ string, r *tappb.Request) bool { return signals.Cause(r.GetCause()) == signals.NoRoute })
	return len(found), err
}

// tapped returns the requests to a service in the output of taps, by their lines.
func tapped(output []byte, service string) map[string]*tappb.Request {
	distinct := map[string]*tappb.Request{}
	for line := range strings.Lines(string(output)) {
		request := &tappb.Request{}
		if strings.Contains(line, service) && protojson.Unmarshal([]byte(line), request) == nil && request.GetService() == service {
			distinct[line] = request
		}
	}
	return distinct
}

// page asks "federator ui" what its script asks.
type page struct {
	client     *http.Client
	url, token string
}

func startPage(w *world.World) *page {
	w.Helper()
	replica := w.Replica("west")
	m := w.Machine("west", replica.Name)
	process := m.Launch("ui", m.Command(w.Binary(), "ui", "--socket", replica.Sock))
	process.AwaitOutput("#token=")
	link := regexp.MustCompile(`(http://\S+)/#token=(\w+)`).FindStringSubmatch(child.Tail(process.Log, 10))
	client := &http.Client{Timeout: callTimeout, Transport: &http.Transport{DialContext: m.DialContext, DisableKeepAlives: true}}
	return &page{client, link[1], link[2]}
}

func (p *page) top(service string) (*loadpb.TopResponse, error) {
	top := &loadpb.TopResponse{}
	return top, p.read("top", fmt.Sprintf(`{"filter": {"service": %q}, "window": "%.0fs"}`, service, wholeRow.Seconds()), top)
}

// read decodes the first answer of a topic.
func (p *page) read(topic, parameters string, into proto.Message) error {
	body := fmt.Sprintf(`{%q: %s}`, topic, parameters)
	request, err := http.NewRequest(http.MethodPost, p.url+"/api/watch", strings.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+p.token)
	request.Header.Set("Content-Type", "application/json")
	response, err := p.client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	for lines := json.NewDecoder(response.Body); ; {
		var line struct {
			Topic string
			Data  json.RawMessage
		}
		if err := lines.Decode(&line); err != nil {
			return fmt.Errorf("the page answers %s: %w", response.Status, err)
		}
		if line.Topic == topic {
			return protojson.Unmarshal(line.Data, into)
		}
	}
}
