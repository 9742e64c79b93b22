package xdsserver

import (
	"errors"
	"io"
	"net/netip"

	lrsv3 "github.com/envoyproxy/go-control-plane/envoy/service/load_stats/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/telemetry/lrs"
	"github.com/federator/federator/xds/translate"
)

// loadReporting admits the streams of the load reporting service, and passes them to [lrs.Server].
type loadReporting struct{ *Server }

func (s loadReporting) StreamLoadStats(stream lrsv3.LoadReportingService_StreamLoadStatsServer) (err error) {
	conn := connOf(stream.Context())
	defer func() {
		if errors.Is(err, io.EOF) {
			err = nil
		}
		s.ended(conn, err)
	}()
	id, _ := conn.Peer()
	from, _ := netip.ParseAddrPort(conn.RemoteAddr().String())
	c := &client{server: s.Server, Client: translate.Client{Zone: s.Zone, Identity: id.String(), Address: from.Addr().Unmap()}}
	c.issuer = issuerOf(conn)
	if err := c.charge(0); err != nil {
		return err
	}
	defer c.close()
	s.metrics.reporters.Inc()
	defer s.metrics.reporters.Dec()
	first, err := stream.Recv()
	if err != nil {
		return err
	}
	if first.GetNode() == nil {
		return status.Error(codes.InvalidArgument, "expected a node in the first load report, found none")
	}
	if err := c.readNode(first.GetNode()); err != nil {
		return err
	}
	_, isIngress := c.role.(*ingressRole)
	return s.loads.Serve(stream, lrs.Sender{
		Identity:   c.Identity,
		From:       from,
		Node:       first.GetNode(),
		Envoy:      c.traits.Wildcards,
		TCPTargets: c.traits.TCPTargets,
		Sidecar:    c.traits.OnDemand,
		Ingress:    isIngress,
		Signals:    c.Signals,
		Locality:   c.currentLocality,
	}, &s.readers)
}

func (c *client) currentLocality() catalog.Locality {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.locate()
	return c.Place
}
