package ingresstest

import (
	"bytes"
	"cmp"
	"errors"
	"net"
	"strings"
	"sync"
	"testing"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	procv3 "github.com/envoyproxy/go-control-plane/envoy/service/ext_proc/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/grpc"
)

// Processor is an external processor that changes bodies to upper case, and asks for a new choice of the route.
//
// It obeys the request's headers: X-Set has "NAME=VALUE", X-Remove has a name, and X-Do has fail, hang, babble, refuse, replace or flood.
type Processor struct {
	mu   sync.Mutex
	seen strings.Builder
}

// ServeProcessor serves until the test ends.
func ServeProcessor(t testing.TB, l net.Listener) *Processor {
	p := &Processor{}
	server := grpc.NewServer()
	procv3.RegisterExternalProcessorServer(server, p)
	go func() { _ = server.Serve(l) }()
	t.Cleanup(server.Stop)
	return p
}

// HasSeen reports whether a header, written as "name: value", has contained a text.
func (p *Processor) HasSeen(text string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return strings.Contains(p.seen.String(), text)
}

// read records some headers, and returns what they ask for.
func (p *Processor) read(headers *procv3.HttpHeaders) (response *procv3.HeadersResponse, action string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	changes := &procv3.HeaderMutation{}
	set := func(name, value string) {
		changes.SetHeaders = append(changes.SetHeaders, &corev3.HeaderValueOption{Header: &corev3.HeaderValue{Key: name, RawValue: []byte(value)}})
	}
	set("x-processed", "yes")
	for _, h := range headers.GetHeaders().GetHeaders() {
		value := string(h.GetRawValue())
		p.seen.WriteString(h.GetKey() + ": " + value + "\n")
		switch h.GetKey() {
		case "x-set":
			name, value, _ := strings.Cut(value, "=")
			set(name, value)
		case "x-remove":
			changes.RemoveHeaders = append(changes.RemoveHeaders, value)
		case "x-do":
			action = value
		}
	}
	common := &procv3.CommonResponse{HeaderMutation: changes, ClearRouteCache: true}
	if size := map[string]int{"replace": 8, "flood": 2 << 20}[action]; size > 0 {
		common.Status = procv3.CommonResponse_CONTINUE_AND_REPLACE
		common.BodyMutation = &procv3.BodyMutation{Mutation: &procv3.BodyMutation_Body{Body: bytes.Repeat([]byte("x"), size)}}
	}
	return &procv3.HeadersResponse{Response: common}, action
}

func inUpperCase(body *procv3.HttpBody) *procv3.BodyResponse {
	change := &procv3.BodyMutation{Mutation: &procv3.BodyMutation_Body{Body: append(bytes.ToUpper(body.GetBody()), '\n')}}
	return &procv3.BodyResponse{Response: &procv3.CommonResponse{BodyMutation: change}}
}

// Process implements [procv3.ExternalProcessorServer].
func (p *Processor) Process(stream procv3.ExternalProcessor_ProcessServer) error {
	for {
		in, err := stream.Recv()
		if err != nil {
			return err
		}
		out := &procv3.ProcessingResponse{}
		switch headers, action := p.read(cmp.Or(in.GetRequestHeaders(), in.GetResponseHeaders())); {
		case action == "fail":
			return errors.New("the request asks for a failure")
		case action == "hang":
			continue
		case action == "refuse":
			refusal := &procv3.ImmediateResponse{Status: &typev3.HttpStatus{Code: typev3.StatusCode_PaymentRequired}}
			out.Response = &procv3.ProcessingResponse_ImmediateResponse{ImmediateResponse: refusal}
		case action == "babble" || in.GetResponseHeaders() != nil:
			out.Response = &procv3.ProcessingResponse_ResponseHeaders{ResponseHeaders: headers}
		case in.GetRequestHeaders() != nil:
			out.Response = &procv3.ProcessingResponse_RequestHeaders{RequestHeaders: headers}
		case in.GetRequestBody() != nil:
			out.Response = &procv3.ProcessingResponse_RequestBody{RequestBody: inUpperCase(in.GetRequestBody())}
		default:
			out.Response = &procv3.ProcessingResponse_ResponseBody{ResponseBody: inUpperCase(in.GetResponseBody())}
		}
		if err := stream.Send(out); err != nil {
			return err
		}
	}
}
