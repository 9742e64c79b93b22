package publiczone

import (
	"slices"
	"strings"

	"github.com/federator/federator/internal/lists"
)

// The types of the records besides addresses.
const (
	TypeCNAME = 5
	TypeTXT   = 16
	TypeCAA   = 257
)

// Record is a record of the zone that is not an address. Data is in wire format.
type Record struct {
	Type uint16
	Data string
}

// TXT returns the record of a text, which is divided into strings of 255 bytes.
func TXT(text string) Record {
	data := []byte{}
	for part := range slices.Chunk([]byte(text), 255) {
		data = append(append(data, byte(len(part))), part...)
	}
	return Record{TypeTXT, string(data)}
}

// CAA returns a record of RFC 8659.
func CAA(flags uint8, tag, value string) Record {
	return Record{TypeCAA, string([]byte{flags, byte(len(tag))}) + tag + value}
}

// CNAME returns the record of an alias for a valid name without a final dot.
func CNAME(target string) Record { return Record{TypeCNAME, packed(target) + "\x00"} }

// packed returns the labels of a name in wire format, without the root.
func packed(name string) string {
	var wire []byte
	for label := range strings.FieldsFuncSeq(name, func(r rune) bool { return r == '.' }) {
		wire = append(append(wire, byte(len(label))), label...)
	}
	return string(wire)
}

// Records has the records of each name. A key is the labels before the zone in wire format. The names between those and
// the zone are there without records, because resolvers stop at a name that does not exist (RFC 8020).
type Records map[string][]Record

// Add adds a record to a result of [Relative], unless it is there.
func (all Records) Add(relative string, r Record) {
	key := packed(relative)
	all[key] = lists.AppendNew(all[key], r)
	for key != "" {
		key = key[1+int(key[0]):]
		if _, exists := all[key]; !exists {
			all[key] = nil
		}
	}
}

// At returns the records of a result of [Relative].
func (all Records) At(relative string) []Record { return all[packed(relative)] }

// IsAlias reports whether some records are those of an alias, which has no others.
func IsAlias(records []Record) bool { return len(records) > 0 && records[0].Type == TypeCNAME }
