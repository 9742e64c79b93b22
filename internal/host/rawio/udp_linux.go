//go:build !race

package rawio

import (
	"encoding/binary"
	"net"
	"net/netip"
	"os"
	"strconv"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

type udpSocket struct {
	*net.UDPConn
	raw syscall.RawConn
	// is4 is false for an IPv6 socket, which takes IPv4 addresses in their mapped form.
	is4 bool
}

// PacketConn returns a socket that reads and writes with raw calls if conn is a real UDP socket, and otherwise conn.
func PacketConn(conn net.PacketConn) net.PacketConn {
	udp, ok := conn.(*net.UDPConn)
	if !ok {
		return conn
	}
	raw, err := udp.SyscallConn()
	if err != nil {
		return conn
	}
	local := udp.LocalAddr().(*net.UDPAddr)
	return &udpSocket{UDPConn: udp, raw: raw, is4: local.IP.To4() != nil}
}

// sockaddr holds the kernel's struct sockaddr_in or sockaddr_in6.
type sockaddr [unix.SizeofSockaddrInet6]byte

func (a *sockaddr) family() []byte { return a[0:2] }
func (a *sockaddr) port() []byte   { return a[2:4] }
func (a *sockaddr) ip4() []byte    { return a[4:8] }
func (a *sockaddr) ip6() []byte    { return a[8:24] }
func (a *sockaddr) scope() []byte  { return a[24:28] }

// ReadFrom implements net.PacketConn.
func (s *udpSocket) ReadFrom(b []byte) (int, net.Addr, error) {
	var from sockaddr
	var n uintptr
	var errno syscall.Errno
	err := s.raw.Read(func(fd uintptr) bool {
		size := uint32(len(from))
		n, _, errno = unix.RawSyscall6(unix.SYS_RECVFROM, fd, uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)), 0,
			uintptr(unsafe.Pointer(&from)), uintptr(unsafe.Pointer(&size)))
		return errno != unix.EAGAIN
	})
	if err != nil {
		return 0, nil, err
	}
	if errno != 0 {
		return 0, nil, os.NewSyscallError("recvfrom", errno)
	}
	sender := &net.UDPAddr{IP: from.ip6(), Port: int(binary.BigEndian.Uint16(from.port()))}
	if s.is4 {
		sender.IP = from.ip4()
	} else if index := binary.NativeEndian.Uint32(from.scope()); index != 0 {
		sender.Zone = strconv.Itoa(int(index))
	}
	return int(n), sender, nil
}

// WriteTo implements net.PacketConn. It leaves unusual addresses, a full buffer and errors to package net.
func (s *udpSocket) WriteTo(b []byte, to net.Addr) (int, error) {
	if udp, ok := to.(*net.UDPAddr); ok && s.trySend(b, udp.AddrPort()) {
		return len(b), nil
	}
	return s.UDPConn.WriteTo(b, to)
}

func (s *udpSocket) trySend(b []byte, to netip.AddrPort) (sent bool) {
	var address sockaddr
	binary.BigEndian.PutUint16(address.port(), to.Port())
	switch ip := to.Addr().Unmap(); {
	case s.is4 && ip.Is4():
		binary.NativeEndian.PutUint16(address.family(), unix.AF_INET)
		copy(address.ip4(), ip.AsSlice())
	case !s.is4 && ip.IsValid() && ip.Zone() == "":
		binary.NativeEndian.PutUint16(address.family(), unix.AF_INET6)
		mapped := ip.As16()
		copy(address.ip6(), mapped[:])
	default:
		return false
	}
	err := s.raw.Control(func(fd uintptr) {
		_, _, errno := unix.RawSyscall6(unix.SYS_SENDTO, fd, uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)), 0,
			uintptr(unsafe.Pointer(&address)), uintptr(len(address)))
		sent = errno == 0
	})
	return err == nil && sent
}
