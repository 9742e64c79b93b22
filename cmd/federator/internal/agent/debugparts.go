package agent

import (
	"context"
	"encoding/json"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/api/supportpb"
	"github.com/federator/federator/kinds"
	"github.com/federator/federator/replica/builtin"
)

// bundlePart is one file of a support bundle.
type bundlePart struct {
	name string
	// read returns nil if there is nothing to include.
	read func(context.Context) ([]byte, error)
	// extraTime is the time that read needs in addition to --timeout.
	extraTime time.Duration
}

func (p bundlePart) collect(ctx context.Context, timeout time.Duration) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout+p.extraTime)
	defer cancel()
	content, err := p.read(ctx)
	if err != nil || content == nil || !strings.HasSuffix(p.name, ".json") {
		return content, err
	}
	return redactJSON(content)
}

// bundleParts lists everything in a bundle. Long lists are cut to their first page. It must never use a call that returns a
// key or a token.
func bundleParts(conn grpc.ClientConnInterface, profile time.Duration) []bundlePart {
	operator, support := pb.NewOperatorClient(conn), supportpb.NewSupportClient(conn)
	parts := []bundlePart{
		messagePart("version.json", operator.Version, &pb.VersionRequest{}),
		messagePart("status.json", operator.Status, &pb.StatusRequest{}),
		messagePart("check.json", operator.Check, &pb.CheckRequest{}),
		messagePart("members.json", operator.Members, &pb.MembersRequest{}),
		messagePart("services.json", operator.Services, &pb.ServicesRequest{Page: &pb.Page{}}),
		messagePart("ca.json", operator.CAStatus, &pb.CAStatusRequest{}),
		messagePart("drills.json", operator.ListDrills, &pb.ListDrillsRequest{Page: &pb.Page{}}),
		messagePart("xds-clients.json", operator.ListXDSClients, &pb.ListXDSClientsRequest{Page: &pb.Page{}}),
		messagePart("audit.json", withoutDetails(operator), &pb.ListAuditRequest{Page: &pb.Page{}}),
		contentPart("config.json", support.GetConfig, &supportpb.Empty{}),
		contentPart("metrics.txt", support.GetMetrics, &supportpb.Empty{}),
		contentPart("profiles/heap.pprof", support.GetProfile, &supportpb.ProfileRequest{Name: "heap"}),
		contentPart("profiles/goroutine.pprof", support.GetProfile, &supportpb.ProfileRequest{Name: "goroutine"}),
	}
	for _, kind := range builtin.Kinds() {
		if !kind.PerCluster { // services.json summarizes the static services, and their health checks may hold credentials
			parts = append(parts, objectsPart(kindspb.NewObjectsClient(conn), kind))
		}
	}
	if profile > 0 {
		cpu := contentPart("profiles/cpu.pprof", support.GetProfile, &supportpb.ProfileRequest{Name: "cpu", Duration: durationpb.New(profile)})
		cpu.extraTime = profile
		parts = append(parts, cpu)
	}
	return parts
}

// withoutDetails lists the audit trail without its details, which quote the objects that were written.
func withoutDetails(operator pb.OperatorClient) func(context.Context, *pb.ListAuditRequest, ...grpc.CallOption) (*pb.ListAuditResponse, error) {
	return func(ctx context.Context, request *pb.ListAuditRequest, options ...grpc.CallOption) (*pb.ListAuditResponse, error) {
		response, err := operator.ListAudit(ctx, request, options...)
		for _, entry := range response.GetEntries() {
			entry.Detail = ""
		}
		return response, err
	}
}

func messagePart[Req any, Resp proto.Message](name string, call func(context.Context, Req, ...grpc.CallOption) (Resp, error), request Req) bundlePart {
	return bundlePart{name: name, read: func(ctx context.Context) ([]byte, error) {
		response, err := call(ctx, request)
		if err != nil {
			return nil, err
		}
		return protojson.Marshal(response)
	}}
}

func contentPart[Req any](name string, call func(context.Context, Req, ...grpc.CallOption) (*supportpb.Content, error), request Req) bundlePart {
	return bundlePart{name: name, read: func(ctx context.Context) ([]byte, error) {
		response, err := call(ctx, request)
		return response.GetContent(), err
	}}
}

func objectsPart(client kindspb.ObjectsClient, kind *kinds.Kind) bundlePart {
	return bundlePart{name: "objects/" + kind.Plural + ".json", read: func(ctx context.Context) ([]byte, error) {
		response, err := client.List(ctx, &kindspb.ListRequest{Kind: kind.Name})
		if err != nil || len(response.GetObjects()) == 0 {
			return nil, err
		}
		var objects []kinds.Object
		for _, o := range response.GetObjects() {
			objects = append(objects, kinds.Object{Kind: kind, Name: o.GetName(), Cluster: o.GetCluster(), Spec: o.GetSpec()})
		}
		return json.Marshal(objects)
	}}
}
