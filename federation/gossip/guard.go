package gossip

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
)

// The types of memberlist messages that the validation distinguishes.
const (
	memberlistPushPull   = 6
	memberlistCompound   = 7
	memberlistCompressed = 9
	memberlistChecksum   = 12
	memberlistError      = 13
)

const (
	// maxStreamBytes bounds a message on a memberlist stream, and maxNodes the nodes
	// in it.
	maxStreamBytes = 8 << 20
	maxNodes       = 16 << 10
	// versionBytes is the number of protocol versions that memberlist writes per node. A
	// node with another number is malformed.
	versionBytes = 6
	// checksumBytes is the length of memberlist's checksum header: a type byte and a CRC-32.
	checksumBytes = 5
)

// errUnsafeMessage marks a message that would make memberlist panic or use excessive resources.
var errUnsafeMessage = errors.New("unsafe memberlist message")

func unsafeMessagef(format string, args ...any) error {
	return fmt.Errorf("%w: %s", errUnsafeMessage, fmt.Sprintf(format, args...))
}

// validatingConn wraps a stream that carries one message to memberlist, whose own limits are far
// above what a replica sends. A small header can make it allocate a large buffer, and a
// small compressed message can expand to a large one. The first Read therefore reads and validates
// the whole message before memberlist sees any of it.
type validatingConn struct {
	net.Conn
	refused func(error)
	message *bytes.Reader
	err     error
}

// Read implements net.Conn. It is used by one goroutine at a time.
func (g *validatingConn) Read(b []byte) (int, error) {
	if g.message == nil && g.err == nil {
		var message []byte
		if message, g.err = readMessage(g.Conn); g.err != nil {
			g.refused(g.err)
		}
		g.message = bytes.NewReader(message)
	}
	if g.err != nil {
		return 0, g.err
	}
	return g.message.Read(b)
}

// guard wraps a stream on which memberlist reads.
func (t *transport) guard(conn net.Conn) net.Conn {
	return &validatingConn{Conn: conn, refused: func(err error) {
		if errors.Is(err, errUnsafeMessage) {
			t.metrics.drop(dropUndecodable)
			t.log.Warn("gossip stream refused", "peer", conn.RemoteAddr().String(), "error", err)
		}
	}}
}

// readMessage reads and validates one message, which is either a push/pull with nodes and the delegate's state, or an error
// response. Replicas send no pings, user messages or compressed data on streams.
func readMessage(from io.Reader) ([]byte, error) {
	m := &messageReader{from: bufio.NewReader(from)}
	kind, err := m.byte()
	if err != nil {
		return nil, err
	}
	switch kind {
	case memberlistPushPull:
		err = m.pushPull()
	case memberlistError:
		_, err = m.record(map[string]field{"Error": {valueText, maxText}})
	default:
		err = unsafeMessagef("type %d", kind)
	}
	if err != nil {
		return nil, err
	}
	return m.read.Bytes(), nil
}

func (m *messageReader) pushPull() error {
	header, err := m.record(map[string]field{
		"Nodes": {valueNumber, maxNodes}, "UserStateLen": {valueNumber, maxStreamBytes}, "Join": {valueFlag, 1},
	})
	if err != nil {
		return fmt.Errorf("header: %w", err)
	}
	// Each field has its kind and its maximum value or length. Name is REGION/NAME, and memberlist numbers its states from 0 to 3.
	node := map[string]field{
		"Name": {valueText, 2*maxString + 1}, "Addr": {valueText, net.IPv6len}, "Port": {valueNumber, 1<<16 - 1}, "Meta": {valueText, maxText},
		"Incarnation": {valueNumber, 1<<32 - 1}, "State": {valueNumber, 3}, "Vsn": {valueText, versionBytes},
	}
	for i := range header["Nodes"] {
		found, err := m.record(node)
		if err == nil && found["Vsn"] != versionBytes {
			err = unsafeMessagef("expected %d versions, found %d", versionBytes, found["Vsn"])
		}
		if err != nil {
			return fmt.Errorf("node %d of %d: %w", i+1, header["Nodes"], err)
		}
	}
	_, err = m.take(header["UserStateLen"])
	return err
}

// checkPacket rejects compressed packets and nested compound messages, which our configuration of memberlist never sends. A
// compound message consists of its type, the number of parts, a 16-bit length for each part, and the parts.
func checkPacket(b []byte) error {
	if len(b) >= checksumBytes && b[0] == memberlistChecksum {
		b = b[checksumBytes:]
	}
	if len(b) < 2 || b[0] != memberlistCompound {
		return checkPart(b)
	}
	n, rest := int(b[1]), b[2:]
	if len(rest) < 2*n {
		return unsafeMessagef("compound message of %d parts lacks their lengths", n)
	}
	lengths, rest := rest[:2*n], rest[2*n:]
	for ; len(lengths) > 0; lengths = lengths[2:] {
		size := int(binary.BigEndian.Uint16(lengths))
		if len(rest) < size {
			return unsafeMessagef("message part of %d bytes is truncated to %d", size, len(rest))
		}
		if err := checkPart(rest[:size]); err != nil {
			return err
		}
		rest = rest[size:]
	}
	return nil
}

func checkPart(b []byte) error {
	if len(b) == 0 || b[0] == memberlistCompressed || b[0] == memberlistCompound {
		return unsafeMessagef("message part is empty, compressed or nested")
	}
	return nil
}
