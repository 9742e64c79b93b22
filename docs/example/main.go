// Command example is a gRPC server and client for docs/clients/grpc.md. Nothing in it is federator's:
// both find their configuration by GRPC_XDS_BOOTSTRAP.
//
//	example serve 127.10.1.50:9000
//	example call xds:///hello.shop
package main

import (
	"context"
	"fmt"
	"log"
	"net"
	"os"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	xdscredentials "google.golang.org/grpc/credentials/xds"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/xds"
)

func main() {
	switch {
	case len(os.Args) == 3 && os.Args[1] == "serve":
		log.Fatal(serve(os.Args[2]))
	case len(os.Args) == 3 && os.Args[1] == "call":
		log.Fatal(call(os.Args[2]))
	}
	log.Fatal("expected serve ADDRESS:PORT, or call xds:///NAME.NAMESPACE")
}

func serve(address string) error {
	// mTLS where the service requires it, else the fallback.
	creds, err := xdscredentials.NewServerCredentials(xdscredentials.ServerOptions{FallbackCreds: insecure.NewCredentials()})
	if err != nil {
		return err
	}
	// grpc-go never ends an open stream when its caller loses access. This ends it after about 10 minutes.
	maxAge := grpc.KeepaliveParams(keepalive.ServerParameters{MaxConnectionAge: 5 * time.Minute, MaxConnectionAgeGrace: 5 * time.Minute})
	server, err := xds.NewGRPCServer(grpc.Creds(creds), maxAge)
	if err != nil {
		return err
	}
	healthpb.RegisterHealthServer(server, health.NewServer())
	l, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	return server.Serve(l)
}

// call calls five times a second, and says who answered.
func call(target string) error {
	creds, err := xdscredentials.NewClientCredentials(xdscredentials.ClientOptions{FallbackCreds: insecure.NewCredentials()})
	if err != nil {
		return err
	}
	// This detects a server that vanishes without closing its connection. Servers reject more frequent pings.
	pings := grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 5 * time.Minute, Timeout: 20 * time.Second})
	conn, err := grpc.NewClient(target, grpc.WithTransportCredentials(creds), pings)
	if err != nil {
		return err
	}
	defer conn.Close()
	for range time.Tick(200 * time.Millisecond) {
		fmt.Println(once(conn))
	}
	return nil
}

func once(conn *grpc.ClientConn) string {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	var server peer.Peer
	if _, err := healthpb.NewHealthClient(conn).Check(ctx, &healthpb.HealthCheckRequest{}, grpc.Peer(&server)); err != nil {
		return "failed: " + err.Error()
	}
	if tls, ok := server.AuthInfo.(credentials.TLSInfo); ok {
		return fmt.Sprint(server.Addr, " as ", tls.SPIFFEID)
	}
	return fmt.Sprint(server.Addr, " in the clear")
}
