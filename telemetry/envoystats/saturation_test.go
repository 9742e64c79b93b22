package envoystats_test

import (
	"fmt"
	"testing"
	"time"

	metricsv1 "go.opentelemetry.io/proto/otlp/metrics/v1"

	"github.com/federator/federator/signals"
	"github.com/federator/federator/test/support/xdsserver"
	"github.com/federator/federator/xds/ir"
)

func TestTheGaugesOfAClusterTellHowFullItsBreakerIs(t *testing.T) {
	r, _ := newReader(t)
	pool := func(cluster string, open, queued, connections int64) []*metricsv1.Metric {
		return []*metricsv1.Metric{
			xdsserver.Gauge("cluster."+cluster+"."+ir.OpenRequestsStatistic, open),
			xdsserver.Gauge("cluster."+cluster+"."+ir.QueuedRequestsStatistic, queued),
			xdsserver.Gauge("cluster."+cluster+"."+ir.OpenConnectionsStatistic, connections),
		}
	}
	const limited = "web.shop_80/limits-100-10-4"
	for name, tt := range map[string]struct {
		metrics []*metricsv1.Metric
		want    string
	}{
		"busy connections":         {pool(limited, 9, 0, 10), "maxConnections 9 of 10"},
		"most connections idle":    {pool(limited, 1, 0, 10), "maxConnections 1 of 10"},
		"streams share them":       {pool(limited, 30, 0, 10), "maxRequests 30 of 100"},
		"a queue":                  {pool("web.shop_80/limits-0-0-4", 1, 3, 1), "maxPendingRequests 3 of 4"},
		"a gateway's own policy":   {pool("web_shop_80/ingress-http1/policy-0123/limits-5-0-0", 4, 0, 4), "maxRequests 4 of 5"},
		"at rest":                  {pool(limited, 0, 0, 10), ""},
		"a mirror":                 {pool("web.shop_80/to-web.shop_80/mirror/limits-5-0-0", 4, 0, 4), ""},
		"an unknown service":       {pool("other.shop_80/limits-5-0-0", 4, 0, 4), ""},
		"another's external hosts": {pool("external/bank/api/HTTP/80/example.com/limits-5-0-0", 4, 0, 4), ""},
	} {
		found := ""
		for _, row := range read(r, time.Now(), tt.metrics...).Saturation {
			found += fmt.Sprintf("%s %d of %d", row.Fullest.Limit, row.Fullest.Used, row.Fullest.Allowed)
		}
		if found != tt.want {
			t.Errorf("%s: expected %q, found %q", name, tt.want, found)
		}
	}
	report := read(r, time.Now(),
		xdsserver.Counter("cluster.web.shop_80."+ir.RetriesStatistic, 7), xdsserver.Gauge("cluster.web.shop_80."+ir.EjectedStatistic, 2))
	if len(report.Saturation) != 1 || report.Saturation[0].Saturation != (signals.Saturation{Retries: 7, Ejected: 2}) || report.Ignored > 0 {
		t.Errorf("expected 7 retries and 2 ejected endpoints, found %+v", report)
	}
}
