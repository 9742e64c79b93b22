//go:build e2e

package xds

import (
	"context"
	"net/netip"
	"path/filepath"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	xdscredentials "google.golang.org/grpc/credentials/xds"
	grpcxds "google.golang.org/grpc/xds"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/federator/federator/internal/host/child"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/xds/inprocess"
)

// The programs of an [outage]. Their bootstraps are printed while all replicas run.

// printBootstrap also starts the relay, if the bootstrap needs one.
func (o *outage) printBootstrap(svid string, flags ...string) string {
	printed := o.done(o.west, append([]string{"xds", "bootstrap", "--svid", svid}, flags...)...)
	if _, command, needed := strings.Cut(printed.Err, "  federator xds relay"); needed {
		command, _, _ = strings.Cut(command, "\n")
		relay, err := child.Launch(o.Start, filepath.Join(o.root.TempDir(), "relay.log"), o.Command(strings.Fields("xds relay"+command)...))
		must.OK(o, err)
		o.root.Cleanup(relay.Kill)
	}
	return printed.Out
}

// clientPrograms call a service whose endpoint changes, and one of the other region.
func clientPrograms(name string, start func(host string) client) []*program {
	return []*program{
		{name: name + " client", before: "old", after: "new", start: func() client { return start("checkout.shop") }},
		{name: name + " client of east", before: "far", after: "far", start: func() client { return start("far.shop") }},
	}
}

// serverProgram serves shop/vault, and is called by a workload that loses its access.
func (o *outage) serverProgram(name string, at netip.AddrPort, start func()) *program {
	o.vault = append(o.vault, at.String())
	former := o.svid(o.west, "shop/former")
	return &program{name: name + " server", before: "vault", start: func() client {
		start()
		conn := channel(o, at.String(), showing(former))
		return func() (string, string, error) {
			conn.ResetConnectBackoff()
			ctx, cancel := context.WithTimeout(o.Context(), 30*time.Second)
			defer cancel()
			stream, err := conn.NewStream(ctx, &echoService.Streams[0], "/test.Echo/Stream")
			if err != nil {
				return "", "", err
			}
			_ = stream.SendMsg(&emptypb.Empty{}) // RecvMsg tells why not
			return "vault", "", stream.RecvMsg(&emptypb.Empty{})
		}
	}}
}

func (o *outage) goPrograms() []*program {
	ofClients, ofServers := o.printBootstrap(o.frontend), o.printBootstrap(o.svid(o.west, "shop/vault"))
	programs := clientPrograms("grpc-go", func(host string) client { return proxyless(o, ofClients, host) })
	// The servers of one process share a stream.
	creds, err := xdscredentials.NewServerCredentials(xdscredentials.ServerOptions{FallbackCreds: insecure.NewCredentials()})
	must.OK(o, err)
	shared := grpcxds.BootstrapContentsForTesting(inprocess.Bootstrap([]byte(ofServers)))
	for _, name := range []string{"grpc-go", "second grpc-go"} {
		at := freeAddress(o)
		programs = append(programs, o.serverProgram(name, at, func() {
			made, err := grpcxds.NewGRPCServer(grpc.Creds(creds), shared)
			must.OK(o, err)
			serve(o, made, "vault", at.String())
		}))
	}
	return programs
}

func (o *outage) envoyPrograms() []*program {
	listen, served := freeAddress(o), freeAddress(o)
	ofClient := o.printBootstrap(o.frontend, "--envoy", "--listen", listen.String())
	ofServer := o.printBootstrap(o.svid(o.west, "shop/vault"), "--envoy", "--listen", freeAddress(o).String(),
		"--serve", served.String()+"="+plainServer(o, "vault"))
	started := false
	programs := clientPrograms("Envoy", func(host string) client {
		if !started {
			started = true
			launchEnvoy(o, ofClient)
		}
		return through(o, listen, host)
	})
	return append(programs, o.serverProgram("Envoy", served, func() { launchEnvoy(o, ofServer) }))
}

func (o *outage) languagePrograms(l language) []*program {
	print := func(svid string) string {
		if !l.relayed {
			return o.printBootstrap(svid, "--language", l.name)
		}
		return o.printBootstrap(svid, "--language", l.name, "--relay", freeAddress(o).String())
	}
	ofClients, ofServer, at := print(o.frontend), print(o.svid(o.west, "shop/vault")), freePort(o)
	programs := clientPrograms(l.name, func(host string) client { return l.clientOf(o.root, ofClients, host) })
	return append(programs, o.serverProgram(l.name, at, func() { l.start(o.root, ofServer, "serve", at.String()) }))
}
