package tunnel

import (
	"errors"
	"io"
	"net"
	"sync"
	"time"
)

// stream is an open CONNECT request as a [net.Conn]. Each direction has its own pipe, which
// provides the deadlines. With a shared pipe, the end of the request would discard unread data.
type stream struct {
	net.Conn // the download
	upload   net.Conn
	end      func()
}

// newStream takes the pipe to the request's body, and the response's body. end must make reads of the latter fail.
func newStream(upload net.Conn, response io.Reader, end func()) net.Conn {
	download, feed := net.Pipe()
	go func() {
		_, _ = io.Copy(feed, response) // the reader sees any failure as the end of the connection
		_ = feed.Close()
	}()
	return &stream{Conn: download, upload: upload, end: sync.OnceFunc(end)}
}

func (s *stream) Write(p []byte) (int, error) { return s.upload.Write(p) }

func (s *stream) SetWriteDeadline(t time.Time) error { return s.upload.SetWriteDeadline(t) }

func (s *stream) SetDeadline(t time.Time) error {
	return errors.Join(s.SetReadDeadline(t), s.SetWriteDeadline(t))
}

func (s *stream) Close() error {
	s.end()
	return errors.Join(s.Conn.Close(), s.upload.Close())
}
