package state

import (
	"bytes"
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
				t.Fatalf("field %s is new: set it here, and add it to sameSet", field.Name)
			}
		}
	}
	return s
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

// An endpoint ID with characters that JSON escapes must survive the log and a snapshot.
func TestSnapshotKeepsUnusualStrings(t *testing.T) {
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
