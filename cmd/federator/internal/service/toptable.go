package service

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/internal/api/loadpb"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/signals"
)

// topColumn is a field that "top --by" accepts.
type topColumn struct {
	field, heading string
	cell           func(*loadpb.Key) string
}

var topColumns = []topColumn{
	{"service", "SERVICE", func(k *loadpb.Key) string { return withKind(k.GetService(), k) }},
	{"version", "VERSION", versionCell},
	{"caller", "CALLER", callerCell},
	{"client-kind", "CLIENT", (*loadpb.Key).GetClientKind},
	{"client-region", "FROM", (*loadpb.Key).GetClientRegion},
	{"region", "TO", (*loadpb.Key).GetRegion},
	{"zone", "ZONE", (*loadpb.Key).GetZone},
	{"cluster", "CLUSTER", (*loadpb.Key).GetCluster},
	{"route", "ROUTE", (*loadpb.Key).GetRoute},
	{"cause", "CAUSE", (*loadpb.Key).GetCause},
	{"rule", "RULE", (*loadpb.Key).GetRule},
}

// withKind marks the name of a destination that is not federated, because a federated service may
// have the same name. It adds no space, so that the cell stays one word.
// "local" is a Service of the caller's cluster, "gateway" has the answers that an ingress gateway gives by itself, and
// "caller-fault" the calls that failed on the caller's side. An external service needs no mark if its region shows "external".
func withKind(name string, k *loadpb.Key) string {
	switch kind := k.GetDestinationKind(); {
	case kind == "local", kind == "gateway", kind == "caller-fault", kind == "external" && k.GetRegion() != "external":
		return name + "(" + kind + ")"
	}
	return name
}

func versionCell(k *loadpb.Key) string {
	if k.GetService() == "" { // without a SERVICE column, this cell carries the mark
		return withKind(k.GetVersion(), k)
	}
	return k.GetVersion()
}

func callerCell(k *loadpb.Key) string {
	if signals.Cause(k.GetCause()) == signals.PlaintextRefused {
		return "(plaintext)"
	}
	return shortIdentity(k.GetCaller())
}

// shortIdentity returns NAMESPACE/SERVICEACCOUNT for the SPIFFE ID of a workload.
func shortIdentity(id string) string {
	_, path, _ := strings.Cut(id, "/ns/")
	return strings.Replace(path, "/sa/", "/", 1)
}

// columnGroup is a set of columns that are shown or hidden together.
type columnGroup struct {
	headings []any
	cells    func(*loadpb.TopRow) []any
}

var (
	requestColumns = columnGroup{[]any{"REQUESTS/S", "ERRORS/S", "ERROR RATE"}, func(r *loadpb.TopRow) []any {
		return []any{rateCell(r.GetRequestsPerSecond()), rateCell(r.GetErrorsPerSecond()), percentCell(r.GetErrorPercent())}
	}}
	meanLatencyColumns = columnGroup{[]any{"LATENCY"}, func(r *loadpb.TopRow) []any {
		if r.LatencySeconds == nil {
			return []any{""}
		}
		return []any{fmt.Sprintf("%.1fms", 1000*r.GetLatencySeconds())}
	}}
	percentileColumns = columnGroup{[]any{"P50", "P95", "P99", "TLS"}, func(r *loadpb.TopRow) []any {
		p := r.GetPercentiles()
		return []any{latencyCell(p.GetP50Seconds()), latencyCell(p.GetP95Seconds()), latencyCell(p.GetP99Seconds()), tlsCell(r.GetEncryption())}
	}}
	statusColumns = columnGroup{[]any{"REQUESTS/S", "2XX", "3XX", "4XX", "5XX", "NO RESP", "GRPC ERR"}, statusCells}
	tcpColumns    = columnGroup{[]any{"OPEN", "CONNECTS/S", "FAILURES/S"}, func(r *loadpb.TopRow) []any {
		t := r.GetTcp()
		return []any{rateCell(t.GetOpenConnections()), rateCell(t.GetConnectionsPerSecond()), rateCell(t.GetFailuresPerSecond())}
	}}
	byteColumns = columnGroup{[]any{"SENT/S", "RECEIVED/S", "TLS"}, func(r *loadpb.TopRow) []any {
		t := r.GetTcp()
		return []any{bytesCell(t.GetSentBytesPerSecond()), bytesCell(t.GetReceivedBytesPerSecond()), tlsCell(t.GetEncryption())}
	}}
)

func statusCells(r *loadpb.TopRow) []any {
	s := r.GetStatuses()
	cells := []any{rateCell(r.GetRequestsPerSecond())}
	for _, rate := range []float64{s.GetHttp_2Xx(), s.GetHttp_3Xx(), s.GetHttp_4Xx(), s.GetHttp_5Xx(), s.GetNoResponse(), s.GetGrpcErrors()} {
		cells = append(cells, shareCell(s, rate))
	}
	return cells
}

