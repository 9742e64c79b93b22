package ui

import (
	"context"
	"encoding/json"
	"net/http"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/internal/api/evacuationpb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/api/rolloutpb"
)

// call is something that the page can ask for once.
type call struct {
	changes bool
	do      func(ctx context.Context, request []byte) ([]byte, error)
}

// callOf lists every call that the page can make. The agent checks the operator's role as usual.
func (s *Server) callOf(name string) (call, bool) {
	forward := func(changes bool, method string, request, response proto.Message) (call, bool) {
		return call{changes, func(ctx context.Context, body []byte) ([]byte, error) {
			if err := protojson.Unmarshal(body, request); err != nil {
				return nil, err
			}
			if err := s.agent.invoke(ctx, method, request, response); err != nil {
				return nil, err
			}
			return encode(response)
		}}, true
	}
	switch name {
	case "plan-drill":
		return forward(false, pb.Operator_PlanDrill_FullMethodName, &pb.PlanDrillRequest{}, &pb.PlanDrillResponse{})
	case "start-drill":
		return forward(true, pb.Operator_StartDrill_FullMethodName, &pb.StartDrillRequest{}, &pb.DrillInfo{})
	case "stop-drill":
		return forward(true, pb.Operator_StopDrill_FullMethodName, &pb.StopDrillRequest{}, &pb.DrillInfo{})
	case "plan-evacuation":
		return forward(false, evacuationpb.Evacuations_Plan_FullMethodName, &evacuationpb.StartRequest{}, &evacuationpb.PlanResponse{})
	case "find-weakened":
		return forward(false, evacuationpb.Evacuations_FindWeakened_FullMethodName, &evacuationpb.StartRequest{}, &evacuationpb.Weakened{})
	case "start-evacuation":
		return forward(true, evacuationpb.Evacuations_Start_FullMethodName, &evacuationpb.StartRequest{}, &pb.EvacuationInfo{})
	case "stop-evacuation":
		return forward(true, evacuationpb.Evacuations_Stop_FullMethodName, &evacuationpb.StopRequest{}, &evacuationpb.StopResponse{})
	case "plan-rollout":
		return forward(false, rolloutpb.Rollouts_Plan_FullMethodName, &rolloutpb.StartRequest{}, &rolloutpb.StartResponse{})
	case "start-rollout":
		return forward(true, rolloutpb.Rollouts_Start_FullMethodName, &rolloutpb.StartRequest{}, &rolloutpb.StartResponse{})
	case "command-rollout":
		return forward(true, rolloutpb.Rollouts_Command_FullMethodName, &rolloutpb.CommandRequest{}, &rolloutpb.StatusResponse{})
	case "demo":
		return call{true, s.demoCall}, s.config.Demo != nil
	}
	return call{}, false
}

// serveCall answers with status 200 also if the agent refuses, because the page shows that as a result.
func (s *Server) serveCall(w http.ResponseWriter, r *http.Request) {
	c, exists := s.callOf(r.PathValue("name"))
	if !exists {
		http.Error(w, "no such call", http.StatusNotFound)
		return
	}
	if c.changes && !s.config.AllowChanges {
		http.Error(w, "the page is read-only; start it with \"federator ui --allow-changes\"", http.StatusForbidden)
		return
	}
	body, ok := readBody(w, r)
	if !ok {
		return
	}
	data, err := c.do(r.Context(), body)
	result := state{Data: data}
	if err != nil {
		result = state{Error: failureOf(err)}
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(result) // this fails only if the tab has gone
}
