// Package alarms polls the URLs and Prometheus queries whose failure aborts a drill or a rollout.
package alarms

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/host/interfaces"
	"github.com/federator/federator/internal/wait"
)

const (
	// alarmEvery is how often an alarm is polled. alarmFailures is how many consecutive failures end the
	// drill, so that one lost packet does not.
	alarmEvery    = 2 * time.Second
	alarmFailures = 3
	alarmTimeout  = 2 * time.Second
	// maxLocalErrors is how many consecutive polls may fail with a local error. Such errors say nothing about
	// the alarm, but a drill must not run unobserved for long.
	maxLocalErrors = 15
	// maxAlarmBody limits what is read of an answer.
	maxAlarmBody      = 1 << 20
	maxAlarmRedirects = 3
)

// Poller polls the alarms of running drills, or those of rollouts.
type Poller struct {
	transport *http.Transport
	// credentials is the path of the file of credentials, or "".
	credentials string
	every       time.Duration
	timeout     time.Duration // of one look
	log         *slog.Logger

	work    sync.WaitGroup
	mu      sync.Mutex
	watched map[string]context.CancelFunc // by drill
	bad     map[string]string             // by drill
	// passing has the alarms whose last poll succeeded, by drill and index.
	passing map[string]map[int]bool
	// subject is "drill" or "rollout".
	subject string
}

// NewPoller returns a poller for the subject "drill" or "rollout". credentials is a path, or "". The caller must close it.
func NewPoller(log *slog.Logger, subject, credentials string) *Poller {
	return &Poller{
		every: alarmEvery, timeout: alarmTimeout, log: log, watched: map[string]context.CancelFunc{}, bad: map[string]string{},
		passing: map[string]map[int]bool{}, subject: subject, credentials: credentials,
		transport: &http.Transport{MaxResponseHeaderBytes: 64 << 10, MaxIdleConnsPerHost: 1, IdleConnTimeout: time.Minute, Proxy: http.ProxyFromEnvironment},
	}
}

func limitRedirects(_ *http.Request, via []*http.Request) error {
	if len(via) > maxAlarmRedirects {
		return fmt.Errorf("more than %d redirects", maxAlarmRedirects)
	}
	return nil
}

// Watch polls the alarms of these drills from now on, and stops polling all others.
func (d *Poller) Watch(ctx context.Context, alarms map[string][]catalog.Alarm) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for id, cancel := range d.watched {
		if _, still := alarms[id]; !still {
			cancel()
			delete(d.watched, id)
			delete(d.bad, id)
			delete(d.passing, id)
		}
	}
	for id, list := range alarms {
		if d.watched[id] != nil {
			continue
		}
		one, cancel := context.WithCancel(ctx)
		d.watched[id] = cancel
		d.passing[id] = map[int]bool{}
		for i, a := range list {
			d.work.Go(func() { d.poll(one, id, i, a) })
		}
	}
}

// Failed says which alarm of the drill is failing, "" if none.
func (d *Poller) Failed(drill string) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.bad[drill]
}

// Passing reports whether the last poll of an alarm succeeded.
func (d *Poller) Passing(id string, index int) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.passing[id][index]
}

// Query returns the single value of a Prometheus query.
func (d *Poller) Query(ctx context.Context, prometheus, query string) (float64, error) {
	return d.fetch(ctx, catalog.Alarm{Prometheus: prometheus, Query: query})
}

// Close stops polling, and waits for the goroutines.
func (d *Poller) Close() {
	d.Watch(context.Background(), nil)
	d.work.Wait()
	d.transport.CloseIdleConnections()
}

// poll polls one alarm. Once the alarm has failed, the drill stays failed.
func (d *Poller) poll(ctx context.Context, drill string, index int, a catalog.Alarm) {
	failed, blind := 0, 0
	for {
		err := d.ask(ctx, a)
		switch {
		case ctx.Err() != nil:
			return
		case err == nil:
			failed, blind = 0, 0
		case interfaces.IsLocalError(err):
			blind++
			err = fmt.Errorf("cannot be checked because of a problem on the machine of the region's leader: %w", err)
			d.log.Warn("an alarm of a "+d.subject+" keeps its last state", d.subject, drill, "alarm", a.Name, "error", err)
		default:
			failed = failed + 1
			blind = 0
			d.log.Info("an alarm of a "+d.subject+" is failing", d.subject, drill, "alarm", a.Name, "failures", failed, "error", err)
		}
		d.mu.Lock()
		if d.watched[drill] != nil && ctx.Err() == nil {
			d.passing[drill][index] = err == nil
			if failed >= alarmFailures || blind >= maxLocalErrors {
				d.bad[drill] = fmt.Sprintf("alarm %s: %v", a.Name, err)
			}
		}
		d.mu.Unlock()
		if !wait.For(ctx, d.every) {
			return
		}
	}
}

// ask queries an alarm once and reports why it fails, if it does.
func (d *Poller) ask(ctx context.Context, a catalog.Alarm) error {
	value, err := d.fetch(ctx, a)
	if err != nil || a.Query == "" {
		return err
	}
	return inBounds(value, a.Min, a.Max)
}

