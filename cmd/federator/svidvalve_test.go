package main

import (
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/federator/federator/internal/wait"
)

type valveState int32

const (
	valveOpen    valveState = iota
	valveMissing            // a Unix socket does not exist; TCP connections are closed at once
	valveSlow               // connections are forwarded after a delay
	valveBlocked            // connections are accepted and never answered
)

// valve is a proxy in front of a real server. The tests of the svid commands use it to make the server missing, slow or blocked.
type valve struct {
	address string
	state   atomic.Int32
	// forwarded counts the connections that reached the server.
	forwarded atomic.Int64
}

func newValve(t *testing.T, network, address, target string) *valve {
	l, err := net.Listen(network, address)
	if err != nil {
		t.Fatal(err)
	}
	v := &valve{address: l.Addr().String()}
	var running sync.WaitGroup
	t.Cleanup(func() {
		_ = l.Close()
		running.Wait()
	})
	running.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			running.Go(func() { v.serve(t, conn, network, target) })
		}
	})
	return v
}

func (v *valve) set(state valveState) {
	v.state.Store(int32(state))
	// A Unix socket is hidden by renaming it. For a TCP address, both renames fail harmlessly.
	if state == valveMissing {
		_ = os.Rename(v.address, v.address+".gone")
	} else {
		_ = os.Rename(v.address+".gone", v.address)
	}
}

func (v *valve) serve(t *testing.T, client net.Conn, network, target string) {
	defer client.Close()
	switch valveState(v.state.Load()) {
	case valveMissing:
		return
	case valveBlocked:
		<-t.Context().Done()
		return
	case valveSlow:
		wait.For(t.Context(), 500*time.Millisecond)
	}
	server, err := net.Dial(network, target)
	if err != nil {
		return
	}
	v.forwarded.Add(1)
	var toServer sync.WaitGroup
	toServer.Go(func() {
		_, _ = io.Copy(server, client)
		_ = server.Close()
	})
	_, _ = io.Copy(client, server)
	_ = client.Close()
	toServer.Wait()
}
