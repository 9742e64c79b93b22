// Command processor is an external processor for a gateway's route with API keys; see docs/ingress/edge-policies.md.
//
// It enforces a monthly quota for each consumer, writes the consumer into the JSON body of each request, and answers
// /overview with the answers of the services that its arguments name as NAME=URL.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	procv3 "github.com/envoyproxy/go-control-plane/envoy/service/ext_proc/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"go.etcd.io/bbolt"
	"google.golang.org/grpc"
)

type processor struct {
	// counts has a bucket for each month. To run several processors, keep it in a database that they share.
	counts   *bbolt.DB
	quota    int
	services []string
}

func main() {
	address := flag.String("listen", "127.0.0.1:9002", "the address for the gateway's calls")
	file := flag.String("counts", "counts.db", "the file that keeps the counts")
	quota := flag.Int("quota", 1000, "the requests that each consumer may send in a month")
	flag.Parse()
	counts, err := bbolt.Open(*file, 0o600, &bbolt.Options{Timeout: time.Second})
	if err != nil {
		log.Fatalf("open %s: %v", *file, err)
	}
	listener, err := net.Listen("tcp", *address)
	if err != nil {
		log.Fatal(err)
	}
	server := grpc.NewServer()
	procv3.RegisterExternalProcessorServer(server, &processor{counts, *quota, flag.Args()})
	fmt.Println("listening on", listener.Addr())
	log.Fatal(server.Serve(listener))
}

// Process gets one stream for each request: first its headers, and then its body. After an error, the client gets status 503.
func (p *processor) Process(stream procv3.ExternalProcessor_ProcessServer) error {
	message, err := stream.Recv()
	if err != nil {
		return err
	}
	headers := map[string]string{}
	for _, h := range message.GetRequestHeaders().GetHeaders().GetHeaders() {
		headers[h.GetKey()] = string(h.GetRawValue())
	}
	consumer := headers["x-verified-consumer"]
	path, _, _ := strings.Cut(headers[":path"], "?")
	switch allowed, err := p.count(consumer); {
	case err != nil:
		log.Print(err)
		return err
	case !allowed:
		return stream.Send(answer(http.StatusTooManyRequests, map[string]any{"error": "the monthly quota is used up"}))
	case path == "/overview":
		return stream.Send(p.combine(stream.Context()))
	}
	unchanged := &procv3.ProcessingResponse_RequestHeaders{RequestHeaders: &procv3.HeadersResponse{}}
	if err := stream.Send(&procv3.ProcessingResponse{Response: unchanged}); err != nil || message.GetRequestHeaders().GetEndOfStream() {
		return err
	}
	if message, err = stream.Recv(); err != nil {
		return err
	}
	return stream.Send(withConsumer(message.GetRequestBody().GetBody(), consumer))
}

// count records a request on disk, unless it is over the quota.
func (p *processor) count(consumer string) (allowed bool, err error) {
	if consumer == "" {
		return false, errors.New("the request has no consumer; give its route a policy with apiKeys")
	}
	err = p.counts.Batch(func(tx *bbolt.Tx) error {
		month, err := tx.CreateBucketIfNotExists([]byte(time.Now().UTC().Format("2006-01")))
		if err != nil {
			return err
		}
		used, _ := strconv.Atoi(string(month.Get([]byte(consumer)))) // zero at first
		if allowed = used < p.quota; !allowed {
			return nil
		}
		return month.Put([]byte(consumer), []byte(strconv.Itoa(used+1)))
	})
	return allowed, err
}

func (p *processor) combine(ctx context.Context) *procv3.ProcessingResponse {
	parts := map[string]any{}
	for _, service := range p.services {
		name, url, _ := strings.Cut(service, "=")
		switch body, err := get(ctx, url); {
		case err != nil:
			log.Print(err)
			return answer(http.StatusBadGateway, map[string]any{"error": name + " has failed"})
		case json.Valid(body):
			parts[name] = json.RawMessage(body)
		default:
			parts[name] = strings.TrimSpace(string(body))
		}
	}
	return answer(http.StatusOK, parts)
}

func get(ctx context.Context, url string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s answered %s", url, response.Status)
	}
	return io.ReadAll(http.MaxBytesReader(nil, response.Body, 64<<10))
}

func withConsumer(body []byte, consumer string) *procv3.ProcessingResponse {
	var fields map[string]json.RawMessage
	if json.Unmarshal(body, &fields) != nil || fields == nil {
		return answer(http.StatusBadRequest, map[string]any{"error": "the body must be a JSON object"})
	}
	fields["consumer"] = encode(consumer)
	change := &procv3.CommonResponse{BodyMutation: &procv3.BodyMutation{Mutation: &procv3.BodyMutation_Body{Body: encode(fields)}}}
	return &procv3.ProcessingResponse{Response: &procv3.ProcessingResponse_RequestBody{RequestBody: &procv3.BodyResponse{Response: change}}}
}

// answer makes the gateway respond without calling the backend.
func answer(status typev3.StatusCode, body map[string]any) *procv3.ProcessingResponse {
	contentType := &corev3.HeaderValue{Key: "content-type", RawValue: []byte("application/json")}
	return &procv3.ProcessingResponse{Response: &procv3.ProcessingResponse_ImmediateResponse{ImmediateResponse: &procv3.ImmediateResponse{
		Status:  &typev3.HttpStatus{Code: status},
		Headers: &procv3.HeaderMutation{SetHeaders: []*corev3.HeaderValueOption{{Header: contentType}}},
		Body:    append(encode(body), '\n'),
	}}}
}

func encode(value any) []byte {
	data, _ := json.Marshal(value) // it has only strings and valid JSON
	return data
}
