package resolver

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/miekg/dns"

	"github.com/federator/federator/internal/wait"
)

const (
	// maxPending limits the UDP queries in progress, and also the TCP connections.
	maxPending = 1024
	// idleTimeout closes a TCP connection without queries.
	idleTimeout = 30 * time.Second
	headerBytes = 12
)

// Server has the sockets of one address.
type Server struct {
	udp *net.UDPConn
	tcp net.Listener
}

// Listen opens a UDP and a TCP port.
func Listen(at netip.AddrPort) (*Server, error) {
	tcp, err := net.Listen("tcp", at.String())
	if err != nil {
		return nil, err
	}
	udp, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(at))
	if err != nil {
		_ = tcp.Close()
		return nil, err
	}
	return &Server{udp: udp, tcp: tcp}, nil
}

// Serve answers queries until ctx ends, and closes the sockets.
func (s *Server) Serve(ctx context.Context, r *Resolver) {
	var work sync.WaitGroup
	defer work.Wait()
	context.AfterFunc(ctx, func() { _, _ = s.udp.Close(), s.tcp.Close() })
	work.Go(func() { s.serveTCP(ctx, r, &work) })
	pending := make(chan struct{}, maxPending)
	for buffer := make([]byte, dns.MaxMsgSize); ctx.Err() == nil; {
		n, from, err := s.udp.ReadFromUDPAddrPort(buffer)
		if err != nil || n < headerBytes {
			continue
		}
		query := bytes.Clone(buffer[:n])
		pending <- struct{}{}
		work.Go(func() {
			defer func() { <-pending }()
			if response := r.answer(ctx, "udp", query, work.Go); response != nil {
				_, _ = s.udp.WriteToUDPAddrPort(response, from) // the program may have given up
			}
		})
	}
}

func (s *Server) serveTCP(ctx context.Context, r *Resolver, work *sync.WaitGroup) {
	open := make(chan struct{}, maxPending)
	for {
		conn, err := s.tcp.Accept()
		if err != nil {
			if !wait.For(ctx, 100*time.Millisecond) { // out of descriptors, or ended
				return
			}
			continue
		}
		open <- struct{}{}
		work.Go(func() {
			defer func() { <-open }()
			defer conn.Close()
			defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
			for conn.SetDeadline(time.Now().Add(idleTimeout)) == nil {
				query, err := readFramed(conn)
				if err != nil {
					return
				}
				response := r.answer(ctx, "tcp", query, work.Go)
				if response == nil || writeFramed(conn, response) != nil {
					return
				}
			}
		})
	}
}

// exchange passes a query to a server, and returns its response unchanged.
func exchange(ctx context.Context, network, server string, query []byte, timeout time.Duration) (response []byte, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	conn, err := new(net.Dialer).DialContext(ctx, network, server)
	if err != nil {
		return nil, errors.Join(err, ctx.Err())
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	if network == "udp" {
		response, err = exchangeDatagrams(conn, query)
	} else if err = writeFramed(conn, query); err == nil {
		response, err = readFramed(conn)
	}
	if err != nil {
		return nil, errors.Join(err, ctx.Err())
	}
	return response, nil
}

func exchangeDatagrams(conn net.Conn, query []byte) ([]byte, error) {
	if _, err := conn.Write(query); err != nil {
		return nil, err
	}
	for buffer := make([]byte, dns.MaxMsgSize); ; {
		n, err := conn.Read(buffer)
		if err != nil {
			return nil, err
		}
		if n >= headerBytes && bytes.Equal(buffer[:2], query[:2]) { // it has the ID of the query
			return buffer[:n], nil
		}
	}
}

func writeFramed(w io.Writer, message []byte) error {
	_, err := w.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(message))), message...))
	return err
}

func readFramed(r io.Reader) ([]byte, error) {
	var length uint16
	if err := binary.Read(r, binary.BigEndian, &length); err != nil {
		return nil, err
	}
	if length < headerBytes {
		return nil, io.ErrUnexpectedEOF
	}
	message := make([]byte, length)
	_, err := io.ReadFull(r, message)
	return message, err
}
