package operator

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/internal/api/pages"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/rpc"
	"github.com/federator/federator/test/support/must"
)

// dial serves the operator API on loopback with the real size limits, and returns a client.
func (f *fixture) dial() pb.OperatorClient {
	f.t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must.OK(f.t, err)
	s := grpc.NewServer(grpc.MaxSendMsgSize(rpc.MaxMessage))
	pb.RegisterOperatorServer(s, f.server)
	done := make(chan error, 1)
	go func() { done <- s.Serve(l) }()
	conn, err := grpc.NewClient("passthrough:///"+l.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(rpc.MaxMessage)))
	must.OK(f.t, err)
	f.t.Cleanup(func() {
		must.OK(f.t, conn.Close())
		s.Stop()
		must.OK(f.t, <-done)
	})
	return pb.NewOperatorClient(conn)
}

// importMany makes eu-central export the given number of services, with names of the maximum length.
func (f *fixture) importMany(services, endpoints int) (names []string) {
	f.t.Helper()
	snapshot := catalog.Snapshot{Region: "eu-central", Version: catalog.Version{Epoch: 1, Seq: 2}}
	for i := range services {
		one := endpointSet("eu-1", "file", fmt.Sprintf("s%05d-%s", i, strings.Repeat("x", 50)))
		one.Service.Namespace = strings.Repeat("n", 50)
		for e := range endpoints {
			address := netip.AddrFrom4([4]byte{10, byte(e >> 16), byte(e >> 8), byte(e)})
			one.Endpoints = append(one.Endpoints, catalog.Endpoint{
				ID:      fmt.Sprintf("%06d-%s", e, strings.Repeat("x", 100)),
				Address: address,
				Weight:  1,
				Health:  catalog.Healthy,
			})
		}
		names = append(names, one.Service.String())
		snapshot.Records = append(snapshot.Records, catalog.Record{Set: &one})
	}
	must.OK(f.t, f.server.Catalog.Reset(snapshot, time.Now()))
	return names
}

// 20,000 services with long names do not fit into one gRPC message. In pages, all of them arrive in order.
func TestPagingOfServicesBeyondMessageSize(t *testing.T) {
	f := newFixture(t)
	names := f.importMany(20_000, 1) // each service has one endpoint
	agent := f.dial()
	// This requests the whole list at once.
	_, err := agent.Services(t.Context(), &pb.ServicesRequest{})
	if status.Code(err) != codes.ResourceExhausted || !strings.Contains(err.Error(), "supports paging") {
		t.Errorf("expected ResourceExhausted with the advice to use paging, found %v", err)
	}
	var found []string
	parts := 0
	must.OK(f.t, pages.Each(t.Context(), &pb.ServicesRequest{Page: &pb.Page{}}, agent.Services,
		func(part *pb.ServicesResponse, _ bool) error {
			parts++
			if proto.Size(part) > objectapi.MaxPageBytes+64<<10 { // with a margin for the framing
				t.Errorf("page %d has %d bytes, expected about MaxPageBytes at most", parts, proto.Size(part))
			}
			for _, s := range part.GetServices() {
				found = append(found, s.GetName())
			}
			return nil
		}))
	if !slices.Equal(found, names) || parts < 5 { // the list exceeds the 8 MiB of a message, and a page has about 1 MiB
		t.Errorf("expected the %d services in their order, found %d in %d parts", len(names), len(found), parts)
	}
}

// One service has 50,000 endpoints with IDs of over 100 bytes, which do not fit into one gRPC message. In pages, all arrive.
func TestPagingOfEndpointsBeyondMessageSize(t *testing.T) {
	f := newFixture(t)
	const services, endpoints = 1, 50_000
	service := f.importMany(services, endpoints)[0]
	agent := f.dial()
	if _, err := agent.Endpoints(t.Context(), &pb.EndpointsRequest{Service: service}); status.Code(err) != codes.ResourceExhausted {
		t.Errorf("expected ResourceExhausted without paging, found %v", err)
	}
	ids := map[string]bool{}
	must.OK(f.t, pages.Each(t.Context(), &pb.EndpointsRequest{Service: service, Page: &pb.Page{}}, agent.Endpoints,
		func(part *pb.EndpointsResponse, _ bool) error {
			for _, e := range part.GetEndpoints() {
				ids[e.GetId()] = true
			}
			return nil
		}))
	if len(ids) < endpoints {
		t.Errorf("expected 50,000 endpoints in the pages, found %d", len(ids))
	}
}