// shareCell formats the share of a rate among the requests whose status is known.
func shareCell(s *loadpb.StatusRates, rate float64) string {
	known := s.GetHttp_2Xx() + s.GetHttp_3Xx() + s.GetHttp_4Xx() + s.GetHttp_5Xx() + s.GetNoResponse() +
		s.GetBroken() + s.GetRefused() + s.GetAbandoned()
	if known == 0 {
		return ""
	}
	return percentCell(100 * rate / known)
}

// statusColumnsOf returns the columns of --statuses. The rare classes appear only if a row has them.
func statusColumnsOf(rows []*loadpb.TopRow) []columnGroup {
	all := []columnGroup{statusColumns}
	add := func(heading string, rate func(*loadpb.StatusRates) float64) {
		if slices.ContainsFunc(rows, func(r *loadpb.TopRow) bool { return rate(r.GetStatuses()) > 0 }) {
			all = append(all, columnGroup{[]any{heading}, func(r *loadpb.TopRow) []any {
				return []any{shareCell(r.GetStatuses(), rate(r.GetStatuses()))}
			}})
		}
	}
	add("BROKE OFF", (*loadpb.StatusRates).GetBroken)
	add("REFUSED", (*loadpb.StatusRates).GetRefused)
	add("LEFT", (*loadpb.StatusRates).GetAbandoned)
	return all
}

// refusedColumns returns the column of refusals, which is empty unless a row has some.
func refusedColumns(rows []*loadpb.TopRow, rate func(*loadpb.TopRow) float64) columnGroup {
	if !slices.ContainsFunc(rows, func(r *loadpb.TopRow) bool { return rate(r) > 0 }) {
		return columnGroup{cells: func(*loadpb.TopRow) []any { return nil }}
	}
	return columnGroup{[]any{"REFUSED/S"}, func(r *loadpb.TopRow) []any { return []any{rateCell(rate(r))} }}
}

func refusedConnections(r *loadpb.TopRow) float64 { return r.GetTcp().GetRefusedPerSecond() }

// causeNotes explain the most frequent errors and refusals.
func causeNotes(causes []*loadpb.TopRow) (notes []string) {
	const maxCauses = 3
	for _, row := range causes[:min(len(causes), maxCauses)] {
		k := row.GetKey()
		cause := signals.Cause(k.GetCause())
		note := "Failing: "
		if cause.IsRefusal() {
			note = "Refused: "
		}
		if cause.IsUnfinished() {
			note = "Unfinished: "
		}
		note += rateCell(max(0.1, row.GetRequestsPerSecond()+row.GetTcp().GetConnectionsPerSecond())) + "/s" // never shown as 0.0
		if k.GetCaller() != "" {
			note += " from " + shortIdentity(k.GetCaller())
		}
		note += " to " + withKind(k.GetService(), k) + ": " + cmp.Or(cause.Meaning(), k.GetCause())
		if k.GetRule() != "" {
			note += " (" + k.GetRule() + ")"
		}
		notes = append(notes, note)
	}
	if len(causes) > maxCauses {
		notes = append(notes, "Pass --by service,caller,cause,rule for the other causes.")
	}
	return notes
}

func rateCell(rate float64) string       { return fmt.Sprintf("%.1f", rate) }
func percentCell(percent float64) string { return fmt.Sprintf("%.1f%%", percent) }

// latencyCell formats a latency with two or three digits, which is the precision of the histogram.
// Zero means unknown. The thresholds are the values that would round up to 10.0ms, 1000ms and 10.0s.
func latencyCell(seconds float64) string {
	switch {
	case seconds == 0:
		return ""
	case seconds < 0.00995:
		return fmt.Sprintf("%.1fms", 1000*seconds)
	case seconds < 0.9995:
		return fmt.Sprintf("%.0fms", 1000*seconds)
	case seconds < 9.95:
		return fmt.Sprintf("%.1fs", seconds)
	}
	return fmt.Sprintf("%.0fs", seconds)
}

func bytesCell(bytes float64) string {
	units := []string{"B", "kB", "MB", "GB", "TB"}
	for bytes >= 999.5 && len(units) > 1 {
		bytes, units = bytes/1000, units[1:]
	}
	if bytes < 9.95 && units[0] != "B" {
		return fmt.Sprintf("%.1f%s", bytes, units[0])
	}
	return fmt.Sprintf("%.0f%s", bytes, units[0])
}

// tlsCell formats the encrypted share of the traffic whose encryption is known. It never rounds to "all" or "none".
func tlsCell(e *loadpb.Encryption) string {
	encrypted, plaintext := e.GetEncryptedPercent(), e.GetPlaintextPercent()
	switch {
	case encrypted+plaintext == 0:
		return ""
	case plaintext == 0:
		return "all"
	case encrypted == 0:
		return "none"
	}
	return fmt.Sprintf("%.0f%%", min(99, max(1, math.Round(100*encrypted/(encrypted+plaintext)))))
}

