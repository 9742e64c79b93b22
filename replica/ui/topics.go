package ui

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/failover/evacuation"
	"github.com/federator/federator/internal/api/arrivalspb"
	"github.com/federator/federator/internal/api/evacuationpb"
	"github.com/federator/federator/internal/api/livepb"
	"github.com/federator/federator/internal/api/loadpb"
	"github.com/federator/federator/internal/api/lookupspb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/api/primarypb"
	"github.com/federator/federator/internal/api/whatifpb"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/internal/problem/plainerror"
	"github.com/federator/federator/internal/wait"
)

const (
	// overviewTimeout is how long the overview may send nothing before the agent counts as lost. The
	// agent sends it every second.
	overviewTimeout = 5 * time.Second
	// A poll that is slow pauses for pollPauseFactor times its duration, but at most for
	// maxPollSlowdown times its usual pause, because the duration includes the network.
	pollPauseFactor = 100
	maxPollSlowdown = 4
)

// sourceOf lists everything that the page can read. The parameters are the JSON of the request.
func (s *Server) sourceOf(topic string, parameters []byte) (source, error) {
	a := s.agent
	switch topic {
	case "overview":
		return streamed(a, livepb.Live_WatchOverview_FullMethodName, &livepb.OverviewRequest{}, &livepb.Overview{}, parameters, overviewTimeout)
	case "services":
		return streamed(a, livepb.Live_WatchServices_FullMethodName, &livepb.ServicesRequest{}, &livepb.ServiceList{}, parameters, 0)
	case "service":
		return streamed(a, livepb.Live_WatchService_FullMethodName, &livepb.ServiceRequest{}, &livepb.Service{}, parameters, 0)
	case "operations":
		return streamed(a, livepb.Live_WatchOperations_FullMethodName, &livepb.OperationsRequest{}, &livepb.Operations{}, parameters, 0)
	case "health":
		return streamed(a, livepb.Live_WatchHealth_FullMethodName, &livepb.HealthRequest{}, &livepb.HealthList{}, parameters, 0)
	case "problems":
		return streamed(a, livepb.Live_WatchProblems_FullMethodName, &livepb.ProblemsRequest{}, &livepb.Problems{}, parameters, 0)
	case "audit":
		return streamed(a, livepb.Live_WatchAudit_FullMethodName, &livepb.AuditRequest{}, &livepb.Audit{}, parameters, 0)
	case "ingress":
		return streamed(a, livepb.Live_WatchIngress_FullMethodName, &livepb.IngressRequest{}, &livepb.Ingress{}, parameters, 0)
	case "coverage":
		return streamed(a, livepb.Live_WatchCoverage_FullMethodName, &livepb.CoverageRequest{}, &livepb.Coverage{}, parameters, 0)
	case "external":
		return streamed(a, livepb.Live_WatchExternal_FullMethodName, &livepb.ExternalRequest{}, &livepb.ExternalServices{}, parameters, 0)
	case "maintenance":
		return streamed(a, livepb.Live_WatchMaintenance_FullMethodName, &livepb.MaintenanceRequest{}, &livepb.Maintenance{}, parameters, 0)
	case "top", "breakdown", "flows", "causes", "routes": // a view can group the same traffic in several ways
		return polled(a, loadpb.Load_Top_FullMethodName, &loadpb.TopRequest{}, &loadpb.TopResponse{}, parameters, topPause(parameters))
	case "endpointLoad":
		return polled(a, loadpb.EndpointLoad_List_FullMethodName, &loadpb.EndpointsRequest{}, &loadpb.EndpointsResponse{}, parameters, 3*time.Second)
	case "lookups":
		return polled(a, lookupspb.Lookups_List_FullMethodName, &lookupspb.ListRequest{}, &lookupspb.LookupList{}, parameters, 5*time.Second)
	case "callers":
		return polled(a, arrivalspb.Arrivals_List_FullMethodName, &arrivalspb.Selection{}, &arrivalspb.ArrivalList{}, parameters, 3*time.Second)
	case "history":
		return polled(a, loadpb.Load_History_FullMethodName, &loadpb.HistoryRequest{}, &loadpb.HistoryResponse{}, parameters, 5*time.Second)
	case "whatif":
		return polled(a, whatifpb.WhatIf_Analyze_FullMethodName, &whatifpb.AnalyzeRequest{}, &whatifpb.Analysis{}, parameters, 5*time.Second)
	case "evacuations":
		return repeat(time.Second, a.evacuations), nil
	case "primaries":
		return repeat(time.Second, a.primaries), nil
	case "ca":
		return polled(a, pb.Operator_CAStatus_FullMethodName, &pb.CAStatusRequest{}, &pb.CAStatusResponse{}, parameters, time.Second)
	case "report":
		return s.reportSource(parameters)
	case "demo":
		return s.demoSource, nil
	}
	return nil, errors.New("no such topic")
}

