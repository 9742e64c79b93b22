package gossip

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"log"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"
)

// packed encodes alternating names and values as a MessagePack map.
func packed(pairs ...any) []byte {
	b := []byte{packFixMap | byte(len(pairs)/2)}
	for _, p := range pairs {
		b = appendPacked(b, p)
	}
	return b
}

func appendPacked(b []byte, v any) []byte {
	switch v := v.(type) {
	case string:
		return append(append(b, packText8, byte(len(v))), v...)
	case int:
		return binary.BigEndian.AppendUint64(append(b, packInt64), uint64(int64(v)))
	case bool:
		if v {
			return append(b, packTrue)
		}
		return append(b, packFalse)
	case []byte: // already encoded
		return append(b, v...)
	}
	return append(b, packNil)
}

func packedNode(versions string) []byte {
	return packed("Name", "eu/r9", "Addr", "\x7f\x00\x00\x01", "Port", 7946, "Meta", nil, "Incarnation", 1, "State", 0, "Vsn", versions)
}

const goodVersions = "\x01\x05\x02\x01\x01\x01"

// pushPull is a message as memberlist writes it.
func pushPull(user string, nodes ...[]byte) []byte {
	b := append([]byte{memberlistPushPull}, packed("Nodes", len(nodes), "UserStateLen", len(user), "Join", false)...)
	return append(append(b, bytes.Join(nodes, nil)...), user...)
}

// readMessage returns a valid memberlist message unchanged, and refuses a malformed or oversized one. The first byte of a
// message is its type, and the rest is MessagePack, in which 0x9N begins an array of N elements.
func TestReadMessageValidatesStream(t *testing.T) {
	header := func(pairs ...any) []byte { return append([]byte{memberlistPushPull}, packed(pairs...)...) }
	good := packedNode(goodVersions) // a node with the six protocol versions (Vsn) that memberlist expects
	tests := []struct {
		name    string
		message []byte
		wantErr string // a part of the error, or "" if the message is valid
	}{
		{"two nodes and a state", pushPull("state", good, good), ""},
		{"nothing", pushPull(""), ""},
		{"an error", append([]byte{memberlistError}, packed("Error", "no")...), ""},
		{"a field that is not known", pushPull("", packed("Vsn", goodVersions, "New", 1<<40)), ""},
		{"small numbers and short texts", pushPull("", []byte{
			packFixMap | 2,
			packFixText | 3, 'V', 's', 'n', packFixText | 6, 1, 5, 2, 1, 1, 1,
			packFixText | 4, 'P', 'o', 'r', 't', 7,
		}), ""},
		{"no versions", pushPull("", packedNode("")), "expected 6 versions, found 0"},
		{"one version", pushPull("", packedNode("\x01")), "expected 6 versions, found 1"},
		{"five versions", pushPull("", good, packedNode(goodVersions[:5])), "node 2 of 2"},
		{"seven versions", pushPull("", packedNode(goodVersions+"\x01")), "expected at most 6"},
		{"versions left out", pushPull("", packed("Name", "eu/r9")), "expected 6 versions"},
		{"versions twice", pushPull("", packed("Vsn", goodVersions, "Vsn", "\x01")), "twice"},
		{"versions as a list", pushPull("", packed("Vsn", []byte{0x91, 1})), "0x91"},
		{"lists in lists", pushPull("", packed("New", bytes.Repeat([]byte{0x91}, 1000))), "0x91"},
		{"a node as a list", pushPull("", []byte{0x97}), "expected a map"},
		{"a number as a text", pushPull("", packed("Port", "x")), "wrong kind"},
		{"an invalid port", pushPull("", packed("Port", 1<<16)), "expected at most 65535"},
		{"a long address", pushPull("", packed("Addr", strings.Repeat("x", 17))), "expected at most 16"},
		{"a name that is a number", pushPull("", packed(1, 1)), "the name of a field"},
		{"too many nodes", header("Nodes", maxNodes+1), "expected at most"},
		{"a negative node count", header("Nodes", -1), "below zero"},
		{"too much state", header("UserStateLen", maxStreamBytes+1), "expected at most"},
		{"a state that exceeds the limit together with the header", header("UserStateLen", maxStreamBytes), "more than"},
		{"many fields", []byte{memberlistPushPull, packMap32, 0xff, 0xff, 0xff, 0xff}, "fields"},
		{"fewer nodes than announced", header("Nodes", 2), "EOF"},
		{"less state than announced", header("UserStateLen", 5), "EOF"},
		// memberlist knows these types, but the guard refuses them on a stream.
		{"a ping", []byte{0, packFixMap}, "type 0"},
		{"a user message", []byte{8, packFixMap}, "type 8"},
		{"a compressed one", []byte{memberlistCompressed}, "type 9"},
		{"an encrypted one", []byte{10, 0, 0, 0, 1}, "type 10"},
		{"a label", []byte{244, 1, 'x'}, "type 244"},
		{"no byte", nil, "EOF"},
	}
	for _, tt := range tests {
		got, err := readMessage(bytes.NewReader(tt.message))
		switch {
		case tt.wantErr == "" && (err != nil || !bytes.Equal(got, tt.message)):
			t.Errorf("%s: expected it to pass unchanged, found %q, %v", tt.name, got, err)
		case tt.wantErr != "" && (err == nil || !strings.Contains(err.Error(), tt.wantErr) || got != nil):
			t.Errorf("%s: expected a refusal with %q, found %v", tt.name, tt.wantErr, err)
		}
	}
}

