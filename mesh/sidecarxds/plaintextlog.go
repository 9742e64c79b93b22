package sidecarxds

import (
	"errors"
	"io"
	"net/netip"
	"slices"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	accesslogv3 "github.com/envoyproxy/go-control-plane/envoy/data/accesslog/v3"
	alsv3 "github.com/envoyproxy/go-control-plane/envoy/service/accesslog/v3"
	"golang.org/x/time/rate"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/mesh/machinecatalog"
	"github.com/federator/federator/mesh/plaintext"
)

// A stream that sends more entries than this is read more slowly. Envoy then drops entries, and a caller
// with so many connections is among the rest.
const entriesPerSecond = 500

// PlaintextLog receives the reports of the sidecars of one cluster, and of machines.
type PlaintextLog struct {
	plaintext.Table
	directory sidecar.Directory
	machines  *machinecatalog.Catalog
}

// NewPlaintextLog returns an empty log. directory is nil if the replica serves no pods.
func NewPlaintextLog(directory sidecar.Directory, machines *machinecatalog.Catalog) *PlaintextLog {
	return &PlaintextLog{Table: plaintext.Table{Started: time.Now()}, directory: directory, machines: machines}
}

// Serve reads one stream of an authenticated workload until it ends.
func (l *PlaintextLog) Serve(stream alsv3.AccessLogService_StreamAccessLogsServer, sender identity.ID) error {
	var node *sidecar.Node
	pace := rate.NewLimiter(entriesPerSecond, entriesPerSecond)
	for {
		message, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return stream.SendAndClose(&alsv3.StreamAccessLogsResponse{})
		}
		if err != nil {
			return err
		}
		if node == nil {
			if node, err = readIdentifier(message.GetIdentifier()); err != nil {
				return err
			}
		}
		pod, serves := l.reporter(node, sender)
		if pod != nil && pod.Account != sender.Name {
			return status.Errorf(codes.PermissionDenied, "pod %s/%s does not run as %s", sender.Namespace, node.Pod, sender)
		}
		if err := pace.Wait(stream.Context()); err != nil { // empty messages count too
			return status.FromContextError(err).Err()
		}
		for _, entry := range message.GetTcpLogs().GetLogEntry() {
			if err := pace.Wait(stream.Context()); err != nil {
				return status.FromContextError(err).Err()
			}
			if pod != nil { // otherwise it has been deleted, or is not listed yet
				l.record(pod, serves, entry)
			}
		}
	}
}

// reporter returns the pod or the program of a sidecar, or nil. serves tells which connections it may report.
func (l *PlaintextLog) reporter(node *sidecar.Node, sender identity.ID) (pod *sidecar.Pod, serves func(netip.AddrPort) bool) {
	switch {
	case node.Machine != nil:
		// Nothing but its registration shows that a machine belongs to a service. That may have an address behind NAT,
		// or one that the machine got after its sidecar started.
		machine := l.machines.Machine(node.Machine, sender.Namespace, sender.Name)
		return machine.Pod("", ""), func(to netip.AddrPort) bool {
			return machine.Serves(to) || machine.Serves(netip.AddrPortFrom(node.Addresses[0], to.Port()))
		}
	case l.directory == nil:
		return nil, nil
	}
	return l.directory.Pod(sender.Namespace, node.Pod), func(to netip.AddrPort) bool { return slices.Contains(node.Addresses, to.Addr()) }
}

func readIdentifier(id *alsv3.StreamAccessLogsMessage_Identifier) (*sidecar.Node, error) {
	if id.GetLogName() != sidecar.PlaintextLog {
		return nil, status.Errorf(codes.InvalidArgument, "expected the access log %q, found %.80q", sidecar.PlaintextLog, id.GetLogName())
	}
	written := id.GetNode().GetMetadata().GetFields()[sidecar.MetadataKey]
	if written == nil {
		return nil, status.Errorf(codes.InvalidArgument, "expected a node with the metadata %s, found none", sidecar.MetadataKey)
	}
	node, err := ParseNode(written)
	if err != nil {
		return nil, status.Errorf(codes.InvalidArgument, "metadata %s: %.200v", sidecar.MetadataKey, err)
	}
	return node, nil
}

// record notes a connection for every service that leads to its port. Those are in the pod's own namespace.
func (l *PlaintextLog) record(pod *sidecar.Pod, serves func(netip.AddrPort) bool, entry *accesslogv3.TCPAccessLogEntry) {
	from := addressOf(entry.GetCommonProperties().GetDownstreamRemoteAddress())
	to := addressOf(entry.GetCommonProperties().GetDownstreamLocalAddress())
	if !from.IsValid() || !serves(to) {
		return
	}
	caller := plaintext.Caller{
		Source:   plaintext.Source{Address: from.Addr()},
		LastSeen: time.Now(),
		SentData: entry.GetConnectionProperties().GetReceivedBytes() > 0,
	}
	if entry.GetCommonProperties().GetAccessLogType() == accesslogv3.AccessLogType_TcpUpstreamConnected {
		caller.Connections = 1
	}
	if l.directory != nil {
		caller.Pod = l.directory.Destination(from, pod.Namespace).Pod
	}
	for _, use := range pod.Port(to.Port()).Uses {
		caller.Port = use.Port.Number
		l.Record(use.Service, caller)
	}
}

// addressOf returns the zero value unless it is given an IP address and a port.
func addressOf(a *corev3.Address) netip.AddrPort {
	ip, err := netip.ParseAddr(a.GetSocketAddress().GetAddress())
	port := a.GetSocketAddress().GetPortValue()
	if err != nil || port > 65535 {
		return netip.AddrPort{}
	}
	return netip.AddrPortFrom(ip.Unmap().WithZone(""), uint16(port))
}
