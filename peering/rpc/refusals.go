package rpc

import (
	"context"
	"path"
	"slices"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/stats"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/internal/api/pb"
)

// signingMethods are the methods that ask for a certificate.
var signingMethods = []string{
	pb.Enrollment_Enroll_FullMethodName, pb.Enrollment_Renew_FullMethodName,
	pb.Enrollment_IssueSVID_FullMethodName, pb.Enrollment_Report_FullMethodName,
	pb.Enrollment_MachineSVID_FullMethodName, pb.Enrollment_FetchJWT_FullMethodName, pb.Operator_IssueJWT_FullMethodName,
	pb.Siblings_Sign_FullMethodName, pb.Siblings_SignWorkload_FullMethodName,
	pb.Federation_RegisterRegion_FullMethodName, pb.Federation_AdmitReplica_FullMethodName, pb.Federation_Report_FullMethodName,
	pb.Operator_SignSVID_FullMethodName, pb.Operator_CreateOperator_FullMethodName,
}

// refusals is a gRPC stats.Handler that reports refused requests for certificates to [Access.Refused]. An interceptor would miss
// oversized messages, which gRPC rejects before interceptors run.
type refusals struct{ access *Access }

func (r refusals) HandleRPC(ctx context.Context, s stats.RPCStats) {
	end, ok := s.(*stats.End)
	if !ok || end.Error == nil || r.access.Refused == nil {
		return
	}
	if method, _ := grpc.Method(ctx); slices.Contains(signingMethods, method) && isRefusal(end.Error) {
		r.access.Refused(Actor(ctx), Origin(ctx), path.Base(method), status.Convert(end.Error).Message())
	}
}

// isRefusal distinguishes an invalid request from a temporary failure.
func isRefusal(err error) bool {
	switch status.Code(err) {
	case codes.InvalidArgument, codes.PermissionDenied, codes.Unauthenticated, codes.NotFound:
		return true
	case codes.ResourceExhausted:
		return Reason(err) == "" // an oversized message has no reason, unlike a rate limit
	}
	return strings.HasPrefix(Reason(err), "TOKEN_") // an expired or reused join token
}

func (refusals) TagRPC(ctx context.Context, _ *stats.RPCTagInfo) context.Context   { return ctx }
func (refusals) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context { return ctx }
func (refusals) HandleConn(context.Context, stats.ConnStats)                       {}
