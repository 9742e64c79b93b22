package state

import (
	"bytes"
	"encoding/json"
	"net/netip"
	"reflect"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
)

// completeSet returns a set in which no field of the set or its endpoint is zero.
func completeSet(t testing.TB) catalog.EndpointSet {
	s := set("west-1", "kube", "checkout")
	s.Headless = true
	s.Unexported = true
	s.AffinitySeconds = 60
	s.Identities = []string{"shop/checkout"}
	s.CreatedAt = testTime.Add(time.Nanosecond)
	s.Check.Path = `/ready?a=<b>&c="]}`
	s.Properties = &catalog.Properties{Annotations: map[string]string{"team": "é"}}
	s.Endpoints = []catalog.Endpoint{{
		ID: "pod-1", Address: netip.MustParseAddr("2001:db8::1"), Zone: "a", Hostname: "pod-1",
		Weight: 65535, Ports: map[string]uint16{"http": 8080}, Health: catalog.Draining, Slot: catalog.MaxSlots, Sidecar: "checkout", Origin: "kube",
	}}
	s.Hosts = []catalog.Endpoint{{ID: "db.example", Address: netip.MustParseAddr("2001:db8::2"), Weight: 1}}
	for _, value := range []reflect.Value{reflect.ValueOf(s), reflect.ValueOf(s.Endpoints[0])} {
		for field, v := range value.Fields() {
			if v.IsZero() {
				t.Fatalf("field %s is new: set it here, and add it to decoder and to sameSet", field.Name)
			}
		}
	}
	return s
}

func frequentCommands(t testing.TB) []Command {
	version := catalog.HealthVersion{Epoch: 1, Term: 256, Seq: 1<<64 - 1}
	bare, empty := set("west-1", "kube", "bare"), set("west-1", "kube", "empty")
	bare.Ports, bare.Check = nil, nil
	empty.Ports, empty.Endpoints = []catalog.Port{}, []catalog.Endpoint{}
	return []Command{
		putSet("west-1", "file", "checkout", "e1", "127.10.0.2"),
		&PutSets{Cluster: "west-1", Source: "kube", Term: 256, Upserts: []catalog.EndpointSet{completeSet(t), bare, empty}},
		&PutSets{Cluster: "west-1", Source: "kube", Upserts: []catalog.EndpointSet{empty}, Replaces: true},
		&PutSets{Cluster: "west-1", Source: "api", Deletes: []catalog.ServiceName{service("a"), service("b")}},
		&FoldHealth{Cluster: "west-1", Owner: "a", UpTo: version},
		&FoldHealth{Cluster: "west-1", Owner: "a", UpTo: version, Changes: []catalog.HealthChange{
			{Service: service("a"), Endpoint: "e1", Health: catalog.Unhealthy, Version: version}, {Service: service("b"), Endpoint: "e2"},
		}},
	}
}

func encodeEnvelope(t testing.TB, meta Meta, cmd Command) []byte {
	env, err := NewEnvelope(meta, cmd)
	if err != nil {
		t.Fatal(err)
	}
	encoded, err := env.Encode()
	if err != nil {
		t.Fatal(err)
	}
	return encoded
}

// compareDecoders checks that whatever a fast path accepts, encoding/json decodes to the same
// value. It returns the number of fast paths that accepted the input.
func compareDecoders(t *testing.T, b []byte) (accepted int) {
	t.Helper()
	same := func(fast, plain any, err error) {
		t.Helper()
		accepted++
		if err != nil || !reflect.DeepEqual(fast, plain) {
			t.Fatalf("%s:\nthe fast path returns %+v\nencoding/json returns %+v, error %v", b, fast, plain, err)
		}
	}
	for _, kind := range []Type{TypePutSets, TypeFoldHealth} {
		if fast := decodeCommand(kind, b); fast != nil {
			plain := newCommand(kind)
			same(fast, plain, strictJSON(b, plain))
		}
	}
	if fast, ok := scanEnvelope(b); ok && json.Valid(fast.Body) {
		var plain Envelope
		same(&fast, &plain, strictJSON(b, &plain))
	}
	var plain frame
	switch fast, ok := new(decoder).frame(b); {
	case ok && fast.set != nil:
		var record catalog.Record
		if err := strictJSON(b, &plain); err != nil || plain.Kind != fast.Kind {
			t.Fatalf("%s: encoding/json returns the kind %q, error %v", b, plain.Kind, err)
		}
		same(&catalog.Record{Set: fast.set}, &record, strictJSON(plain.Value, &record))
	case ok && json.Valid(fast.Value):
		same(&fast, &plain, strictJSON(b, &plain))
	}
	return accepted
}

