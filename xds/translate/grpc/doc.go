// Package grpc configures proxyless gRPC clients and servers.
package grpc
