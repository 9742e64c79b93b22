package tap

import (
	"bytes"
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	commonv1 "go.opentelemetry.io/proto/otlp/common/v1"
	logsv1 "go.opentelemetry.io/proto/otlp/logs/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/tappb"
	"github.com/federator/federator/xds/ir"
)

const web = "spiffe://example.org/ns/shop/sa/web"

// message encodes n copies of an entry as Envoy does.
func message(n int, e entry) []byte {
	record := &logsv1.LogRecord{Body: &commonv1.AnyValue{Value: &commonv1.AnyValue_StringValue{StringValue: strings.Join(e[:], "\n")}}}
	scope := &logsv1.ScopeLogs{LogRecords: slices.Repeat([]*logsv1.LogRecord{record}, n)}
	data, _ := proto.Marshal(&logsv1.LogsData{ResourceLogs: []*logsv1.ResourceLogs{{ScopeLogs: []*logsv1.ScopeLogs{scope}}}})
	return data
}

var call = entry{ir.TapTarget: "checkout.shop", ir.TapMethod: "GET", ir.TapPath: "/a", ir.TapStatus: "200", ir.TapDetails: "via_upstream"}

func newHub() *Hub {
	return NewHub(Config{
		View:    ir.NewView(catalog.New("west", "west"), "example.org"),
		Region:  "west",
		Changed: func() {},
		Envoys:  func() (uint32, uint32) { return 1, 0 },
	})
}

func request() *tappb.WatchRequest {
	return &tappb.WatchRequest{Service: "shop/checkout", Duration: durationpb.New(time.Minute), MaxRate: 10}
}

func TestATapStopsByItselfEvenIfItsReceiverBlocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHub()
		go h.Watch(t.Context(), request(), func(*tappb.WatchResponse) error {
			<-t.Context().Done()
			return context.Canceled
		})
		time.Sleep(59 * time.Second)
		if own, other := h.Layer("shop"), h.Layer("billing"); own[ir.ServedTapKey] != every || len(other) != 2 {
			t.Errorf("during the tap the layers are %v and %v", own, other)
		}
		time.Sleep(2 * time.Second)
		if layer := h.Layer("shop"); len(layer) > 0 {
			t.Errorf("after the tap the layer is %v", layer)
		}
	})
}

func TestATapKeepsItsRateAndGetsTheLastEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHub()
		time.AfterFunc(time.Second, func() { h.Receive(web, message(100, call)) })
		time.AfterFunc(61*time.Second, func() { h.Receive(web, message(1, call)) })
		var shown, omitted uint64
		err := h.Watch(t.Context(), request(), func(r *tappb.WatchResponse) error {
			shown += uint64(len(r.GetRequests()))
			omitted += r.GetOmitted()
			return nil
		})
		if err != nil || shown != 21 || omitted != 80 {
			t.Errorf("showed %d and omitted %d requests, and ended with %v", shown, omitted, err)
		}
	})
}

func TestAReplicaRefusesTooManyTaps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, discard := newHub(), func(*tappb.WatchResponse) error { return nil }
		for range MaxSessions {
			go h.Watch(t.Context(), request(), discard)
		}
		synctest.Wait()
		if err := h.Watch(t.Context(), request(), discard); status.Code(err) != codes.ResourceExhausted {
			t.Errorf("a further tap ended with %v", err)
		}
	})
}

func TestTheSamplingRateFollowsTheTraffic(t *testing.T) {
	now := time.Now()
	s := sampler{rate: every, since: now}
	for _, perSecond := range []float64{100, 1e6, 5000, 1e5, 100} {
		for range 200 { // 20 seconds
			now = now.Add(100 * time.Millisecond)
			s.add(int(perSecond/10*float64(s.rate)/every), now)
		}
		if arriving := perSecond * float64(s.rate) / every; arriving > 2*budget || arriving < min(perSecond, budget/2) {
			t.Errorf("of %g requests a second, %g arrive", perSecond, arriving)
		}
	}
}

func TestInvalidRequestsAreRefused(t *testing.T) {
	for want, change := range map[string]func(*tappb.WatchRequest){
		"checkout":   func(r *tappb.WatchRequest) { r.Service = "checkout" },
		"--duration": func(r *tappb.WatchRequest) { r.Duration = durationpb.New(time.Hour) },
		"--max-rate": func(r *tappb.WatchRequest) { r.MaxRate = 0 },
		"--side":     func(r *tappb.WatchRequest) { r.Side = "both" },
		"--caller":   func(r *tappb.WatchRequest) { r.Caller = "web" },
		"--path":     func(r *tappb.WatchRequest) { r.PathPrefix = "/api/*" },
	} {
		r := request()
		change(r)
		if err := Validate(r); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("expected an error about %s, found %v", want, err)
		}
	}
}

func TestAPathHasNoQueryNoFragmentAndNoControlCharacters(t *testing.T) {
	for path, want := range map[string]string{"/a?b": "/a", "/a#token": "/a", "/é\u202e\u009b\x1b\xff": "/é%E2%80%AE%C2%9B%1B%FF"} {
		e := call
		placeholder := strings.Repeat("x", len(path))
		e[ir.TapPath] = placeholder // the generated code encodes only UTF-8
		entries := slices.Collect(entriesOf(bytes.Replace(message(1, e), []byte(placeholder), []byte(path), 1)))
		if len(entries) != 1 || entries[0].request().GetPath() != want {
			t.Errorf("%q: expected the path %q, found %v", path, want, entries)
		}
	}
}

// FuzzEntries checks that no message of a workload gives a request with a query, or one that cannot be sent on.
func FuzzEntries(f *testing.F) {
	denied := call
	denied[ir.TapPath], denied[ir.TapStatus], denied[ir.TapDetails] = "/a?b=c", "403", "rbac_access_denied_matched_policy[none]"
	f.Add(message(2, call))
	f.Add(message(1, denied))
	view := newHub().View
	f.Fuzz(func(t *testing.T, data []byte) {
		s := newSession(view, nil, "west", request())
		for e := range entriesOf(data) {
			s.offer(web, e)
		}
		response := s.take()
		if _, err := proto.Marshal(response); err != nil {
			t.Fatal(err)
		}
		for _, r := range response.GetRequests() {
			if strings.Contains(r.GetPath(), "?") || r.GetCaller() != web {
				t.Fatalf("found %v", r)
			}
		}
	})
}