// writtenValues returns JSON of every kind that has a fast path, as it is written to disk.
func writtenValues(t testing.TB) (values [][]byte) {
	for _, cmd := range frequentCommands(t) {
		meta := Meta{ID: "x", Time: testTime, Actor: "spiffe://acme.example/a", From: "127.0.0.1:1"}
		values = append(values, encodeValue(cmd), encodeEnvelope(t, meta, cmd)[4:]) // without the 4-byte checksum
	}
	s := NewState()
	s.store(catalog.Record{Set: ptr(completeSet(t))})
	s.audit = []AuditEntry{{Detail: `"}\`}}
	frames := bytes.Split(unframed(snapshotOf(t, s), magicSnapshot), []byte("\n"))
	return append(values, frames[1:len(frames)-1]...) // the first and the last frame are numbers
}

// The hand-written decoders silently fall back to encoding/json. Exactly one of them must accept each value that we usually
// write.
func TestWrittenValuesTakeTheFastPath(t *testing.T) {
	for _, b := range writtenValues(t) {
		if acceptingDecoders := compareDecoders(t, b); acceptingDecoders != 1 {
			t.Errorf("no fast path accepts %s", b)
		}
	}
}

// Each valid value is cut off, loses a byte or has a byte replaced, at every position. A hand-written decoder may decline the
// result, but must never decode it differently from encoding/json.
func TestDecoderMatchesEncodingJSONAfterByteMutations(t *testing.T) {
	for _, good := range writtenValues(t) {
		for at := range good {
			compareDecoders(t, good[:at])
			compareDecoders(t, append(bytes.Clone(good[:at]), good[at+1:]...))
			for _, c := range []byte("09\"\\\xff") {
				changed := bytes.Clone(good)
				changed[at] = c
				compareDecoders(t, changed)
			}
		}
	}
}

func FuzzDecoder(f *testing.F) {
	for _, b := range writtenValues(f) {
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) { compareDecoders(t, b) })
}

// The fast decoder handles only ASCII without escapes. Any other endpoint ID must still survive the log and a snapshot.
func TestUnusualStringsAreDecodedByEncodingJSON(t *testing.T) {
	f := newProtocol1Fixture(t)
	f.mustApply(putSet("west-1", "file", "checkout", `<é>"`))
	restored, err := ReadSnapshot(bytes.NewReader(snapshotOf(t, f.state)))
	if err != nil {
		t.Fatal(err)
	}
	if id := restored.Sets()[0].Endpoints[0].ID; id != `<é>"` {
		t.Errorf("the endpoint has the ID %q", id)
	}
}

// Earlier releases encoded a snapshot's frame in two steps: the value, and then the frame around it. Encoding in one step must
// give the same bytes, even for raw JSON with spaces and with characters that get escaped.
func TestFramesHaveTheBytesOfEarlierReleases(t *testing.T) {
	s := fullState(t)
	s.store(catalog.Record{Object: &catalog.Object{ObjectKey: policy("spaced"), Spec: []byte("{ \"a\": \"<\u2028>\" }")}})
	for payload := range bytes.SplitSeq(unframed(snapshotOf(t, s), magicSnapshot), []byte("\n")) {
		var fr frame
		if err := strictJSON(payload, &fr); err != nil || !bytes.Equal(payload, encodeValue(fr)) {
			t.Errorf("frame %s: expected %s, error %v", payload, encodeValue(fr), err)
		}
	}
}
