package transparency

import (
	"context"
	"io"
	"net/http"
	"strings"
)

// http2Cases use HTTP/2 with prior knowledge, as gRPC does.
func http2Cases() []testCase {
	grpc := []string{"Content-Type: application/grpc", "Te: trailers", "Grpc-Timeout: 1H", "Trace-Bin: AAEC"}
	status := []string{"Grpc-Status: 5", "Grpc-Message: no%20such%20order", "Grpc-Status-Details-Bin: " + letters(10_000)}
	large := []string{"X-Large: " + letters(200_000)}
	return []testCase{
		http2Exchange("HTTP/2", http2Message{fields: unusualFields(), size: 5}, http2Message{fields: unusualFields(), size: 5}),
		http2Exchange("HTTP/2 with many headers", http2Message{fields: manyFields(1500)}, http2Message{fields: manyFields(1500)}),
		http2Exchange("HTTP/2 with large headers", http2Message{fields: large}, http2Message{fields: large}),
		http2Exchange("HTTP/2 with large bodies", http2Message{size: 3 << 20}, http2Message{size: 3 << 20}),
		http2Exchange("gRPC call", http2Message{fields: grpc, size: 5}, http2Message{fields: grpc[:1], size: 5, trailers: status}),
		http2Exchange("gRPC error", http2Message{fields: grpc, size: 5}, http2Message{fields: append(grpc[:1:1], status...)}),
		bidirectionalStream(), brokenStream(), cancelledStream(),
	}
}

type http2Message struct {
	fields, trailers []string
	size             int64
}

func addFields(h http.Header, prefix string, fields []string) {
	for _, field := range fields {
		name, value, _ := strings.Cut(field, ":")
		h.Add(prefix+name, strings.TrimSpace(value))
	}
}

func (r *record) noteFields(aspect string, h http.Header) {
	for name, values := range h {
		r.note(aspect+" "+strings.ToLower(name), strings.Join(values, ","))
	}
}

// post sends a request over HTTP/2, and calls read unless that fails. It then closes the response.
func (cl *client) post(fields []string, body io.Reader, read func(*http.Response)) {
	transport := &http.Transport{Protocols: new(http.Protocols), DisableCompression: true, DialContext: cl.path.Dial}
	transport.Protocols.SetUnencryptedHTTP2(true)
	defer transport.CloseIdleConnections()
	ctx, cancel := context.WithTimeout(context.Background(), cl.patience())
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+cl.at.String()+"/shop.Orders/Get", body)
	if err != nil {
		panic(err)
	}
	request.Host = cl.host
	addFields(request.Header, "", fields)
	response, err := transport.RoundTrip(request)
	if err != nil {
		cl.note("response 1", broken)
		return
	}
	defer response.Body.Close()
	cl.note("response 1 status", response.StatusCode)
	cl.noteFields("response 1 header", response.Header)
	read(response)
}

func (cl *client) readHTTP2Body(response *http.Response) {
	cl.noteData("response 1 body", response.Body)
	cl.noteFields("response 1 trailer", response.Trailer)
}

// startResponse sends the header of a response, without a date, which would differ between runs.
func startResponse(w http.ResponseWriter) {
	w.Header()["Date"] = nil
	_ = http.NewResponseController(w).Flush()
}

func http2Exchange(name string, request, response http2Message) testCase {
	return testCase{
		name:   name,
		client: func(cl *client) { cl.post(request.fields, io.LimitReader(data(), request.size), cl.readHTTP2Body) },
		handler: func(seen *record, w http.ResponseWriter, r *http.Request) {
			aspect := seen.next("request")
			seen.note(aspect+" target", r.Host+r.RequestURI)
			seen.note(aspect+" protocol", r.Proto)
			seen.noteFields(aspect+" header", r.Header)
			seen.noteData(aspect+" body", r.Body)
			w.Header()["Date"] = nil
			addFields(w.Header(), "", response.fields)
			_, _ = io.CopyN(w, data(), response.size)
			if response.trailers != nil {
				startResponse(w)
				addFields(w.Header(), http.TrailerPrefix, response.trailers)
			}
		},
	}
}

// bidirectionalStream sends its request body only after the response has begun, and after a pause.
func bidirectionalStream() testCase {
	return testCase{
		name: "bidirectional stream",
		client: func(cl *client) {
			body, upload := io.Pipe()
			cl.post(nil, body, func(response *http.Response) {
				cl.pause()
				_, _ = io.CopyN(upload, data(), 1000)
				_ = upload.Close()
				cl.readHTTP2Body(response)
			})
		},
		handler: func(_ *record, w http.ResponseWriter, r *http.Request) {
			startResponse(w)
			_, _ = io.Copy(w, r.Body)
		},
	}
}

func brokenStream() testCase {
	received := make(chan struct{})
	return testCase{
		name: "server resets a stream",
		client: func(cl *client) {
			cl.post(nil, nil, func(response *http.Response) {
				close(received)
				cl.readHTTP2Body(response)
			})
		},
		handler: func(_ *record, w http.ResponseWriter, _ *http.Request) {
			startResponse(w)
			awaitClosed(received)
			panic(http.ErrAbortHandler)
		},
	}
}

func cancelledStream() testCase {
	return testCase{
		name: "client cancels a stream", awaitServer: true,
		client: func(cl *client) {
			body, _ := io.Pipe()
			cl.post(nil, body, func(*http.Response) {})
		},
		handler: func(seen *record, w http.ResponseWriter, r *http.Request) {
			startResponse(w)
			seen.noteData("request 1 body", r.Body)
			seen.finish()
		},
	}
}
