package gossip

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"io"
)

// messageReader parses the subset of MessagePack that memberlist writes: flat maps from names
// to numbers, strings and booleans. It retains the bytes that it has read.
type messageReader struct {
	from *bufio.Reader
	read bytes.Buffer
}

// kind is the type of a MessagePack value.
type kind byte

const (
	valueNumber kind = iota // a non-negative integer
	valueText               // a string or a byte array
	valueFlag
	valueNil
)

// field describes an expected value: its kind, and its maximum value or length.
type field struct {
	kind kind
	max  uint64
}

const (
	// maxText is the default limit for the length of a string. It equals memberlist's limit for a node's metadata.
	maxText   = 512
	maxFields = 32
	maxKey    = 64
)

// The format bytes, from the MessagePack specification. Each pair is the first and last of a range. In ranges such as packUint8 to
// packUint64, each format has twice as many bytes as the one before, so the size is computed by a shift.
const (
	packFixMap, packFixMapEnd   = 0x80, 0x8f
	packFixText, packFixTextEnd = 0xa0, 0xbf
	packNumberEnd               = 0x7f
	packNil                     = 0xc0
	packFalse, packTrue         = 0xc2, 0xc3
	packBytes8, packBytes32     = 0xc4, 0xc6
	packUint8, packUint64       = 0xcc, 0xcf
	packInt8, packInt64         = 0xd0, 0xd3
	packText8, packText32       = 0xd9, 0xdb
	packMap16, packMap32        = 0xde, 0xdf
)

// take reads n bytes. The caller must not retain them.
func (m *messageReader) take(n uint64) ([]byte, error) {
	if n > uint64(maxStreamBytes-m.read.Len()) {
		return nil, unsafeMessagef("more than %d bytes", maxStreamBytes)
	}
	before := m.read.Len()
	if _, err := io.CopyN(&m.read, m.from, int64(n)); err != nil {
		return nil, asUnexpectedEOF(err)
	}
	return m.read.Bytes()[before:], nil
}

func (m *messageReader) byte() (byte, error) {
	b, err := m.take(1)
	if err != nil {
		return 0, err
	}
	return b[0], nil
}

func asUnexpectedEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

// uint reads a number of 1, 2, 4 or 8 bytes.
func (m *messageReader) uint(size uint64) (uint64, error) {
	b, err := m.take(size)
	if err != nil {
		return 0, err
	}
	var wide [8]byte
	copy(wide[8-len(b):], b)
	return binary.BigEndian.Uint64(wide[:]), nil
}

// record reads a map and returns the expected fields: the value of each number and flag, and the length of each string. It skips
// other fields, because a newer memberlist may add some.
func (m *messageReader) record(expected map[string]field) (map[string]uint64, error) {
	n, err := m.mapLength()
	if err != nil {
		return nil, err
	}
	if n > maxFields {
		return nil, unsafeMessagef("%d fields", n)
	}
	found, seen := map[string]uint64{}, map[string]bool{}
	for range n {
		name, err := m.key()
		if err != nil {
			return nil, err
		}
		if seen[name] {
			return nil, unsafeMessagef("field %q twice", name)
		}
		seen[name] = true
		want, known := expected[name]
		if found[name], err = m.value(want, known); err != nil {
			return nil, err
		}
	}
	return found, nil
}

func (m *messageReader) mapLength() (uint64, error) {
	head, err := m.byte()
	switch {
	case err != nil:
		return 0, err
	case head >= packFixMap && head <= packFixMapEnd:
		return uint64(head - packFixMap), nil
	case head >= packMap16 && head <= packMap32:
		return m.uint(2 << (head - packMap16))
	}
	return 0, unsafeMessagef("expected a map, found 0x%02x", head)
}

func (m *messageReader) key() (string, error) {
	valueKind, n, err := m.head()
	if err != nil {
		return "", err
	}
	if valueKind != valueText || n > maxKey {
		return "", unsafeMessagef("expected the name of a field")
	}
	name, err := m.take(n)
	return string(name), err
}

// value reads a value, and checks it against the expected field if there is one. Nil stands
// for the zero value.
func (m *messageReader) value(want field, known bool) (uint64, error) {
	valueKind, n, err := m.head()
	if err != nil {
		return 0, err
	}
	limit := want.max
	if !known {
		limit = maxText
	}
	switch {
	case known && valueKind != valueNil && valueKind != want.kind:
		return 0, unsafeMessagef("a value of the wrong kind")
	case (known || valueKind == valueText) && n > limit: // a number in an unknown field may have any value
		return 0, unsafeMessagef("expected at most %d, found %d", limit, n)
	case valueKind == valueText:
		_, err = m.take(n)
	}
	return n, err
}

// head reads a number or a flag, or the length of a text.
func (m *messageReader) head() (kind, uint64, error) {
	head, err := m.byte()
	if err != nil {
		return 0, 0, err
	}
	var n uint64
	switch {
	case head <= packNumberEnd:
		return valueNumber, uint64(head), nil
	case head >= packFixText && head <= packFixTextEnd:
		return valueText, uint64(head - packFixText), nil
	case head == packNil:
		return valueNil, 0, nil
	case head == packFalse || head == packTrue:
		return valueFlag, uint64(head - packFalse), nil
	case head >= packUint8 && head <= packUint64:
		n, err = m.uint(1 << (head - packUint8))
		return valueNumber, n, err
	case head >= packInt8 && head <= packInt64:
		return m.signed(1 << (head - packInt8))
	case head >= packBytes8 && head <= packBytes32:
		n, err = m.uint(1 << (head - packBytes8))
		return valueText, n, err
	case head >= packText8 && head <= packText32:
		n, err = m.uint(1 << (head - packText8))
		return valueText, n, err
	}
	return 0, 0, unsafeMessagef("expected a number, a text or a flag, found 0x%02x", head)
}

// signed reads a signed integer, and rejects a negative one.
func (m *messageReader) signed(size uint64) (kind, uint64, error) {
	n, err := m.uint(size)
	if err == nil && n>>(8*size-1) != 0 {
		err = unsafeMessagef("a number below zero")
	}
	return valueNumber, n, err
}
