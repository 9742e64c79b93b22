package rawio

import (
	"errors"
	"net"
	"syscall"
	"testing"

	"golang.org/x/net/nettest"
)

func pair() (near, far net.Conn, err error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, nil, err
	}
	defer l.Close()
	if near, err = net.Dial("tcp", l.Addr().String()); err == nil {
		far, err = l.Accept()
	}
	return near, far, err
}

// The standard suite for connections covers large transfers, deadlines, and concurrent calls.
func TestConn(t *testing.T) {
	nettest.TestConn(t, func() (net.Conn, net.Conn, func(), error) {
		near, far, err := pair()
		return Conn(near), Conn(far), func() { _ = errors.Join(near.Close(), far.Close()) }, err
	})
}

func TestConnReportsAReset(t *testing.T) {
	near, far, err := pair()
	if err != nil {
		t.Fatal(err)
	}
	defer near.Close()
	if err := errors.Join(far.(*net.TCPConn).SetLinger(0), far.Close()); err != nil {
		t.Fatal(err)
	}
	if _, err := Conn(near).Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("Read returned %v, expected a reset", err)
	}
	if _, err := Conn(near).Write([]byte("late")); !errors.Is(err, syscall.EPIPE) {
		t.Errorf("Write returned %v, expected a broken pipe", err)
	}
}
