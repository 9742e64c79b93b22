package sockets

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// These are from sock_diag(7) and linux/inet_diag.h.
const (
	filterAttribute, infoAttribute, cgroupAttribute = 1, 2, 21
	// messageSize is that of struct inet_diag_msg.
	messageSize = 72
	// These are offsets in struct tcp_info.
	ackTimeout, sendMSS                          = 12, 16
	lastDataSent, lastDataReceived               = 44, 52
	totalRetransmissions                         = 100
	bytesAcked, bytesReceived                    = 120, 128
	segmentsOut, dataSegmentsIn, dataSegmentsOut = 136, 152, 156

	listedStates = 1<<Established | 1<<SynSent | 1<<FinWait1 | 1<<FinWait2 | 1<<CloseWait | 1<<LastAck | 1<<Listen | 1<<Closing
)

// List returns the TCP sockets of IPv4 and IPv6. It needs no privileges.
func (n Namespace) List() ([]TCP, error) { return n.list(listedStates, nil) }

func (n Namespace) list(states uint32, attributes []byte) ([]TCP, error) {
	var all []TCP
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
		messages, err := n.request(unix.SOCK_DIAG_BY_FAMILY, netlink.Dump, ID{family: family}, states, attributes)
		if err != nil {
			return nil, fmt.Errorf("list TCP sockets: %w; this needs the kernel module tcp_diag", err)
		}
		all = slices.Grow(all, len(messages))
		for _, m := range messages {
			s, err := parse(m.Data)
			if err != nil {
				return nil, fmt.Errorf("list TCP sockets: %w", err)
			}
			all = append(all, s)
		}
	}
	return all, nil
}

// Reset aborts a connection, so that its peer gets an error instead of an end of file. It needs CAP_NET_ADMIN.
func (n Namespace) Reset(id ID) error {
	_, err := n.request(unix.SOCK_DESTROY, netlink.Acknowledge, id, listedStates, nil)
	if err == nil || errors.Is(err, unix.ENOENT) || errors.Is(err, unix.ESTALE) { // it has ended
		return nil
	}
	return fmt.Errorf("reset a connection: %w; this needs a kernel with CONFIG_INET_DIAG_DESTROY", err)
}

// request sends a struct inet_diag_req_v2.
func (n Namespace) request(kind netlink.HeaderType, flags netlink.HeaderFlags, id ID, states uint32, attributes []byte) ([]netlink.Message, error) {
	conn, err := n.dialDiag()
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	data := []byte{id.family, unix.IPPROTO_TCP, 1 << (infoAttribute - 1), 0}
	data = native.AppendUint32(data, states)
	data = slices.Concat(data, id.kernel[:], attributes)
	return conn.Execute(netlink.Message{Header: netlink.Header{Type: kind, Flags: netlink.Request | flags}, Data: data})
}

func parse(message []byte) (TCP, error) {
	if len(message) < messageSize {
		return TCP{}, fmt.Errorf("expected at least %d bytes from the kernel, found %d", messageSize, len(message))
	}
	s := TCP{
		ID:      ID{family: message[0], kernel: [48]byte(message[4:52])},
		State:   State(message[1]),
		Retries: message[3],
		User:    native.Uint32(message[64:]),
		Inode:   native.Uint32(message[68:]),
		Local:   addressOf(message[0], message[8:24], message[4:6]),
		Remote:  addressOf(message[0], message[24:40], message[6:8]),
	}
	s.Open = s.Inode != 0
	if s.State != Listen && s.State != SynSent { // the fields count connections, or the SYN
		s.Unread = uint64(native.Uint32(message[56:]))
		s.Unsent = uint64(native.Uint32(message[60:]))
	}
	// A FIN counts as one byte.
	if s.Unread > 0 && slices.Contains([]State{CloseWait, LastAck, Closing}, s.State) {
		s.Unread--
	}
	if s.Unsent > 0 && slices.Contains([]State{FinWait1, LastAck, Closing}, s.State) {
		s.Unsent--
	}
	attributes, err := netlink.NewAttributeDecoder(message[messageSize:])
	if err != nil {
		return s, err
	}
	for attributes.Next() {
		switch attributes.Type() {
		case cgroupAttribute:
			s.Cgroup = attributes.Uint64()
		case infoAttribute:
			attributes.Do(s.parseInfo)
		}
	}
	return s, attributes.Err()
}

func addressOf(family uint8, address, port []byte) netip.AddrPort {
	if family == unix.AF_INET {
		address = address[:4]
	}
	ip, _ := netip.AddrFromSlice(address) // the length is right
	return netip.AddrPortFrom(ip.Unmap(), binary.BigEndian.Uint16(port))
}

// parseInfo reads a struct tcp_info.
func (s *TCP) parseInfo(info []byte) error {
	if len(info) < dataSegmentsOut+4 {
		return nil
	}
	s.Received = native.Uint64(info[bytesReceived:])
	s.Acknowledged = native.Uint64(info[bytesAcked:])
	s.Moved = s.Acknowledged + s.Received
	s.Moved -= min(s.Unread, s.Moved)
	s.SegmentsReceived = native.Uint32(info[dataSegmentsIn:])
	s.SinceSent = time.Duration(native.Uint32(info[lastDataSent:])) * time.Millisecond
	s.SinceReceived = time.Duration(native.Uint32(info[lastDataReceived:])) * time.Millisecond
	s.SegmentsSent = native.Uint32(info[dataSegmentsOut:])
	s.Retransmissions = native.Uint32(info[totalRetransmissions:])
	s.AcksSent = native.Uint32(info[segmentsOut:]) - s.SegmentsSent
	s.AckDelay = time.Duration(native.Uint32(info[ackTimeout:])) * time.Microsecond
	s.SegmentSize = native.Uint32(info[sendMSS:])
	return nil
}
