package rpc

import (
	"context"
	"errors"
	"net"

	"google.golang.org/grpc/credentials"
)

// transport implements gRPC's TransportCredentials without a handshake, for connections that package port has authenticated.
type transport struct{}

// ServerHandshake passes the peer that package port has authenticated to gRPC.
func (transport) ServerHandshake(c net.Conn) (net.Conn, credentials.AuthInfo, error) {
	p, ok := peerOf(c)
	if !ok {
		return nil, nil, errors.New("expected a connection of package port")
	}
	return c, p, nil
}

// ClientHandshake is like ServerHandshake, but also accepts other connections, such as those of port.DialTLS, with an anonymous peer.
func (transport) ClientHandshake(_ context.Context, _ string, c net.Conn) (net.Conn, credentials.AuthInfo, error) {
	if p, ok := peerOf(c); ok {
		return c, p, nil
	}
	secure := credentials.CommonAuthInfo{SecurityLevel: credentials.PrivacyAndIntegrity}
	return c, Peer{CommonAuthInfo: secure}, nil
}

func (transport) Info() credentials.ProtocolInfo {
	return credentials.ProtocolInfo{SecurityProtocol: "tls"}
}

func (t transport) Clone() credentials.TransportCredentials { return t }

func (transport) OverrideServerName(string) error { return nil }