// The first byte of a packet, and of each part of a compound packet, is memberlist's message type. Type 9 is compressed data.
func TestCheckPacketRejectsCompressionAndNesting(t *testing.T) {
	compound := func(parts ...string) []byte {
		b := []byte{memberlistCompound, byte(len(parts))}
		for _, p := range parts {
			b = binary.BigEndian.AppendUint16(b, uint16(len(p)))
		}
		return append(b, strings.Join(parts, "")...)
	}
	withChecksum := func(b []byte) []byte { return append([]byte{memberlistChecksum, 0, 0, 0, 0}, b...) }
	tests := []struct {
		name   string
		packet []byte
		ok     bool
	}{
		{"a ping", []byte{0, 1}, true},
		{"with a checksum", withChecksum([]byte{0, 1}), true},
		{"with parts", compound("\x00a", "\x04b"), true},
		{"with parts and a checksum", withChecksum(compound("\x00a", "\x08\x09")), true}, // this 9 is content, not a type
		{"compressed", []byte{memberlistCompressed, 1}, false},
		{"compressed, with a checksum", withChecksum([]byte{memberlistCompressed, 1}), false},
		{"with a compressed part", compound("\x00a", "\x09b"), false},
		{"with nested compound messages", compound("\x00a", string(compound("\x00a"))), false},
		{"with an empty part", compound(""), false},
		{"with a part cut off", compound("\x00abc")[:6], false},           // 4 bytes of header, and 2 of the 4 announced
		{"with lengths cut off", []byte{memberlistCompound, 9, 0}, false}, // 9 parts need 18 bytes of lengths
		{"with a checksum of nothing", withChecksum(nil), false},
		{"empty", nil, false},
	}
	for _, tt := range tests {
		if err := checkPacket(tt.packet); (err == nil) != tt.ok || err != nil && !errors.Is(err, errUnsafeMessage) {
			t.Errorf("a packet %s: got error %v, want accepted = %t", tt.name, err, tt.ok)
		}
	}
}

// shortVersions is a message with a node whose list of protocol versions is too short.
func shortVersions() []byte { return pushPull("", packedNode("\x01")) }

// A replica must refuse malformed streams, and keep running.
func TestGuardRefusesMalformedStreams(t *testing.T) {
	w := newWorld(t, "us eu", replicasEach(1))
	w.until("two replicas to know each other", w.converged)
	attacked := w.get("us", 0)
	for _, message := range [][]byte{shortVersions(), {memberlistCompressed}, pushPull("", []byte{0x91})} {
		if answer, err := exchange(attacked, message); err == nil && len(answer) > 0 && answer[0] == memberlistPushPull {
			t.Errorf("%q was answered", message)
		}
	}
	// The replica is still running, and its response to a valid message passes the validation too.
	answer, err := exchange(attacked, pushPull(""))
	if err != nil {
		t.Fatal(err)
	}
	if got, err := readMessage(bytes.NewReader(answer)); err != nil || !bytes.Equal(got, answer) || answer[0] != memberlistPushPull {
		t.Errorf("what memberlist writes does not pass: %v, %q", err, answer)
	}
}

