package replication

import (
	"crypto/sha256"
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/test/support/must"
)

func hashOf(r catalog.Record) uint64 { return (&recordHasher{region: "eu"}).hash(&r) }

// Releases with the same digestFormat must agree, also after an update of the protobuf library.
func TestRecordHashIsStable(t *testing.T) {
	record := endpointSet("web", 1)
	record.Set.Endpoints[0].Ports = map[string]uint16{"http": 8080, "admin": 9090, "metrics": 9100}
	if got, want := hashOf(record), uint64(0x806830cdcb842ee0); got != want {
		t.Errorf("hash %#x, want %#x; if the encoding has changed, raise hashEncoding", got, want)
	}
}

// The fields are found by reflection, so that a new one cannot be left out of appendEndpoint.
func TestRecordHashCoversEveryFieldOfAnEndpoint(t *testing.T) {
	values := []any{
		"x", "y", uint8(2), uint32(2), catalog.Unhealthy, netip.MustParseAddr("10.9.9.9"), netip.MustParseAddr("fd00::1"),
		map[string]uint16{"http": 1}, map[string]uint16{"http": 2}, map[string]uint16{"admin": 1},
	}
	seen := map[uint64]string{hashOf(endpointSet("web", 1)): "no change"}
	for field := range reflect.TypeFor[catalog.Endpoint]().Fields() {
		fitting := slices.DeleteFunc(slices.Clone(values), func(v any) bool { return reflect.TypeOf(v) != field.Type })
		if len(fitting) == 0 {
			t.Errorf("add a value of type %s for the field %s", field.Type, field.Name)
		}
		for _, value := range fitting {
			record := endpointSet("web", 1)
			reflect.ValueOf(&record.Set.Endpoints[0]).Elem().FieldByIndex(field.Index).Set(reflect.ValueOf(value))
			hash, change := hashOf(record), fmt.Sprintf("%s = %v", field.Name, value)
			if other, ok := seen[hash]; ok {
				t.Errorf("%s has the same hash as %s", change, other)
			}
			seen[hash] = change
		}
	}
}

// Replicas hash the same records in different orders, so what a hasher keeps between records must not affect the result.
func TestRecordHashDoesNotDependOnEarlierRecords(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		used := recordHasher{region: "eu"}
		for _, r := range rapid.SliceOfN(genRecord(), 2, 12).Draw(t, "records") {
			if got, want := used.hash(&r), hashOf(r); got != want {
				t.Fatalf("%s has the hash %#x after other records, and %#x alone", r.Key(), got, want)
			}
		}
	})
}

func BenchmarkRecordHashOfTenEndpoints(b *testing.B) {
	record := endpointSet("web", 1)
	record.Set.Endpoints[0].Ports = map[string]uint16{"http": 8080}
	record.Set.Endpoints = slices.Repeat(record.Set.Endpoints, 10)
	b.Run("hasher", func(b *testing.B) {
		h := recordHasher{region: "eu"}
		for b.Loop() {
			h.hash(&record)
		}
	})
	b.Run("baseline of protobuf alone", func(b *testing.B) {
		for b.Loop() {
			wire, err := proto.MarshalOptions{Deterministic: true}.Marshal(RecordToPB(&record))
			must.OK(b, err)
			sha256.Sum256(wire)
		}
	})
}
