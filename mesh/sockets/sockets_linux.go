package sockets

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// These are from sock_diag(7) and linux/inet_diag.h.
const (
	infoAttribute, cgroupAttribute = 2, 21
	// messageSize is that of struct inet_diag_msg.
	messageSize = 72
	// These are offsets in struct tcp_info.
	bytesAcked, bytesReceived = 120, 128

	listedStates = 1<<Established | 1<<SynSent | 1<<FinWait1 | 1<<FinWait2 | 1<<CloseWait | 1<<LastAck | 1<<Listen | 1<<Closing
)

// List returns the TCP sockets of IPv4 and IPv6. It needs no privileges.
func List() ([]TCP, error) {
	var all []TCP
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
		messages, err := request(unix.SOCK_DIAG_BY_FAMILY, netlink.Dump, ID{family: family})
		if err != nil {
			return nil, fmt.Errorf("list TCP sockets: %w; this needs the kernel module tcp_diag", err)
		}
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
func Reset(id ID) error {
	_, err := request(unix.SOCK_DESTROY, netlink.Acknowledge, id)
	if err == nil || errors.Is(err, unix.ENOENT) || errors.Is(err, unix.ESTALE) { // it has ended
		return nil
	}
	return fmt.Errorf("reset a connection: %w; this needs a kernel with CONFIG_INET_DIAG_DESTROY", err)
}

// request sends a struct inet_diag_req_v2.
func request(kind netlink.HeaderType, flags netlink.HeaderFlags, id ID) ([]netlink.Message, error) {
	conn, err := netlink.Dial(unix.NETLINK_SOCK_DIAG, nil)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	data := []byte{id.family, unix.IPPROTO_TCP, 1 << (infoAttribute - 1), 0}
	data = binary.NativeEndian.AppendUint32(data, listedStates)
	data = append(data, id.kernel[:]...)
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
		User:    binary.NativeEndian.Uint32(message[64:]),
		Open:    binary.NativeEndian.Uint32(message[68:]) != 0, // the inode
	}
	if s.State != Listen && s.State != SynSent { // the fields count connections, or the SYN
		s.Unread = uint64(binary.NativeEndian.Uint32(message[56:]))
		s.Unsent = uint64(binary.NativeEndian.Uint32(message[60:]))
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
			if info := attributes.Bytes(); len(info) >= bytesReceived+8 {
				s.Moved = binary.NativeEndian.Uint64(info[bytesAcked:]) + binary.NativeEndian.Uint64(info[bytesReceived:])
				s.Moved -= min(s.Unread, s.Moved)
			}
		}
	}
	return s, attributes.Err()
}
