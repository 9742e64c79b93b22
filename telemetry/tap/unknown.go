package tap

import (
	"net/http"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/federator/federator/internal/api/tappb"
	"github.com/federator/federator/signals"
)

// ReceiveSignals shows the calls of a report that asked for an unknown name or port. No tap log sees them, because they lead to
// no service. So they have the time of the report, and what was asked for in place of a path.
func (h *Hub) ReceiveSignals(report signals.Report, now time.Time) {
	for i := range report.Rows {
		if row := &report.Rows[i]; row.Cause == signals.UnknownName || row.Cause == signals.UnknownPort {
			for _, s := range h.running() {
				s.offerUnknown(row, now)
			}
		}
	}
}

func (s *session) offerUnknown(row *signals.Row, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	// The times differ, so that equal calls remain distinct lines.
	request := func(i uint64) *tappb.Request {
		r := &tappb.Request{
			Time: timestamppb.New(now.Add(time.Duration(i))), Side: Client, Caller: row.Caller, ClientRegion: s.region,
			Service: row.Service.String(), Version: row.Service.String(), Method: "CALL", Path: row.Rule, Cause: string(row.Cause),
		}
		if row.Protocol == signals.HTTP {
			r.Status = http.StatusNotFound
		}
		return r
	}
	if !s.taps(row.Service) || !s.matches(request(0)) {
		return
	}
	left := row.Requests() + row.Connections
	for ; left > 0 && s.hasRoom(); left-- {
		s.pending.Requests = append(s.pending.Requests, request(left))
	}
	s.pending.Omitted += left
}
