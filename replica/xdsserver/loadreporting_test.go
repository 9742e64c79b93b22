package xdsserver

import (
	"context"
	"io"
	"testing"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	lrsv3 "github.com/envoyproxy/go-control-plane/envoy/service/load_stats/v3"
	"google.golang.org/grpc/peer"

	"github.com/federator/federator/xds/translate"
)

// endedStream is a stream of load reports that ends after its node.
type endedStream struct {
	lrsv3.LoadReportingService_StreamLoadStatsServer
	ctx  context.Context
	node *corev3.Node
}

func (s *endedStream) Context() context.Context            { return s.ctx }
func (s *endedStream) Send(*lrsv3.LoadStatsResponse) error { return nil }

func (s *endedStream) Recv() (*lrsv3.LoadStatsRequest, error) {
	if s.node == nil {
		return nil, io.EOF
	}
	first := &lrsv3.LoadStatsRequest{Node: s.node}
	s.node = nil
	return first, nil
}

func TestAStreamOfLoadReportsLeavesNoQuota(t *testing.T) {
	r := newReplica(t, 1, 1)
	ctx := peer.NewContext(t.Context(), &peer.Peer{AuthInfo: authInfo{conn: conn{account: "web"}}})
	if err := (loadReporting{r.Server}).StreamLoadStats(&endedStream{ctx: ctx, node: &corev3.Node{}}); err != nil || r.quota.total != 0 {
		t.Errorf("expected no error and no quota in use, found %v and %d", err, r.quota.total)
	}
}

func TestClientsShowWhetherTheyReportLoad(t *testing.T) {
	for _, c := range []struct {
		first request
		want  string
	}{
		{request{node: &corev3.Node{}, url: translate.LDS.URL(), names: []string{"s00000.n:80"}}, "yes"},
		{request{node: &corev3.Node{UserAgentName: "tonic-xds"}, url: translate.LDS.URL(), names: []string{"s00000.n:80"}}, "no"},
		{request{node: &corev3.Node{}, url: translate.LDS.URL(), names: []string{"server/10.0.0.0:80"}}, ""},
		{request{node: &corev3.Node{UserAgentName: "envoy"}, url: translate.CDS.URL()}, "no"},
		{request{node: envoyNode(everyService), url: translate.CDS.URL()}, "yes"},
	} {
		client := newReplica(t, 1, 1).connect("web", false)
		_, err := client.handle(c.first)
		if _, dueErr := client.due(); err != nil || dueErr != nil {
			t.Fatal(err, dueErr)
		}
		if found := client.describe().GetLoadReports(); found != c.want {
			t.Errorf("%v: expected %q, found %q", c.first.node, c.want, found)
		}
		client.close()
	}
}
