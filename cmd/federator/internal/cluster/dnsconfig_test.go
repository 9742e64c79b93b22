package cluster

import (
	"context"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/test/support/must"
)

// checkoutAgent has the service shop/checkout, with one endpoint on each of two pages.
type checkoutAgent struct{ pb.OperatorClient }

func (checkoutAgent) Endpoints(_ context.Context, r *pb.EndpointsRequest, _ ...grpc.CallOption) (*pb.EndpointsResponse, error) {
	if r.GetService() != "shop/checkout" {
		return nil, apierror.Missing("service", r.GetService(), []string{"shop/checkout"})
	}
	if r.GetPage().GetAfter() == "" {
		return &pb.EndpointsResponse{Endpoints: []*pb.EndpointInfo{{Ports: map[string]uint32{"http": 8080}}}, NextPage: "2"}, nil
	}
	return &pb.EndpointsResponse{Endpoints: []*pb.EndpointInfo{{Ports: map[string]uint32{"http": 8081}}}}, nil
}

func TestDNSConfigWarnsOfAnUnknownServiceOrPort(t *testing.T) {
	for _, c := range []struct{ program, service, port, want string }{
		{"haproxy", "shop/checkout", "http=8080", ""},
		{"haproxy", "shop/checkout", "http=8081", ""},
		{"haproxy", "shop/chekout", "http=8080", "shop/chekout"},
		{"haproxy", "shop/checkout", "web=8080", "has the port web=8080; they have http=8080"},
		{"nginx", "shop/checkout", "web=8080", ""},
		{"nginx", "shop/checkout", "http=80", "has the port http=80;"},
	} {
		in := must.Get(proxyTarget(c.service, c.port))
		got := strings.Join(must.Get(proxyWarnings(t.Context(), checkoutAgent{}, c.program, in)), "\n")
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%+v: found %q", c, got)
		}
	}
}

func TestDNSConfigWithoutAProgramListsThem(t *testing.T) {
	cmd := (&app{}).dnsConfigCmd()
	if err := cmd.ValidateArgs(nil); err == nil || !strings.Contains(err.Error(), "unbound, dnsmasq") {
		t.Errorf("found %v", err)
	}
}
