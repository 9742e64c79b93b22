package hide

import (
	"context"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/api/routespb"
)

func TestAViewerGetsTheNamesOfHeadersAndNotTheirValues(t *testing.T) {
	object := func(spec string) proto.Message {
		return &kindspb.ListResponse{Objects: []*kindspb.Object{{Spec: []byte(spec)}}}
	}
	resource := func(text string) proto.Message {
		return &pb.XDSConfigResponse{Clients: []*pb.XDSConfig{{Resources: []string{text}}}}
	}
	limits, _ := structpb.NewValue([]any{map[string]any{"header": map[string]any{"name": "shown", "value": "s3cret"}}})
	for _, response := range []proto.Message{
		object(`{"check": {"http": {"headers": {"shown": "s3cret"}}}}`),
		object(`{"spec": {"rules": [{"matches": [{"query": [{"name": "shown", "value": "s3cret"}]}]}]}}`),
		resource(`{"requestHeadersToAdd": [{"header": {"key": "shown", "value": "s3cret"}}]}`),
		resource(`{"match": {"headers": [{"name": "shown", "string_match": {"safe_regex": {"regex": "s3cret"}}}]}}`),
		resource(`{"headers": [{"name": ":method", "stringMatch": {"exact": "shown"}}, {"name": "a", "stringMatch": {"exact": "s3cret"}}]}`),
		resource(`{"match": {"prefix": "/shown", "queryParameters": [{"name": "a", "stringMatch": {"exact": "s3cret"}}]}}`),
		resource(`{"descriptors": [{"entries": [{"key": "shown", "value": "s3cret"}]}]}`),
		&routespb.ExplainCallResponse{Routing: &routespb.ExplainResponse{Policy: []*routespb.PolicySection{{Settings: limits}}}},
		&pb.CheckResponse{Problems: []*pb.Problem{{Found: `shown.value: expected a pattern, found "s3cret"`}}},
	} {
		for _, role := range []catalog.Role{catalog.RoleViewer, catalog.RoleOperator} {
			requireRole := func(_ context.Context, needed catalog.Role) error {
				if needed != role {
					return context.Canceled
				}
				return nil
			}
			info := &grpc.UnaryServerInfo{FullMethod: pb.Operator_Check_FullMethodName}
			got, err := FromViewers(requireRole)(t.Context(), nil, info, func(context.Context, any) (any, error) { return response, nil })
			if err != nil {
				t.Fatal(err)
			}
			text := prototext.Format(got.(proto.Message))
			if !strings.Contains(text, "shown") || strings.Contains(text, "s3cret") != (role == catalog.RoleOperator) {
				t.Errorf("the role %s gets %s", role, text)
			}
		}
	}
}