// fetch requests an alarm's URL, or returns the value of its query.
func (d *Poller) fetch(ctx context.Context, a catalog.Alarm) (float64, error) {
	ctx, cancel := context.WithTimeout(ctx, d.timeout)
	defer cancel()
	target := a.URL
	if a.Query != "" {
		base, err := url.Parse(a.Prometheus)
		if err != nil {
			return 0, err
		}
		base = base.JoinPath("api", "v1", "query")
		parameters := base.Query()
		parameters.Set("query", a.Query)
		parameters.Set("timeout", cmp.Or(parameters.Get("timeout"), "2s"))
		base.RawQuery = parameters.Encode()
		target = base.String()
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, target, nil)
	if err != nil {
		return 0, err
	}
	servers, err := readAlarmServers(d.credentials)
	if err != nil {
		return 0, err
	}
	auth := &authenticator{plain: d.transport, servers: servers}
	if a.Query == "" { // only a new connection follows the DNS provider, as a new user does
		auth.plain = d.transport.Clone()
		auth.plain.DisableKeepAlives = true
		auth.plain.TLSNextProto = nil // the clone would share the pool of HTTP/2 connections
	}
	answer, err := (&http.Client{Transport: auth, CheckRedirect: limitRedirects}).Do(req)
	if failed, ok := errors.AsType[*url.Error](err); ok {
		failed.URL, _, _ = strings.Cut(failed.URL, "?") // the error is logged and stored
	}
	if err != nil {
		return 0, err
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(io.LimitReader(answer.Body, maxAlarmBody+1))
	switch {
	case err != nil:
		return 0, fmt.Errorf("read the answer: %w", err)
	case answer.StatusCode < 200 || answer.StatusCode > 299:
		return 0, fmt.Errorf("expected a status from 200 to 299, found %s%s", auth.quote(answer.Status), d.explainStatus(answer.StatusCode, body, auth))
	case a.Query == "":
		return 0, nil
	case len(body) > maxAlarmBody:
		return 0, fmt.Errorf("expected an answer of at most %d bytes", maxAlarmBody)
	}
	return instantValue(body, auth.quote)
}

// explainStatus returns what to add to a status that is an error.
func (d *Poller) explainStatus(status int, body []byte, auth *authenticator) string {
	if status == http.StatusUnauthorized || status == http.StatusForbidden {
		return "; put valid credentials for this URL into " + cmp.Or(d.credentials, "the file of the setting alarmCredentials") + " on every replica"
	}
	var refusal struct{ Status, Error string }
	if json.Unmarshal(body, &refusal) == nil && refusal.Status == "error" {
		return ": " + auth.quote(refusal.Error)
	}
	return ""
}

// inBounds returns an error for a value outside its bounds. NaN is outside all bounds.
func inBounds(value float64, low, high *float64) error {
	switch {
	case math.IsNaN(value):
		return errors.New("expected a number, found NaN")
	case low != nil && value < *low:
		return fmt.Errorf("expected at least %g, found %g", *low, value)
	case high != nil && value > *high:
		return fmt.Errorf("expected at most %g, found %g", *high, value)
	}
	return nil
}

// instantValue reads the one value of the answer to an instant query, a scalar or
// a vector of one. quote prepares the server's texts for an error.
func instantValue(body []byte, quote func(string) string) (float64, error) {
	var answer struct {
		Status string `json:"status"`
		Error  string `json:"error"`
		// Warnings say, among other things, that a part of the data was unavailable. VictoriaMetrics sets IsPartial instead.
		Warnings  []string `json:"warnings"`
		IsPartial bool     `json:"isPartial"`
		Data      struct {
			ResultType string          `json:"resultType"`
			Result     json.RawMessage `json:"result"`
		} `json:"data"`
	}
	if err := json.Unmarshal(body, &answer); err != nil {
		return 0, fmt.Errorf("the answer is not that of a Prometheus: %w", err)
	}
	if answer.Status != "success" {
		return 0, fmt.Errorf("the query failed: %s", quote(answer.Error))
	}
	for _, warning := range answer.Warnings {
		if !strings.HasPrefix(warning, "PromQL info:") { // a hint, which Prometheus 3 lists separately
			return 0, fmt.Errorf("the value may be incomplete or wrong, because the answer has the warning: %s", quote(warning))
		}
	}
	if answer.IsPartial {
		return 0, errors.New("the value may be incomplete, because the answer is marked as partial")
	}
	var sample [2]any
	switch answer.Data.ResultType {
	case "scalar":
		if err := json.Unmarshal(answer.Data.Result, &sample); err != nil {
			return 0, fmt.Errorf("the answer is not that of a Prometheus: %w", err)
		}
	case "vector":
		var vector []struct {
			Value [2]any `json:"value"`
		}
		if err := json.Unmarshal(answer.Data.Result, &vector); err != nil {
			return 0, fmt.Errorf("the answer is not that of a Prometheus: %w", err)
		}
		if len(vector) == 0 {
			return 0, errors.New("expected the query to yield one value, found 0; check its metric names and labels")
		}
		if len(vector) > 1 {
			return 0, fmt.Errorf("expected the query to yield one value, found %d; aggregate it, for example with sum()", len(vector))
		}
		sample = vector[0].Value
	default:
		return 0, fmt.Errorf("expected a scalar or a vector of one, found %.40q", answer.Data.ResultType)
	}
	text, _ := sample[1].(string)
	value, err := strconv.ParseFloat(text, 64)
	if err != nil {
		return 0, fmt.Errorf("expected a number, found %.40q", text)
	}
	return value, nil
}
