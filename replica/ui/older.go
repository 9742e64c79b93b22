package ui

import (
	"context"
	"regexp"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/federator/federator/internal/api/livepb"
	"github.com/federator/federator/internal/api/pb"
)

// This file serves the page from agents that compute no health. They lack some streams, and they do not hide the
// values of headers.

// orOlder returns a source that runs older if the agent lacks the method of current.
func orOlder(current, older source) source {
	return func(ctx context.Context, publish func([]byte)) error {
		err := current(ctx, publish)
		if status.Code(err) == codes.Unimplemented {
			return older(ctx, publish)
		}
		return err
	}
}

// olderProblems offers no commands to copy, because the agent does not say which of them are destructive.
func olderProblems(a *agent) source {
	return repeat(5*time.Second, func(ctx context.Context) ([]byte, error) {
		var check pb.CheckResponse
		if err := a.invoke(ctx, pb.Operator_Check_FullMethodName, &pb.CheckRequest{}, &check); err != nil {
			return nil, err
		}
		out := &livepb.Problems{Checked: check.GetChecked()}
		for _, p := range check.GetProblems() {
			out.Problems = append(out.Problems, &livepb.Problem{Problem: p})
		}
		hideValues(out)
		return encode(out)
	})
}

// olderAudit has all entries in one list. It leaves out their details, which can be whole objects.
func olderAudit(a *agent) source {
	return repeat(time.Second, func(ctx context.Context) ([]byte, error) {
		var audit pb.ListAuditResponse
		if err := a.invoke(ctx, pb.Operator_ListAudit_FullMethodName, &pb.ListAuditRequest{Limit: 50}, &audit); err != nil {
			return nil, err
		}
		for _, e := range audit.GetEntries() {
			e.Detail = ""
		}
		return encode(&livepb.Audit{ByPeople: audit.GetEntries()})
	})
}

// withoutValues removes what the browser must not get from a service.
func withoutValues(s *livepb.Service) {
	for _, setting := range s.GetSettings() {
		setting.Json = "" // the page shows the fields
	}
	if s.GetSummary().GetHealth() == nil {
		hideValues(s)
	}
}

// valueInText matches the words in which an older agent describes a value, and all that follows them.
var valueInText = regexp.MustCompile(`(?s)((?:header|query parameter) \S+(?::| is| matches)) .*|(\.value:) .*`)

// hideValues cuts every string of a message at the first value of a header or a query parameter.
func hideValues(m proto.Message) {
	replaceStrings(m, func(_ protoreflect.FieldDescriptor, text string) string {
		return valueInText.ReplaceAllString(text, "$1$2 (hidden)")
	})
}
