package ui

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"io/fs"
	"net"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/internal/api/livepb"
	"github.com/federator/federator/internal/api/pb"
)

// fakeAgent counts what reaches it.
type fakeAgent struct {
	livepb.UnimplementedLiveServer
	pb.UnimplementedOperatorServer
	streams, drills atomic.Int32
	// hangUp ends one stream.
	hangUp chan struct{}
}

func (a *fakeAgent) WatchServices(_ *livepb.ServicesRequest, stream grpc.ServerStreamingServer[livepb.ServiceList]) error {
	if err := stream.Send(&livepb.ServiceList{Total: uint32(a.streams.Add(1))}); err != nil {
		return err
	}
	select {
	case <-a.hangUp:
	case <-stream.Context().Done():
	}
	return status.Error(codes.Unavailable, "the replica is stopping")
}

func (a *fakeAgent) StartDrill(context.Context, *pb.StartDrillRequest) (*pb.DrillInfo, error) {
	a.drills.Add(1)
	return &pb.DrillInfo{}, nil
}

func (a *fakeAgent) ReportDrill(_ context.Context, r *pb.ReportDrillRequest) (*pb.ReportDrillResponse, error) {
	return &pb.ReportDrillResponse{Id: r.GetId(), Report: []byte("report of " + r.GetId())}, nil
}

type fixture struct {
	*Server
	t     *testing.T
	fake  *fakeAgent
	dials atomic.Int32
}

