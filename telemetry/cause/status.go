package cause

import (
	"net/http"
	"slices"

	"google.golang.org/grpc/codes"

	"github.com/federator/federator/xds/ir"
)

// httpStatuses is gRPC's own mapping, for the codes that it maps to a 4xx status.
var httpStatuses = map[codes.Code]int32{
	codes.Canceled:           499,
	codes.InvalidArgument:    http.StatusBadRequest,
	codes.FailedPrecondition: http.StatusBadRequest,
	codes.OutOfRange:         http.StatusBadRequest,
	codes.Unauthenticated:    http.StatusUnauthorized,
	codes.PermissionDenied:   http.StatusForbidden,
	codes.NotFound:           http.StatusNotFound,
	codes.AlreadyExists:      http.StatusConflict,
	codes.Aborted:            http.StatusConflict,
	codes.ResourceExhausted:  http.StatusTooManyRequests,
}

// BlamesCaller reports whether gRPC's own mapping to HTTP gives a 4xx status.
func BlamesCaller(code codes.Code) bool { return httpStatuses[code] != 0 }

// IsErrorStatus reports whether the called service counts an answer of its server as an error. status is that of HTTP.
func IsErrorStatus(v *ir.View, c Call, e *Ending, status int32) bool {
	if code, _ := e.Code(); e.Class == "2" {
		status = httpStatuses[code]
	}
	if status/100 != 4 || !e.Connected {
		return false
	}
	c.Version = c.Service
	for _, s := range c.services(v) {
		if o := s.Input.Service.Traffic.ServiceObjective(); o != nil && slices.Contains(o.ErrorStatuses, status) {
			return true
		}
	}
	return false
}
