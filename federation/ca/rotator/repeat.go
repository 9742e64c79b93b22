package rotator

import (
	"bytes"
	"reflect"
	"time"

	"github.com/federator/federator/federation/ca/rotation"
	"github.com/federator/federator/internal/api/pb"
)

// A report has several kilobytes, and hardly ever changes. So a region that has nothing new to say sends only the CA's signature of
// its last report, and the authority region treats that as if the whole report had arrived again, with all its checks. An authority
// that does not have the report answers without its progress, and then gets the whole report at once.

// repeatFor is how long a report is repeated. It is far below the age at which the authority region rejects one.
const repeatFor = 30 * time.Second

// signed is a report with the request that carries it.
type signed struct {
	report  rotation.Report
	request *pb.ReportRequest
}

// standsFor reports whether a new report only repeats this one.
func (s *signed) standsFor(next rotation.Report) bool {
	if s == nil {
		return false
	}
	age := next.Time.Sub(s.report.Time)
	next.Time = s.report.Time
	return age >= 0 && age < repeatFor && reflect.DeepEqual(s.report, next)
}

// repeated returns the request that a region has sent before with a signature, or nil.
func (r *Rotator) repeated(caSignature []byte) *pb.ReportRequest {
	r.mu.Lock()
	defer r.mu.Unlock()
	for region := range r.requests {
		if req, ok := r.requests.get(region); ok && bytes.Equal(req.GetCaSignature(), caSignature) {
			return req
		}
	}
	return nil
}