func start(t *testing.T, allowChanges bool) *fixture {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	f := &fixture{t: t, fake: &fakeAgent{hangUp: make(chan struct{})}}
	agent := grpc.NewServer()
	livepb.RegisterLiveServer(agent, f.fake)
	pb.RegisterOperatorServer(agent, f.fake)
	f.Server, err = Listen(Config{AllowChanges: allowChanges, Dial: func(context.Context) (Conn, error) {
		f.dials.Add(1)
		return grpc.NewClient(listener.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	}})
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	running.Go(func() { _ = agent.Serve(listener) })
	running.Go(func() {
		defer agent.Stop()
		if err := f.Run(t.Context()); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(running.Wait)
	return f
}

// send makes a request with the token. headers are names and values that replace the usual ones.
func (f *fixture) send(method, path, body string, headers ...string) *http.Response {
	f.t.Helper()
	request, err := http.NewRequestWithContext(f.t.Context(), method, "http://127.0.0.1:"+f.port+path, strings.NewReader(body))
	if err != nil {
		f.t.Fatal(err)
	}
	request.Close = true
	request.Header.Set("Authorization", "Bearer "+f.token)
	for i := 0; i < len(headers); i += 2 {
		request.Header.Set(headers[i], headers[i+1])
	}
	request.Host = request.Header.Get("Host")
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() { response.Body.Close() })
	return response
}

// watch returns a function that waits for the next state of the topic.
func (f *fixture) watch(topics string) func() state {
	lines := bufio.NewScanner(f.send("POST", "/api/watch", topics).Body)
	return func() (s state) {
		f.t.Helper()
		for s.Data == nil && s.Error == nil {
			if !lines.Scan() || json.Unmarshal(lines.Bytes(), &s) != nil {
				f.t.Fatalf("the stream ended with %q: %v", lines.Text(), lines.Err())
			}
		}
		return s
	}
}

func TestRefusedRequestsNeverReachTheAgent(t *testing.T) {
	f := start(t, true)
	const drill = "/api/call/start-drill"
	for name, tt := range map[string]struct {
		method, path, body string
		headers            []string
		want               int
	}{
		"no token":                 {"POST", drill, "{}", []string{"Authorization", ""}, 401},
		"token of another run":     {"POST", drill, "{}", []string{"Authorization", "Bearer " + start(t, true).token}, 401},
		"watch without a token":    {"POST", "/api/watch", `{"services":{}}`, []string{"Authorization", ""}, 401},
		"foreign host":             {"POST", drill, "{}", []string{"Host", "other.example:" + f.port}, 403},
		"page on a foreign host":   {"GET", "/", "", []string{"Host", "other.example:" + f.port}, 403},
		"foreign origin":           {"POST", drill, "{}", []string{"Origin", "https://other.example"}, 403},
		"origin on another port":   {"POST", drill, "{}", []string{"Origin", "http://127.0.0.1:1"}, 403},
		"opaque origin":            {"POST", drill, "{}", []string{"Origin", "null"}, 403},
		"change by GET":            {"GET", drill, "", nil, 405},
		"call that is not listed":  {"POST", "/api/call/CreateToken", "{}", nil, 404},
		"demo call outside dev":    {"POST", "/api/call/demo", "{}", nil, 404},
		"topic that is not listed": {"POST", "/api/watch", `{"tokens":{}}`, nil, 400},
		"unknown parameter":        {"POST", "/api/watch", `{"services":{"x":1}}`, nil, 400},
		"large request":            {"POST", drill, strings.Repeat(" ", maxRequestBytes) + "{}", nil, 413},
		"report without its key":   {"GET", "/reports/a?key=" + f.reportKey("b"), "", nil, 401},
		"directory":                {"GET", "/static/views", "", nil, 404},
	} {
		if got := f.send(tt.method, tt.path, tt.body, tt.headers...).StatusCode; got != tt.want {
			t.Errorf("%s: status %d, want %d", name, got, tt.want)
		}
	}
	if f.dials.Load() != 0 {
		t.Error("a refused request connected to the agent")
	}
	if got := f.send("POST", drill, "{}", "Origin", "http://127.0.0.1:"+f.port).StatusCode; got != 200 || f.fake.drills.Load() != 1 {
		t.Errorf("the page's own request: status %d and %d drills, want 200 and 1", got, f.fake.drills.Load())
	}
}

func TestAReadOnlyPagePlansButChangesNothing(t *testing.T) {
	f := start(t, false)
	for name, want := range map[string]int{
		"plan-drill": 200, "start-drill": 403, "stop-drill": 403,
		"plan-rollout": 200, "start-rollout": 403, "command-rollout": 403,
		"plan-evacuation": 200, "start-evacuation": 403, "stop-evacuation": 403,
	} {
		if got := f.send("POST", "/api/call/"+name, "{}").StatusCode; got != want {
			t.Errorf("%s: status %d, want %d", name, got, want)
		}
	}
}

func TestResponsesHaveAPolicyAndNeitherTokenNorCookie(t *testing.T) {
	f := start(t, false)
	if !f.listener.Addr().(*net.TCPAddr).IP.IsLoopback() {
		t.Errorf("the server listens on %s", f.listener.Addr())
	}
	for path, policy := range map[string]string{"/": pagePolicy, "/services/shop/cart": pagePolicy, "/static/app.js": pagePolicy, "/reports/a?key=" + f.reportKey("a"): reportPolicy} {
		response := f.send("GET", path, "", "Authorization", "")
		body, _ := io.ReadAll(response.Body)
		if response.StatusCode != 200 || response.Header.Get("Content-Security-Policy") != policy || len(response.Cookies()) > 0 || strings.Contains(string(body), f.token) {
			t.Errorf("%s: %s, headers %v", path, response.Status, response.Header)
		}
	}
}

func TestTabsShareOneStreamUpToTheLimit(t *testing.T) {
	f := start(t, false)
	for range maxWatches {
		if s := f.watch(`{"services":{}}`)(); s.Error != nil {
			t.Fatal(s.Error)
		}
	}
	if got := f.send("POST", "/api/watch", `{"services":{}}`).StatusCode; got != 429 || f.fake.streams.Load() != 1 {
		t.Errorf("one more tab: status %d with %d streams from the agent, want 429 with 1", got, f.fake.streams.Load())
	}
}

func TestALostAgentIsReportedAndDialedAgain(t *testing.T) {
	f := start(t, false)
	next := f.watch(`{"services":{}}`)
	next()
	f.fake.hangUp <- struct{}{}
	s := next()
	for ; s.Error != nil; s = next() { // a slow reader sees only the latest state
		if s.Error.Code != "lost" {
			t.Errorf("error %+v, want the code lost", s.Error)
		}
	}
	if !strings.Contains(string(s.Data), `"total":2`) || f.dials.Load() != 2 {
		t.Errorf("data %s after %d dials, want the second stream on a second connection", s.Data, f.dials.Load())
	}
}

func TestThePageParsesNoTextAsMarkupAndLoadsNothingFromOutside(t *testing.T) {
	forbidden := regexp.MustCompile(`innerHTML|outerHTML|insertAdjacentHTML|srcdoc|document\.write|\beval\(|https?://`)
	err := fs.WalkDir(static, "static", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := static.ReadFile(path)
		if found := forbidden.FindString(strings.ReplaceAll(string(content), "http://www.w3.org/2000/svg", "")); found != "" {
			t.Errorf("%s contains %s", path, found)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

func FuzzParseWatch(f *testing.F) {
	f.Add(`{"overview":{},"services":{"search":"a","limit":5}}`)
	f.Add(`{"report":{"id":"x"},"top":{"by":["region"]},"demo":null}`)
	f.Fuzz(func(t *testing.T, body string) {
		subscriptions, _ := new(Server).parseWatch([]byte(body))
		for _, s := range subscriptions {
			if s.run == nil || len(subscriptions) > maxTopics {
				t.Errorf("accepted topic %q among %d", s.topic, len(subscriptions))
			}
		}
	})
}