// topView prints the answers of "top".
type topView struct {
	by                   []string
	statuses, saturation bool
}

func (v topView) show(p *output.Printer, r *loadpb.TopResponse) {
	switch {
	case v.saturation && len(r.GetRows()) > 0:
		v.showSaturation(p, r)
	case len(r.GetRows()) > 0:
		v.showRows(p, r)
	default:
		p.Line("%s", strings.ReplaceAll(r.GetEmpty().GetMessage(), ". ", ".\n"))
	}
	for _, note := range v.closingNotes(r) {
		p.Line("%s", note)
	}
	for _, d := range r.GetDropped() {
		p.Line("Not included: region %s dropped %.1f requests and connections a second at its limits, for any service",
			d.GetRegion(), max(0.1, d.GetPerSecond()))
	}
	for _, gap := range r.GetGaps() {
		source := "region " + gap.GetRegion()
		if gap.GetReplica() != "" {
			source = "replica " + gap.GetReplica()
		}
		p.Line("Not included: %s %s", source, gap.GetReason())
	}
}

// showRows prints a table of requests, one of TCP connections, and notes. A row can be in both tables. All xDS clients send
// load reports, with rates and perhaps a mean latency. Only Envoys also report status classes, percentiles, refusals and TLS,
// so those columns appear only if some row has statuses.
func (v topView) showRows(p *output.Printer, r *loadpb.TopResponse) {
	var requests, connections []*loadpb.TopRow
	var anyMean, anyStatuses, anyUnnamedCaller, anyWithoutStatuses, anyPartialStatuses bool
	for _, row := range r.GetRows() {
		// A caller is unnamed if it is in another region. Refused connections are no sign of that: they may have had no identity.
		anyUnnamedCaller = anyUnnamedCaller || row.GetKey().GetCaller() == "" && row.GetTcp().GetRefusedPerSecond() == 0
		if row.GetTcp() != nil {
			connections = append(connections, row)
		}
		if row.GetTcp() == nil || row.GetRequestsPerSecond() > 0 {
			requests = append(requests, row)
			anyMean = anyMean || row.LatencySeconds != nil
			anyStatuses = anyStatuses || row.GetStatuses() != nil
			anyWithoutStatuses = anyWithoutStatuses || row.GetStatuses() == nil
			anyPartialStatuses = anyPartialStatuses || row.GetStatuses().GetUnknown() > 0
		}
	}
	refused := refusedColumns(requests, (*loadpb.TopRow).GetRefusedPerSecond)
	switch {
	case v.statuses:
		v.showTable(p, requests, statusColumnsOf(requests)...)
	case !anyStatuses:
		v.showTable(p, requests, requestColumns, meanLatencyColumns)
	case anyMean:
		v.showTable(p, requests, requestColumns, refused, meanLatencyColumns, percentileColumns)
	default:
		v.showTable(p, requests, requestColumns, refused, percentileColumns)
	}
	v.showTable(p, connections, tcpColumns, refusedColumns(connections, refusedConnections), byteColumns)

	notes := causeNotes(r.GetCauses())
	if r.GetOmitted() > 0 {
		notes = append(notes, fmt.Sprintf("%d rows with fewer requests are not shown.", r.GetOmitted()))
	}
	if anyUnnamedCaller && slices.Contains(v.by, "caller") {
		notes = append(notes, fmt.Sprintf("Callers are named only for region %s. Connect to another region to see its callers.", r.GetRegion()))
	}
	if r.GetLoadReportsOnly() {
		notes = append(notes, "Only load reports know zones. They count each retry, and have no percentiles, status classes or TLS.")
	} else if anyPartialStatuses {
		notes = append(notes, "Percentiles, status classes and TLS leave out proxyless gRPC clients.")
	} else if anyWithoutStatuses {
		notes = append(notes, "Proxyless gRPC clients report no percentiles, status classes or TLS.")
	}
	if len(notes)+len(v.closingNotes(r))+len(r.GetGaps())+len(r.GetDropped()) > 0 {
		p.Gap()
	}
	for _, note := range notes {
		p.Line("%s", note)
	}
}

func (v topView) showTable(p *output.Printer, rows []*loadpb.TopRow, groups ...columnGroup) {
	if len(rows) == 0 {
		return
	}
	columns := slices.DeleteFunc(slices.Clone(topColumns), func(c topColumn) bool { return !slices.Contains(v.by, c.field) })
	headings := lists.Map(columns, func(c topColumn) any { return c.heading })
	for _, f := range groups {
		headings = append(headings, f.headings...)
	}
	p.Heading(headings...)
	for _, row := range rows {
		cells := lists.Map(columns, func(c topColumn) any { return c.cell(row.GetKey()) })
		for _, f := range groups {
			cells = append(cells, f.cells(row)...)
		}
		p.Row(cells...)
	}
}
