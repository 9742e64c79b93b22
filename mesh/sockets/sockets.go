// Package sockets reads the state of the TCP connections in a network namespace, as ss(8) does, and
// uses it to wait until a [Sidecar] has delivered what its program sent before it exited.
//
// Machines and the daemons of nodes also use it to see and to close the connections of their servers.
//
// Without a sidecar, the kernel delivers the data of a closed socket. With one, megabytes can still be in front of Envoy
// or inside it, and would end with Envoy. Envoy does not report that amount, but its sockets show it: Envoy keeps data only
// while a send queue is full, while an HTTP/2 window is exhausted, or while it is still connecting.
package sockets

import (
	"encoding/binary"
	"net/netip"
	"os"
	"time"
)

var native = binary.NativeEndian

// Namespace is a network namespace. The zero value is that of this process.
type Namespace struct{ file *os.File }

// Close releases the namespace of another process.
func (n Namespace) Close() { _ = n.file.Close() } // closing no file only returns an error

// State is the kernel's number for a state of TCP.
type State uint8

// The states that a socket with a file or with data can have.
const (
	Established State = 1
	SynSent     State = 2
	SynReceived State = 3
	FinWait1    State = 4
	FinWait2    State = 5
	CloseWait   State = 8
	LastAck     State = 9
	Listen      State = 10
	Closing     State = 11
)

// ID identifies a socket. It is the kernel's struct inet_diag_sockid, and its address family.
type ID struct {
	family uint8
	kernel [48]byte
}

// Cookie is unique among all sockets that the kernel has had since it started.
func (id ID) Cookie() uint64 {
	return uint64(native.Uint32(id.kernel[40:])) | uint64(native.Uint32(id.kernel[44:]))<<32
}

// File is a file descriptor of a process. The zero value is none.
type File struct{ process, number int }

// TCP is a TCP socket of any process.
type TCP struct {
	ID    ID
	State State
	// Open is false once its process has closed it, and before a process has accepted it.
	Open bool
	// User is valid only if it is Open.
	User uint32
	// Cgroup is the ID of the cgroup of version 2 in which it was created.
	Cgroup uint64
	// Unread is the bytes that its process has not read yet, and Unsent those that its peer has not acknowledged.
	Unread, Unsent uint64
	// Moved is the bytes that its process has read, and that its peer has acknowledged.
	Moved uint64
	// Retries is how many retransmissions or probes in a row its peer has not answered.
	Retries uint8

	Local, Remote netip.AddrPort
	Inode         uint32
	// Received is the bytes that its peer has sent. That includes a FIN, unlike SegmentsReceived, which counts only data.
	Received         uint64
	SegmentsReceived uint32
	// Acknowledged is the bytes that its peer has acknowledged.
	Acknowledged uint64
	// SegmentsSent counts those with data, and Retransmissions all that were sent again.
	SegmentsSent, Retransmissions uint32
	// SinceSent and SinceReceived are the times since the last data, or since the handshake.
	SinceSent, SinceReceived time.Duration
	// AcksSent counts the segments without data that it has sent, and AckDelay is how long it may hold one back.
	AcksSent uint32
	AckDelay time.Duration
	// SegmentSize is the most data that it sends in one segment.
	SegmentSize uint32
}

// Idle returns the time since data has last moved in either direction.
func (s *TCP) Idle() time.Duration { return min(s.SinceSent, s.SinceReceived) }