// exchange sends a message to a replica as a peer does, and returns the answer.
func exchange(n *node, message []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(n.world.t.Context(), 10*time.Second)
	defer cancel()
	conn, err := n.dial(ctx, n.record.PeerAddress)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	if _, err := conn.Write(append(n.transport.appendPreamble(nil, kindMemberlist), message...)); err != nil {
		return nil, err
	}
	if err := conn.SetReadDeadline(time.Now().Add(10 * time.Second)); err != nil {
		return nil, err
	}
	return io.ReadAll(conn)
}

// Streams that the replica dials are validated too. A fake peer responds with a malformed message, of which no byte may be
// readable.
func TestGuardValidatesResponses(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		_, _ = conn.Write(shortVersions())
		_, _ = io.Copy(io.Discard, conn)
	}()
	w := newWorld(t, "us", replicasEach(1))
	n := w.get("us", 0)
	w.until("memberlist to run", func() bool { return n.list.Load() != nil })
	n.directory.setMember(target{NodeName: NodeName{"eu", "evil"}, TCP: l.Addr().String()})
	conn, err := n.transport.DialAddressTimeout(memberlist.Address{Name: "eu/evil"}, 5*time.Second)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if b, err := io.ReadAll(conn); !errors.Is(err, errUnsafeMessage) || len(b) > 0 {
		t.Errorf("expected nothing to be read, found %q, %v", b, err)
	}
}

// streamOnlyTransport is a transport that only receives streams.
type streamOnlyTransport struct {
	streams chan net.Conn
	packets chan *memberlist.Packet
}

func (d *streamOnlyTransport) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return net.IPv4(127, 0, 0, 1), 7946, nil
}
func (d *streamOnlyTransport) WriteTo([]byte, string) (time.Time, error) { return time.Now(), nil }
func (d *streamOnlyTransport) PacketCh() <-chan *memberlist.Packet       { return d.packets }
func (d *streamOnlyTransport) StreamCh() <-chan net.Conn                 { return d.streams }
func (d *streamOnlyTransport) Shutdown() error                           { return nil }
func (d *streamOnlyTransport) DialTimeout(string, time.Duration) (net.Conn, error) {
	return nil, errShutdown
}

// A message that passes the validation must not crash a real memberlist.
func FuzzWhatPassesTheGuardDoesMemberlistNoHarm(f *testing.F) {
	tr := &streamOnlyTransport{streams: make(chan net.Conn), packets: make(chan *memberlist.Packet)}
	c := memberlist.DefaultWANConfig()
	c.Name, c.Transport, c.Logger = "us/r0", tr, log.New(io.Discard, "", 0)
	c.ProbeInterval, c.PushPullInterval, c.GossipInterval = 0, 0, 0
	c.Alive = delegate{&Gossip{cfg: Config{Allowed: func(string, string) error { return nil }}}}
	list, err := memberlist.Create(c)
	if err != nil {
		f.Fatal(err)
	}
	f.Cleanup(func() { _ = list.Shutdown() })
	good := packedNode(goodVersions)
	for _, seed := range [][]byte{pushPull("state", good), shortVersions(), pushPull("", packed("Vsn", nil)), {memberlistError, packFixMap}} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		message, err := readMessage(bytes.NewReader(b))
		if err != nil {
			return
		}
		if !bytes.HasPrefix(b, message) {
			t.Fatalf("%q became %q", b, message)
		}
		testEnd, memberlistEnd := net.Pipe()
		tr.streams <- &validatingConn{Conn: memberlistEnd, refused: func(err error) { t.Error(err) }}
		if _, err := testEnd.Write(message); err != nil {
			t.Fatal(err)
		}
		_ = testEnd.SetReadDeadline(time.Now().Add(5 * time.Second))
		if _, err := io.Copy(io.Discard, testEnd); err != nil {
			t.Fatal(err)
		}
	})
}
