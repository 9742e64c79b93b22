package service

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/internal/api/loadpb"
	"github.com/federator/federator/signals"
)

// saturationBy is the default grouping of --saturation. It omits "region", because one circuit breaker covers all regions.
var saturationBy = []string{"service", "caller", "client-region"}

var saturationColumns = columnGroup{
	[]any{"OPEN", "WAITING", "LONGEST", "QUEUED", "CONNS", "BREAKER", "LIMIT", "OVERFLOWS/S", "RETRIES/S", "EJECTED"},
	saturationCells,
}

func saturationCells(r *loadpb.TopRow) []any {
	s := r.GetSaturation()
	if s == nil {
		return slices.Repeat([]any{""}, 10) // one empty cell for each column
	}
	optionalRate := func(rate *float64) string {
		if rate == nil {
			return ""
		}
		return rateCell(*rate)
	}
	var share, limit, ejected string
	if b := s.GetBreaker(); b != nil {
		share = breakerCell(b)
		limit = fmt.Sprintf("%s=%d", b.GetLimit(), b.GetAllowed()) // the limit's name, and its value
	}
	if s.EjectedEndpoints != nil {
		ejected = fmt.Sprint(s.GetEjectedEndpoints())
	}
	return []any{
		rateCell(s.GetOpenRequests()), rateCell(s.GetWaitingRequests()), waitCell(s), optionalRate(s.QueuedRequests), optionalRate(s.OpenConnections),
		share, limit, rateCell(s.GetOverflowsPerSecond()), optionalRate(s.RetriesPerSecond), ejected,
	}
}

// breakerCell formats the usage of a circuit breaker. It rounds down, so 100 % means full. 1e-9 absorbs floating-point errors.
func breakerCell(b *loadpb.BreakerUse) string {
	return fmt.Sprintf("%.0f%%", math.Floor(b.GetPercent()+1e-9))
}

func waitCell(s *loadpb.Saturation) string {
	return (time.Duration(s.GetLongestWaitSeconds()) * time.Second).String()
}

func (v topView) showSaturation(p *output.Printer, r *loadpb.TopResponse) {
	v.showTable(p, r.GetRows(), saturationColumns)
	p.Gap()
	if r.GetOmitted() > 0 {
		p.Line("%d rows with less saturation are not shown.", r.GetOmitted())
	}
	p.Line("LONGEST, BREAKER and EJECTED are the peaks of one client. The other columns are means, summed over the clients.")
	if slices.ContainsFunc(r.GetRows(), func(row *loadpb.TopRow) bool { return row.GetSaturation() == nil }) {
		p.Line("Saturation is unknown where no client has reported it.")
	}
}

// closingNotes returns the notes that end the output, even if there is no table.
func (v topView) closingNotes(r *loadpb.TopResponse) []string {
	return append(v.saturationNotes(r), periodNotes(r)...)
}

// saturationNotes describe hanging requests, nearly full circuit breakers and ejections, which the request rates do not show.
func (v topView) saturationNotes(r *loadpb.TopResponse) (notes []string) {
	hasNote := map[string]bool{}
	for _, row := range r.GetSaturated() {
		s := row.GetSaturation()
		var facts []string
		if s.GetHangingRequests() > 0 {
			facts = append(facts, "its servers have stopped answering, and requests have waited for "+waitCell(s)+" or longer")
		}
		if s.GetOverflowsPerSecond() > 0 {
			facts = append(facts, "its circuit breaker overflows")
		} else if b := s.GetBreaker(); b.GetPercent() >= 100*signals.NearlyFull {
			facts = append(facts, fmt.Sprintf("a client has used %s of circuitBreaker.%s", breakerCell(b), b.GetLimit()))
		}
		if n := s.GetEjectedEndpoints(); n > 0 {
			facts = append(facts, fmt.Sprintf("a client has ejected %d of its endpoints", n))
		}
		hasNote[row.GetKey().GetService()] = true
		notes = append(notes, withKind(row.GetKey().GetService(), row.GetKey())+": "+strings.Join(facts, "; ")+".")
	}
	if v.saturation { // the remaining notes only lead the user to --saturation
		return notes
	}
	onlyOpenRequests := func(row *loadpb.TopRow) bool {
		return row.GetRequestsPerSecond() == 0 && row.GetSaturation().GetWaitingRequests() > 0 && !hasNote[row.GetKey().GetService()]
	}
	if slices.ContainsFunc(r.GetRows(), onlyOpenRequests) {
		notes = append(notes, "A row without finished requests has some that are still open, such as streams or long polls.")
	}
	if len(notes) > 0 {
		notes = append(notes, "Pass --saturation to see open requests, circuit breakers and ejections.")
	}
	return notes
}

// periodNotes name the regions whose figures do not cover the window.
func periodNotes(r *loadpb.TopResponse) (notes []string) {
	for _, period := range r.GetPeriods() {
		if period.GetReason() != "" {
			covered := output.Duration(period.GetCovered().AsDuration())
			notes = append(notes, fmt.Sprintf("Only the last %s of region %s are included: %s.", covered, period.GetRegion(), period.GetReason()))
		}
	}
	return notes
}