// topPause is longer for a window other than the default, for which the agent asks every other region.
func topPause(parameters []byte) time.Duration {
	var request loadpb.TopRequest
	if protojson.Unmarshal(parameters, &request) == nil && request.GetWindow() != nil {
		return 5 * time.Second
	}
	return time.Second
}

// encode returns the JSON that the browser gets.
func encode(m proto.Message) ([]byte, error) {
	options := protojson.MarshalOptions{EmitDefaultValues: true}
	data, err := options.Marshal(m)
	if err != nil || !plainerror.MayHave(string(data)) {
		return data, err
	}
	rewriteErrors(m)
	return options.Marshal(m)
}

// streamed returns the source of a streaming method. Unless silence is zero, the agent counts as
// lost when it has sent nothing for that long.
func streamed(a *agent, method string, request, response proto.Message, parameters []byte, idleTimeout time.Duration) (source, error) {
	return func(ctx context.Context, publish func([]byte)) error {
		return a.use(ctx, func(conn Conn) error {
			ctx, cancel := context.WithCancelCause(ctx)
			defer cancel(nil)
			errIdle := status.Errorf(codes.Unavailable, "the agent has sent nothing for %s", idleTimeout)
			heard := func() {}
			if idleTimeout > 0 {
				watchdog := time.AfterFunc(idleTimeout, func() { cancel(errIdle) })
				defer watchdog.Stop()
				heard = func() { watchdog.Reset(idleTimeout) }
			}
			err := receive(ctx, conn, method, request, response, func(data []byte) {
				heard()
				publish(data)
			})
			if errors.Is(context.Cause(ctx), errIdle) {
				return errIdle
			}
			return err
		})
	}, protojson.Unmarshal(parameters, request)
}

func receive(ctx context.Context, conn Conn, method string, request, response proto.Message, publish func([]byte)) error {
	stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, method)
	if err != nil {
		return err
	}
	// After io.EOF, RecvMsg returns the reason.
	if err := stream.SendMsg(request); err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	for {
		if err := stream.RecvMsg(response); err != nil {
			return err
		}
		data, err := encode(response)
		if err != nil {
			return err
		}
		publish(data)
	}
}

// polled returns the source of a method whose answer the catalog's watch does not cover.
func polled(a *agent, method string, request, response proto.Message, parameters []byte, every time.Duration) (source, error) {
	return repeat(every, func(ctx context.Context) ([]byte, error) {
		if err := a.invoke(ctx, method, request, response); err != nil {
			return nil, err
		}
		return encode(response)
	}), protojson.Unmarshal(parameters, request)
}

// evacuations returns the active evacuations, each with the judgement for which "federator evacuate --wait" waits.
func (a *agent) evacuations(ctx context.Context) ([]byte, error) {
	var list evacuationpb.ListResponse
	if err := a.invoke(ctx, evacuationpb.Evacuations_List_FullMethodName, &evacuationpb.ListRequest{}, &list); err != nil {
		return nil, err
	}
	data, err := encode(&list)
	if err != nil {
		return nil, err
	}
	vacated := lists.Map(slices.Concat(list.GetEvacuations(), list.GetScopedEvacuations()), evacuation.IsVacated)
	return json.Marshal(map[string]any{"list": json.RawMessage(data), "vacated": vacated})
}

// primaries returns the services with one writer. An agent of release 0.8.0 lacks the method, and has none.
func (a *agent) primaries(ctx context.Context) ([]byte, error) {
	var list primarypb.PrimaryList
	err := a.invoke(ctx, primarypb.Primaries_List_FullMethodName, &primarypb.ListRequest{}, &list)
	if err != nil && status.Code(err) != codes.Unimplemented {
		return nil, err
	}
	return encode(&list)
}

func repeat(every time.Duration, get func(context.Context) ([]byte, error)) source {
	return func(ctx context.Context, publish func([]byte)) error {
		// The faster of two polls sets the pause, so that one delayed answer does not freeze a view.
		for before := time.Duration(0); ; {
			began := time.Now()
			data, err := get(ctx)
			if err != nil {
				return err
			}
			publish(data)
			took := time.Since(began)
			if !wait.For(ctx, min(max(every, pollPauseFactor*min(took, before)), maxPollSlowdown*every)) {
				return ctx.Err()
			}
			before = took
		}
	}
}

func (a *agent) invoke(ctx context.Context, method string, request, response proto.Message) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return a.use(ctx, func(conn Conn) error { return conn.Invoke(ctx, method, request, response) })
}