// Every list must have the same entries with a page size of one as without paging. The number in each call is the minimum number
// of pages; lists with 0 are empty here.
func TestPagingOfEveryList(t *testing.T) {
	f := newFixture(t)
	const services, endpointsEach = 3, 3
	f.importMany(services, endpointsEach)
	for _, name := range []string{"shop/a", "shop/b", "shop/c"} {
		_, err := f.server.CreateToken(f.localContext(), &pb.CreateTokenRequest{Description: name})
		must.OK(f.t, err)
	}
	agent := f.dial()
	one := func() *pb.Page { return &pb.Page{Size: 1} }
	comparePages(t, 3, &pb.ServicesRequest{}, &pb.ServicesRequest{Page: one()}, agent.Services)
	comparePages(t, 3, &pb.ListTokensRequest{}, &pb.ListTokensRequest{Page: one()}, agent.ListTokens)
	comparePages(t, 3, &pb.ListAuditRequest{}, &pb.ListAuditRequest{Page: one()}, agent.ListAudit)
	comparePages(t, 1, &pb.MembersRequest{}, &pb.MembersRequest{Page: one()}, agent.Members)
	comparePages(t, 0, &pb.ListDrillsRequest{}, &pb.ListDrillsRequest{Page: one()}, agent.ListDrills)
	comparePages(t, 0, &pb.ListGatesRequest{}, &pb.ListGatesRequest{Page: one()}, agent.ListGates)
	comparePages(t, 0, &pb.ListSchedulesRequest{}, &pb.ListSchedulesRequest{Page: one()}, agent.ListSchedules)
	comparePages(t, 0, &pb.ListOperatorsRequest{}, &pb.ListOperatorsRequest{Page: one()}, agent.ListOperators)
	if _, err := agent.Services(t.Context(), &pb.ServicesRequest{Page: &pb.Page{After: "x"}}); status.Code(err) != codes.InvalidArgument {
		t.Errorf("expected InvalidArgument for a malformed page token, found %v", err)
	}
}

// comparePages compares a whole list with its pages, and requires a minimum number of pages.
func comparePages[Q pages.Request, A interface {
	pages.Answer
	proto.Message
}](t *testing.T, atLeast int, whole, inParts Q, ask func(context.Context, Q, ...grpc.CallOption) (A, error)) {
	t.Helper()
	want, err := ask(t.Context(), whole)
	if err != nil {
		t.Fatal(err)
	}
	got, parts := proto.Clone(want), 0
	proto.Reset(got)
	if err := pages.Each(t.Context(), inParts, ask, func(part A, _ bool) error {
		parts++
		next := part.ProtoReflect().Descriptor().Fields().ByName("next_page")
		part.ProtoReflect().Clear(next)
		proto.Merge(got, part)
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	if !proto.Equal(got, want) || parts < atLeast {
		t.Errorf("%T: in %d parts found %v, at once %v", want, parts, got, want)
	}
}

// The first page is a, b, c. However the list changes before d, the second page must be d, e. Each letter is one entry.
func TestPagingResumesAfterListChanges(t *testing.T) {
	all := []string{"a", "b", "c", "d", "e"}
	name := func(s string) string { return s }
	entry := func(s string) *pb.ServiceSummary { return &pb.ServiceSummary{Name: s} }
	_, next, err := objectapi.Page(&pb.Page{Size: 3}, all, name, entry)
	if err != nil {
		t.Fatal(err)
	}
	for what, changedList := range map[string]string{
		"no change":                               "abcde",
		"an entry is added to the first page":     "aabcde",
		"the first entry of that page is deleted": "bcde",
		"the last entry of that page is deleted":  "abde",
	} {
		part, end, err := objectapi.Page(&pb.Page{After: next}, strings.Split(changedList, ""), name, entry)
		if err != nil || len(part) != 2 || part[0].GetName() != "d" || end != "" {
			t.Errorf("%s: expected d and e as the last page, found %v, %q, %v", what, part, end, err)
		}
	}
}
