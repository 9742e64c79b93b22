package hide

import (
	"context"
	"errors"
	"fmt"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protopath"
	"google.golang.org/protobuf/reflect/protorange"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/api/routespb"
	"github.com/federator/federator/peering/rpc"
)

// FromViewers hides the values in every response to a caller who may only read. requireRole returns an error unless the
// caller has a role.
func FromViewers(requireRole func(context.Context, catalog.Role) error) grpc.UnaryServerInterceptor {
	return func(ctx context.Context, request any, info *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
		response, err := handle(ctx, request)
		if err != nil || !rpc.IsOperatorRead(info.FullMethod) || requireRole(ctx, catalog.RoleOperator) == nil {
			return response, err
		}
		hidden := proto.Clone(response.(proto.Message)) // parts of it may be cached
		if err := protorange.Range(hidden.ProtoReflect(), inStep); err != nil {
			return nil, fmt.Errorf("hide the values of headers: %w", err)
		}
		return hidden, nil
	}
}

// inStep hides the values in one message or text of a response.
func inStep(path protopath.Values) error {
	last := path.Index(-1)
	switch value := last.Value.Interface().(type) {
	case protoreflect.Message:
		return inKnown(value.Interface())
	case string:
		hidden := InMessage(value)
		if isExplanation(path.Index(0).Value.Message().Interface()) {
			hidden = inDescription(value)
		}
		if hidden == value {
			return nil
		}
		switch parent := path.Index(-2).Value; last.Step.Kind() {
		case protopath.FieldAccessStep:
			parent.Message().Set(last.Step.FieldDescriptor(), protoreflect.ValueOfString(hidden))
		case protopath.ListIndexStep:
			parent.List().Set(last.Step.ListIndex(), protoreflect.ValueOfString(hidden))
		case protopath.MapIndexStep:
			parent.Map().Set(last.Step.MapIndex(), protoreflect.ValueOfString(hidden))
		}
	}
	return nil
}

func isExplanation(response proto.Message) bool {
	switch response.(type) {
	case *routespb.ExplainResponse, *routespb.ExplainCallResponse, *routespb.ExplainURLResponse:
		return true
	}
	return false
}

// inKnown handles the messages that have whole objects.
func inKnown(message proto.Message) (err error) {
	switch m := message.(type) {
	case *pb.AuditEntry:
		InAudit(m)
	case *kindspb.Object:
		m.Spec, err = inJSON(m.GetSpec())
	case *pb.XDSConfig:
		for i, resource := range m.GetResources() {
			hidden, failed := inJSON([]byte(resource))
			m.Resources[i] = string(hidden)
			err = errors.Join(err, failed)
		}
	case *routespb.PolicySection:
		if settings := m.GetSettings().AsInterface(); inValue(settings, false) {
			m.Settings, err = structpb.NewValue(settings)
		}
	}
	return err
}
