package envoystats_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	metricsv1 "go.opentelemetry.io/proto/otlp/metrics/v1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/telemetry/envoystats"
	"github.com/federator/federator/test/support/xdsserver"
	"github.com/federator/federator/xds/ir"
)

// blame is what a row says about its calls.
type blame struct {
	Kind          signals.Kind
	Service       string
	Cause         signals.Cause
	Rule          string
	Calls, Failed uint64
}

func blamesOf(report signals.Report) (all []blame) {
	for _, r := range report.Rows {
		all = append(all, blame{r.Kind, r.Service.String(), r.Cause, r.Rule, r.Requests() + r.Connections, r.Errors + r.Failures})
	}
	return all
}

func unknown(target string) *metricsv1.Metric {
	return xdsserver.Counter(ir.SignalsPrefix(ir.FailedConnections)+target+".WHY.other", 3)
}

func unanswered(fields string) *metricsv1.Metric {
	return xdsserver.Histogram(ir.SignalsPrefix(ir.OtherRequests)+fields, []float64{2000, 2200}, []uint64{0, 3, 0})
}

func TestReadBlamesTheSideThatCausedAFailure(t *testing.T) {
	const overHTTP1 = "web.shop|west/west-1||HTTP/1.1|"
	byCaller := func(service string, cause signals.Cause, rule string) []blame {
		return []blame{{signals.CallerFault, service, cause, rule, 3, 3}}
	}
	byServer := func(cause signals.Cause, failed uint64) []blame {
		return []blame{{signals.Federated, "shop/web", cause, "", 3, failed}}
	}
	long := strings.Repeat("a", ir.MaxUnknownBytes)
	for _, c := range []struct {
		name   string
		metric *metricsv1.Metric
		want   []blame
	}{
		{"a wrong port", unknown("unknown/port/shop/web:8080"), byCaller("shop/web", signals.UnknownPort, "port 8080")},
		{"a port of an invented service", unknown("unknown/port/shop/none:8080"), nil},
		{"a host with a wrong port", unknown("unknown/host/web.shop:81"), byCaller("shop/web", signals.UnknownPort, "port 81")},
		{"a hostile host", unknown("unknown/host/\x1b[2J<b>|"), byCaller("shop/unknown-names", signals.UnknownName, "??2J?b??")},
		{"a long host", unknown("unknown/host/" + long + long), byCaller("shop/unknown-names", signals.UnknownName, long[3:]+"...")},
		{"a malformed request", requests("web.shop||||4||DPE.WHY.other", 3), byCaller("shop/web", signals.InvalidRequest, "")},
		{"a 400 of the server", requests(overHTTP1+"4||.WHY.server", 3), byServer("", 0)},
		{"an overloaded Envoy", requests("web.shop||||5||OM.WHY.other", 3), byCaller("shop/web", signals.CallerProxy, "")},
		{"HTTP/1 to gRPC", requests(overHTTP1+"5||UC,cluster=web.shop:80.WHY.other", 3),
			byCaller("shop/web", signals.WrongProtocol, "HTTP/1.1 to port 80, which declares grpc")},
		{"HTTP/1 to gRPC, twice", requests("web.shop|west/west-1|||5||,mark=invalid-HTTP/1.1,cluster=web.shop:80.WHY.script", 3),
			byCaller("shop/web", signals.WrongProtocol, "HTTP/1.1 to port 80, which declares grpc")},
		{"two resets of HTTP/2", requests("web.shop|west/west-1|||5||,mark=nothing-HTTP/2,cluster=web.shop:80.WHY.script", 3),
			byServer(signals.Reset, 3)},
		{"a reset of gRPC", requests(inWest+"5||UC,cluster=web.shop:80.WHY.other", 3), byServer(signals.Reset, 3)},
		{"an expired stream", unanswered(inWest + "2|2|DR"), byServer(signals.DeadlineExceeded, 3)},
		{"one that the server ends first", unanswered(inWest + "2|1|-"), byServer(signals.DeadlineExceeded, 3)},
		{"nobody speaks", xdsserver.Counter("golden.failed.of.web.shop:80|west/west-1||mute.WHY.silent", 3), byServer(signals.NobodySpoke, 0)},
	} {
		r, _ := newReader(t)
		if diff := cmp.Diff(c.want, blamesOf(read(r, time.Now(), c.metric))); diff != "" {
			t.Errorf("%s (-want +got):\n%s", c.name, diff)
		}
	}
}

func TestReadLookupsLimitsTheNamesOfACaller(t *testing.T) {
	r, _ := newReader(t)
	named := func(now time.Time, first int) (n int) {
		for i := range 100 {
			lookups := []envoystats.Lookup{{Name: fmt.Sprint("web-", first+i), Count: 1}}
			if row := r.ReadLookups(lookups, caller, "west", now).Rows[0]; row.Failures != 1 {
				t.Fatalf("the lookup is not counted: %+v", row)
			} else if row.Rule != "" {
				n++
			}
		}
		return n
	}
	if first, later := named(time.Now(), 0), named(time.Now().Add(10*time.Minute), 100); first != 16 || later != 16 {
		t.Errorf("expected 16 names at a time, found %d and %d", first, later)
	}
}

func TestReadLookupsDoesNotBlameTheCallerOfAServiceThatHadVanished(t *testing.T) {
	r, _ := newReader(t)
	lookups := []envoystats.Lookup{{Name: "web", Service: catalog.ServiceName{Namespace: "shop", Name: "web"}, Existed: true, Count: 3}}
	want := []blame{{signals.Federated, "shop/web", signals.NoEndpoint, "", 3, 3}}
	if diff := cmp.Diff(want, blamesOf(r.ReadLookups(lookups, caller, "west", time.Now()))); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestReadNoticesALateReport(t *testing.T) {
	r, _ := newReader(t)
	for period, want := range map[time.Duration]bool{5100 * time.Millisecond: false, 7 * time.Second: true} {
		metric := unanswered(inWest + "||DC")
		point := metric.GetHistogram().GetDataPoints()[0]
		point.StartTimeUnixNano, point.TimeUnixNano = 1, uint64(period)
		if found := read(r, time.Now(), metric).Late; found != want {
			t.Errorf("a period of %v: expected late to be %v", period, want)
		}
	}
}
