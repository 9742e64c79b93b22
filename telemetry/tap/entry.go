package tap

import (
	"cmp"
	"encoding/json"
	"iter"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/federator/federator/internal/api/tappb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/telemetry/cause"
	"github.com/federator/federator/xds/ir"
)

const (
	maxEntryBytes = 16 << 10
	maxText       = 1024
)

// entry has the lines of one request. Those without a value are empty.
type entry [ir.TapLines]string

// bodyPath leads from an ExportLogsServiceRequest to the text of each entry: resource_logs, scope_logs, log_records,
// body and string_value. The generated code would refuse a whole message for one path that is not UTF-8.
var bodyPath = []protowire.Number{1, 2, 2, 5, 1}

// entriesOf returns the entries of a message, and skips whatever is malformed.
func entriesOf(message []byte) iter.Seq[*entry] {
	return func(yield func(*entry) bool) {
		eachField(message, bodyPath, func(body []byte) bool {
			if len(body) > maxEntryBytes {
				return true
			}
			lines := strings.SplitN(string(body), "\n", ir.TapLines+1)
			if len(lines) != ir.TapLines {
				return true
			}
			var e entry
			for i, line := range lines {
				if line != "-" {
					e[i] = printable(line)
				}
			}
			return yield(&e)
		})
	}
}

// printable percent-encodes what is not UTF-8, or could control a terminal or reorder its text.
func printable(text string) string {
	var out strings.Builder
	for len(text) > 0 {
		r, size := utf8.DecodeRuneInString(text)
		if r != utf8.RuneError && unicode.IsPrint(r) {
			out.WriteString(text[:size])
		} else {
			out.WriteString(url.PathEscape(text[:size]))
		}
		text = text[size:]
	}
	return out.String()
}

// eachField visits the values at the end of a path of field numbers, until visit returns false.
func eachField(message []byte, path []protowire.Number, visit func([]byte) bool) bool {
	if len(path) == 0 {
		return visit(message)
	}
	for len(message) > 0 {
		number, kind, length := protowire.ConsumeField(message)
		if length < 0 {
			break
		}
		if number == path[0] && kind == protowire.BytesType {
			_, _, tag := protowire.ConsumeTag(message)
			value, _ := protowire.ConsumeBytes(message[tag:])
			if !eachField(value, path[1:], visit) {
				return false
			}
		}
		message = message[length:]
	}
	return true
}

// request returns what the entry says by itself.
func (e *entry) request() *tappb.Request {
	path, _, _ := strings.Cut(e[ir.TapPath], "?")
	path, _, _ = strings.Cut(path, "#")
	status, _ := strconv.ParseUint(e[ir.TapStatus], 10, 16)
	r := &tappb.Request{
		Method:          brief.Clip(e[ir.TapMethod], 32, ""),
		Path:            brief.Clip(path, maxText, ""),
		Status:          uint32(status),
		DurationSeconds: e.duration().Seconds(),
	}
	if start, err := time.Parse(time.RFC3339Nano, e[ir.TapStart]); err == nil && start.Unix() > 0 {
		r.Time = timestamppb.New(start)
	}
	if code, err := strconv.ParseUint(e.ending(r).GRPCStatus, 10, 16); err == nil {
		r.GrpcStatus = codes.Code(code).String()
	}
	if reason := e.reason(); reason != "via_upstream" {
		r.Failure = brief.Clip(reason, 128, "")
		r.TransportFailure = transportFailure(e.details().transport)
	}
	return r
}

// details are the parts of the line [ir.TapDetails].
type details struct{ text, flags, protocol, mark, webStatus, transport string }

func (e *entry) details() (d details) {
	text, rest, _ := strings.Cut(e[ir.TapDetails], ir.TapSeparator)
	values := append([]string{text}, strings.SplitN(rest, " ", 5)...)
	for i, field := range []*string{&d.text, &d.flags, &d.protocol, &d.mark, &d.webStatus, &d.transport}[:len(values)] {
		if values[i] != "-" {
			*field = values[i]
		}
	}
	return d
}

// transportFailure shortens a text such as "TLS_error:|268435703:SSL_routines:OPENSSL_internal:WRONG_VERSION_NUMBER:TLS_error_end".
func transportFailure(text string) string {
	const library = "OPENSSL_internal:"
	if _, reason, found := strings.Cut(text, library); found {
		text = "TLS handshake: " + strings.TrimSuffix(reason, ":TLS_error_end")
	}
	return brief.Clip(strings.ReplaceAll(text, "_", " "), 300, "...")
}

// ending returns what the golden signals know about a request with a status.
func (e *entry) ending(r *tappb.Request) *cause.Ending {
	d := e.details()
	ending := &cause.Ending{
		GRPCStatus: cmp.Or(e[ir.TapGRPCStatus], d.webStatus),
		Flags:      d.flags,
		Reason:     ir.ReasonOf(e[ir.TapStatus] + " " + d.text + " " + d.transport),
		Mark:       d.mark,
		Connected:  d.protocol != "",
		WaitedLong: e.duration() >= cause.Patience(r.GetCaller()),
		EdgeLimits: e.guard(ir.LimitGuard) != "",
		External:   ir.IsExternal(e[ir.TapTarget]),
		OwnAnswer:  ir.IsOwnAnswer(e[ir.TapTarget]),
	}
	if r.GetStatus() > 0 {
		ending.Class = e[ir.TapStatus][:1]
	}
	_, deadline, _ := strings.Cut(d.flags, ir.DeadlineItem+"=")
	hasNoStatus := d.webStatus == "" && slices.Contains([]string{"", "1", "2"}, ending.GRPCStatus) // CANCELLED or UNKNOWN
	ending.Expired = r.GetStatus() == http.StatusOK && hasNoStatus && ir.HasExpired(deadline, e.duration())
	return ending
}

// causeAtServer returns the cause that the caller's Envoy finds for a request of the serving side.
func (e *entry) causeAtServer(ending *cause.Ending) signals.Cause {
	if e.reason() == ir.PlaintextField {
		return signals.PlaintextRefused
	}
	switch c := ending.Cause(); c {
	case signals.EdgeDenied:
		return signals.Denied
	case signals.ConnectionRefused, signals.ConnectTimeout, signals.ConnectFailed:
		return signals.ProgramDown
	default:
		return c
	}
}

// duration has microseconds only if the response was complete.
func (e *entry) duration() time.Duration {
	if n, err := strconv.ParseUint(e[ir.TapMicroseconds], 10, 48); err == nil {
		return time.Duration(n) * time.Microsecond
	}
	n, _ := strconv.ParseUint(e[ir.TapMilliseconds], 10, 40)
	return time.Duration(n) * time.Millisecond
}

// reason returns Envoy's response code details without their free text, which may quote a request.
func (e *entry) reason() string {
	details := e.details().text
	if i := strings.IndexAny(details, "{[("); i >= 0 {
		return details[:i]
	}
	return details
}

// guard returns the policies of a gateway's route under a key of [ir.GuardsMetadataKey], or "".
func (e *entry) guard(key string) string {
	var guards map[string]string
	_ = json.Unmarshal([]byte(e[ir.TapGuards]), &guards) // other routes have none
	return brief.Clip(guards[key], maxText, "")
}
