//go:build e2e

package xds

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"strings"
	"testing"
	"time"

	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/xdsserver"
)

func offering(set *catalog.EndpointSet) *catalog.EndpointSet {
	set.Identities = []string{"shop/checkout"}
	return set
}

func showing(svid string) credentials.TransportCredentials {
	return credentials.NewTLS(xdsserver.Showing(svid))
}

// fails waits until calls fail with one of the texts.
func (c client) fails(t testing.TB, texts ...string) {
	t.Helper()
	await.Until(t, patience, fmt.Sprintf("calls to fail with %q", texts), func() error {
		name, _, err := c()
		for _, text := range texts {
			if err != nil && strings.Contains(err.Error(), text) {
				return nil
			}
		}
		return fmt.Errorf("found %q, %v", name, err)
	})
}

// secured runs a server of shop/checkout, which requires mTLS.
func secured(t testing.TB, s *xdsserver.Server, options ...grpc.ServerOption) *server {
	at := freeAddress(t).String()
	s.Object(catalog.KindMTLS, "shop/checkout", catalog.MTLS{})
	s.Export(offering(xdsserver.Set("shop/checkout", "west", at)))
	return xdsServer(t, asJSON(t, s.Bootstrap("shop/checkout").GRPC()), "west", at, options...)
}

func TestOnlyAllowedCallersReachOnlyNamedServers(t *testing.T) {
	eachDataPlane(t, func(t *testing.T, s *xdsserver.Server, connect connect) {
		secured(t, s)
		c := connect(s.Bootstrap("shop/frontend"), "checkout.shop")
		c.reaches(t, "west")
		if _, caller, err := c(); caller != "/ns/shop/sa/frontend" {
			t.Errorf("expected the server to see the caller's SVID, found %q, %v", caller, err)
		}
		s.Object(catalog.KindMTLS, "shop/checkout", catalog.MTLS{Callers: []string{"shop/front", "sho/*"}})
		c.fails(t, "PermissionDenied")
		s.Object(catalog.KindMTLS, "shop/checkout", catalog.MTLS{Callers: []string{"shop/*"}})
		c.reaches(t, "west")

		impostor := plainServer(t, "impostor", grpc.Creds(showing(s.SVID("shop/checkout2", time.Now()))))
		s.Export(offering(xdsserver.Set("shop/checkout", "west", impostor)))
		c.fails(t, "SAN", "remote connection failure")
		if name, _, err := c(); err == nil {
			t.Errorf("expected the wrong SPIFFE ID to stay refused, found %s", name)
		}
		named := xdsserver.Set("shop/checkout", "west", impostor)
		named.Identities = []string{"shop/checkout2"}
		s.Export(named)
		c.reaches(t, "impostor") // so its identity was the only obstacle
	})
}

func TestARunningServiceMovesToMTLSByASecondPort(t *testing.T) {
	eachDataPlane(t, func(t *testing.T, s *xdsserver.Server, connect connect) {
		old, bootstrap := freeAddress(t), asJSON(t, s.Bootstrap("shop/checkout").GRPC())
		set := offering(xdsserver.Set("shop/checkout", "west", old.String()))
		set.Ports = append(set.Ports, catalog.Port{Name: "grpc-tls", Protocol: catalog.TCP, Number: 15443})
		s.Export(set)
		s.Object(catalog.KindMTLS, "shop/checkout", catalog.MTLS{Ports: []uint16{15443}})
		xdsServer(t, bootstrap, "in the clear", old.String())
		xdsServer(t, bootstrap, "by mTLS", old.Addr().String()+":15443")
		c := connect(s.Bootstrap("shop/frontend"), "checkout.shop")
		c.reaches(t, "in the clear")
		losing(t, 0, map[string]client{"the client": c}, func() {
			s.Object(catalog.KindMTLS, "shop/checkout", catalog.MTLS{Ports: []uint16{15443}, Redirect: map[uint16]uint16{80: 15443}})
			c.reaches(t, "by mTLS")
		})
		if _, caller, err := c(); caller == "" {
			t.Errorf("expected mTLS, found none: %v", err)
		}
	})
}

func TestServersAndReplicasRefuseWhoHasNoValidSVID(t *testing.T) {
	t.Parallel()
	s := xdsserver.New(t)
	server, now := secured(t, s), time.Now()
	valid := showing(s.SVID("shop/frontend", now))
	dial(t, server.address, valid).reaches(t, "west")
	must.OK(t, subscribe(t, s.Address, valid))
	for name, creds := range map[string]credentials.TransportCredentials{
		"no TLS":               insecure.NewCredentials(),
		"no certificate":       showing(""),
		"expired":              showing(s.SVID("shop/frontend", now.Add(-2*time.Hour))),
		"another trust domain": showing(xdsserver.NewDomain(t, "other.example").SVID("shop/frontend", now)),
		"another root":         showing(xdsserver.NewDomain(t, xdsserver.TrustDomain).SVID("shop/frontend", now)),
	} {
		if _, _, err := dial(t, server.address, creds)(); status.Code(err) != codes.Unavailable {
			t.Errorf("%s: expected the server to refuse the connection, found %v", name, err)
		}
		if err := subscribe(t, s.Address, creds); status.Code(err) != codes.Unavailable {
			t.Errorf("%s: expected the replica to refuse the connection, found %v", name, err)
		}
	}
}

const endpointsURL = "type.googleapis.com/envoy.config.endpoint.v3.ClusterLoadAssignment"

// subscribe is nil if a replica answers a request.
func subscribe(t testing.TB, address string, creds credentials.TransportCredentials) error {
	conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(creds))
	must.OK(t, err)
	defer conn.Close()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	stream, err := discoveryv3.NewAggregatedDiscoveryServiceClient(conn).StreamAggregatedResources(ctx)
	if err == nil {
		_ = stream.Send(&discoveryv3.DiscoveryRequest{TypeUrl: endpointsURL, ResourceNames: []string{"checkout.shop:80"}}) // Recv tells why not
		_, err = stream.Recv()
	}
	return err
}

func TestAServerWithoutXDSCredentialsServesNobodyInTheClear(t *testing.T) {
	t.Parallel()
	server := secured(t, xdsserver.New(t), grpc.Creds(insecure.NewCredentials()))
	dial(t, server.address, insecure.NewCredentials()).fails(t, "PermissionDenied")
}

// logs waits until the replica's port for workloads has logged a warning with a text.
func logs(t testing.TB, s *xdsserver.Server, text string) {
	t.Helper()
	await.Until(t, patience, "the replica to log "+text, func() error {
		if log := s.Warnings(); !strings.Contains(log, text) {
			return fmt.Errorf("found %q", log)
		}
		return nil
	})
}

// Java ignores the files in its bootstrap: it trusts the JVM's roots and has no certificate.
func TestAClientThatIgnoresItsCertificateFilesIsPointedToTheRelay(t *testing.T) {
	t.Parallel()
	for _, config := range []*tls.Config{{RootCAs: x509.NewCertPool()}, xdsserver.Showing("")} {
		s := xdsserver.New(t)
		if subscribe(t, s.Address, credentials.NewTLS(config)) == nil {
			t.Fatal("expected the handshake to fail")
		}
		logs(t, s, "--language java")
	}
}
