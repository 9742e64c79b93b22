package plaintext

import (
	"encoding/binary"
	"math"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

const marker = "abacab"

func ipv4(protocol byte, fragment uint16, payload []byte) []byte {
	return append([]byte{0x45, 0, 0, 0, 0, 7, byte(fragment >> 8), byte(fragment), 64, protocol, 0, 0, 10, 1, 0, 2, 10, 1, 0, 3}, payload...)
}

func ipv6(protocol byte, payload []byte) []byte {
	header := make([]byte, 40)
	header[0] = 0x60
	header[6] = protocol
	return append(header, payload...)
}

func segment(port byte, sequence uint32, text string) []byte {
	header := make([]byte, 20)
	header[1] = port
	header[3] = 80
	binary.BigEndian.PutUint32(header[4:], sequence)
	header[12] = 5 << 4
	return append(header, text...)
}

func scan(packets ...[]byte) []Flow {
	s := New(marker)
	for _, packet := range packets {
		s.Scan(packet)
	}
	return s.Found()
}

func TestTheScannerAgreesWithASearchOfTheWholeStream(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		words := rapid.SliceOfN(rapid.SampledFrom([]string{"a", "ab", "aba", "cab", "c", "x", "abaca"}), 1, 12).Draw(t, "words")
		stream := strings.Join(words, "")
		first := rapid.SampledFrom([]uint32{1000, math.MaxUint32 - 5}).Draw(t, "first sequence number")
		var packets [][]byte
		for at := 0; at < len(stream); {
			end := min(len(stream), at+rapid.IntRange(1, 8).Draw(t, "size"))
			from := max(0, at-rapid.IntRange(0, 2).Draw(t, "retransmitted"))
			packets = append(packets, ipv4(protocolTCP, 0, segment(1, first+uint32(from), stream[from:end])))
			at = end
		}
		found := scan(rapid.Permutation(packets).Draw(t, "order")...)
		if want := strings.Contains(stream, marker); (len(found) > 0) != want {
			t.Fatalf("%q contains the marker: %v, but found %v", stream, want, found)
		}
	})
}

func TestPiecesCountOnlyIfTheyAdjoin(t *testing.T) {
	tcp := func(port byte, sequence uint32, text string) []byte {
		return ipv4(protocolTCP, 0, segment(port, sequence, text))
	}
	fragment6 := func(offset byte, text string) []byte {
		return ipv6(protocolFragment, append([]byte{protocolUDP, 0, 0, offset, 0, 0, 0, 7}, text...))
	}
	for name, test := range map[string]struct {
		packets [][]byte
		want    int
	}{
		"TCP":             {[][]byte{tcp(1, 0, "aba"), tcp(1, 3, "cab")}, 1},
		"TCP with a gap":  {[][]byte{tcp(1, 0, "aba"), tcp(1, 4, "cab")}, 0},
		"two connections": {[][]byte{tcp(1, 0, "aba"), tcp(2, 3, "cab")}, 0},
		"TCP over IPv6":   {[][]byte{ipv6(protocolTCP, segment(1, 0, "aba")), ipv6(protocolTCP, segment(1, 3, "cab"))}, 1},
		"UDP":             {[][]byte{ipv4(protocolUDP, 0, []byte("12345678"+marker))}, 1},
		"IPv4 fragments":  {[][]byte{ipv4(protocolUDP, 1, []byte("cab")), ipv4(protocolUDP, 0x2000, []byte("12345aba"))}, 1},
		"IPv6 fragments":  {[][]byte{fragment6(8, "cab"), fragment6(1, "12345aba")}, 1},
		"not IP":          {[][]byte{[]byte("\x00" + marker)}, 1},
	} {
		if found := scan(test.packets...); len(found) != test.want {
			t.Errorf("%s: expected %d flows, found %v", name, test.want, found)
		}
	}
}

func TestAShortPacketIsNoFault(t *testing.T) {
	for _, whole := range [][]byte{ipv4(protocolTCP, 0, segment(1, 0, "x")), ipv6(protocolFragment, make([]byte, 9))} {
		for size := range whole {
			if found := scan(slices.Clip(whole[:size])); len(found) > 0 {
				t.Errorf("found %v in %d bytes", found, size)
			}
		}
	}
}
