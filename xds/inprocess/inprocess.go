// Package inprocess lets one process use several gRPC bootstraps, as the demo and the tests do.
//
// grpc-go can give a client or server its own bootstrap. But it resolves the xds: URI by which a
// bootstrap names the replicas with the bootstrap of the whole process. This package gives that URI a
// scheme of its own, whose resolver uses the same bootstrap as the client.
package inprocess

import (
	"bytes"
	"encoding/base64"

	"google.golang.org/grpc/resolver"
	grpcxds "google.golang.org/grpc/xds"

	xdsgrpc "github.com/federator/federator/xds/translate/grpc"
)

const scheme = "federator-xds"

// gRPC accepts global resolvers only during initialization.
func init() { resolver.Register(builder{}) }

// Bootstrap adapts a printed bootstrap for the functions of grpc-go that take one as an argument.
func Bootstrap(printed []byte) []byte {
	// The URI's authority carries the bootstrap, so this package needs no state.
	own := scheme + "://" + base64.RawURLEncoding.EncodeToString(printed) + "/"
	return bytes.ReplaceAll(printed, []byte(`"xds://`+xdsgrpc.ReplicasAuthority+"/"), []byte(`"`+own))
}

// Resolver returns the resolver of xds: targets for the clients with a printed bootstrap.
func Resolver(printed []byte) (resolver.Builder, error) {
	return grpcxds.NewXDSResolverWithConfigForTesting(Bootstrap(printed))
}

type builder struct{}

func (builder) Scheme() string { return scheme }

func (builder) Build(target resolver.Target, conn resolver.ClientConn, options resolver.BuildOptions) (resolver.Resolver, error) {
	printed, err := base64.RawURLEncoding.DecodeString(target.URL.Host)
	if err != nil {
		return nil, err
	}
	replicas, err := grpcxds.NewXDSResolverWithConfigForTesting(printed)
	if err != nil {
		return nil, err
	}
	target.URL.Scheme = replicas.Scheme()
	target.URL.Host = xdsgrpc.ReplicasAuthority
	return replicas.Build(target, conn, options)
}
