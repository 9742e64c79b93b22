package xds

import (
	alsv3 "github.com/envoyproxy/go-control-plane/envoy/service/accesslog/v3"

	"github.com/federator/federator/internal/xds/translate"
)

// plaintextLog admits the streams of the access log service, and passes them to [Server.Plaintext].
type plaintextLog struct{ *Server }

func (s plaintextLog) StreamAccessLogs(stream alsv3.AccessLogService_StreamAccessLogsServer) error {
	id, _ := connOf(stream.Context()).Peer()
	c := &client{server: s.Server, Client: translate.Client{Identity: id.String()}}
	if err := c.charge(0); err != nil {
		return err
	}
	defer c.close()
	return s.Plaintext.Serve(stream, id)
}
