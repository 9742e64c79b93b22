package sidecarxds

import (
	"context"
	"fmt"
	"io"
	"net/netip"
	"testing"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	accesslogv3 "github.com/envoyproxy/go-control-plane/envoy/data/accesslog/v3"
	alsv3 "github.com/envoyproxy/go-control-plane/envoy/service/accesslog/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/mesh/localcatalog"
	"github.com/federator/federator/xds/ir"
)

var cart = catalog.ServiceName{Namespace: "shop", Name: "cart"}

func anyPort(uint16) bool { return true }

// recordedStream delivers its messages, and then ends.
type recordedStream struct {
	grpc.ServerStream
	messages []*alsv3.StreamAccessLogsMessage
}

func (*recordedStream) Context() context.Context                           { return context.Background() }
func (*recordedStream) SendAndClose(*alsv3.StreamAccessLogsResponse) error { return nil }

func (s *recordedStream) Recv() (*alsv3.StreamAccessLogsMessage, error) {
	if len(s.messages) == 0 {
		return nil, io.EOF
	}
	next := s.messages[0]
	s.messages = s.messages[1:]
	return next, nil
}

// report is the stream of the sidecar at 10.0.0.1 that has accepted one connection.
func report(t *testing.T, logName, pod, from, to string) *recordedStream {
	metadata, err := structpb.NewStruct(map[string]any{
		sidecar.MetadataKey: map[string]any{"pod": pod, "addresses": []any{"10.0.0.1"}, "secrets": "/secrets"},
	})
	if err != nil {
		t.Fatal(err)
	}
	entry := &accesslogv3.TCPAccessLogEntry{CommonProperties: &accesslogv3.AccessLogCommon{
		DownstreamRemoteAddress: ir.SocketAt(netip.MustParseAddrPort(from)),
		DownstreamLocalAddress:  ir.SocketAt(netip.MustParseAddrPort(to)),
	}}
	return &recordedStream{messages: []*alsv3.StreamAccessLogsMessage{
		{Identifier: &alsv3.StreamAccessLogsMessage_Identifier{LogName: logName, Node: &corev3.Node{Metadata: metadata}}},
		{LogEntries: &alsv3.StreamAccessLogsMessage_TcpLogs{
			TcpLogs: &alsv3.StreamAccessLogsMessage_TCPAccessLogEntries{LogEntry: []*accesslogv3.TCPAccessLogEntry{entry}},
		}},
	}}
}

func TestASidecarReportsTheCallersOfItsOwnPodOnly(t *testing.T) {
	labels := map[string]string{"app": "cart"}
	directory := localcatalog.New(localcatalog.Config{Region: "r", Cluster: "c", Federation: catalog.New("r", "r")})
	directory.SetPod(localcatalog.Pod{
		PodName: sidecar.PodName{Namespace: "shop", Name: "cart-1"}, UID: "1", Account: "cart",
		Addresses: []netip.Addr{netip.MustParseAddr("10.0.0.1")}, Sidecar: true, Labels: labels,
	})
	directory.SetPod(localcatalog.Pod{
		PodName: sidecar.PodName{Namespace: "jobs", Name: "batch"}, UID: "2", Addresses: []netip.Addr{netip.MustParseAddr("10.0.0.2")},
	})
	directory.SetService(localcatalog.Service{Name: cart, Selector: labels, Ports: []localcatalog.Port{{Number: 80, Target: 8080}}})
	directory.SetReady()

	for name, c := range map[string]struct {
		namespace, account, log, pod, from, to string
		code                                   codes.Code
		want                                   string
	}{
		"a pod":                   {"shop", "cart", "plaintext", "cart-1", "10.0.0.2:5", "10.0.0.1:8080", codes.OK, "10.0.0.2 batch 80"},
		"an address":              {"shop", "cart", "plaintext", "cart-1", "[::ffff:10.9.0.1]:5", "10.0.0.1:8080", codes.OK, "10.9.0.1  80"},
		"a port without services": {"shop", "cart", "plaintext", "cart-1", "10.0.0.2:5", "10.0.0.1:80", codes.OK, ""},
		"another pod's address":   {"shop", "cart", "plaintext", "cart-1", "10.0.0.2:5", "10.0.0.3:8080", codes.OK, ""},
		"another namespace":       {"bank", "cart", "plaintext", "cart-1", "10.0.0.2:5", "10.0.0.1:8080", codes.OK, ""},
		"another account":         {"shop", "web", "plaintext", "cart-1", "10.0.0.2:5", "10.0.0.1:8080", codes.PermissionDenied, ""},
		"another log":             {"shop", "cart", "requests", "cart-1", "10.0.0.2:5", "10.0.0.1:8080", codes.InvalidArgument, ""},
		"an invalid node":         {"shop", "cart", "plaintext", "", "10.0.0.2:5", "10.0.0.1:8080", codes.InvalidArgument, ""},
	} {
		t.Run(name, func(t *testing.T) {
			log := NewPlaintextLog(directory, nil)
			err := log.Serve(report(t, c.log, c.pod, c.from, c.to), identity.WorkloadID("td", c.namespace, c.account))
			found := ""
			callers, _ := log.Callers(cart, anyPort, time.Time{})
			for _, caller := range callers {
				found += fmt.Sprintf("%s %s %d", caller.Address, caller.Pod.Name, caller.Port)
			}
			if status.Code(err) != c.code || found != c.want {
				t.Errorf("got %q and the error %v, want %q and %s", found, err, c.want, c.code)
			}
		})
	}
}
