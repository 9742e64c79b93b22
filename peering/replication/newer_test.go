package replication

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/federator/federator/internal/api/pb"
)

// unknownField is a field that this build does not know.
func unknownField() []byte {
	return protowire.AppendBytes(protowire.AppendTag(nil, 1000, protowire.BytesType), []byte("novelty"))
}

// Regions may run different releases. This release must accept objects of any kind, unknown fields and unknown stream events. It
// rejects an unknown kind of record and an unknown enum value, so a newer release may send those only to regions that support
// them.
func TestMessagesFromNewerRelease(t *testing.T) {
	object := func(kind string) *pb.Record {
		return &pb.Record{Fact: &pb.Record_Object{Object: &pb.Object{
			Kind: kind, Name: "x", Version: &pb.ObjectVersion{Generation: 1, Hlc: 1, Region: "north"}, Spec: []byte(`{"new":{"to":"us"}}`),
		}}}
	}
	withField := object("policy")
	withField.GetObject().ProtoReflect().SetUnknown(unknownField())
	newKind := &pb.Record{}
	newKind.ProtoReflect().SetUnknown(unknownField())
	newHealth := &pb.Record{Fact: &pb.Record_Health{Health: &pb.HealthTable{
		Cluster: "north-1", Service: &pb.ServiceName{Namespace: "shop", Name: "checkout"}, Health: map[string]pb.Health{"e": 99},
	}}}
	for name, c := range map[string]struct {
		record  *pb.Record
		wantErr string
	}{
		"a drill":                   {object("drill"), ""},
		"a ballot":                  {object("ballot"), ""},
		"a gate":                    {object("gate"), ""},
		"a schedule":                {object("schedule"), ""},
		"an unknown field":          {withField, ""},
		"an unknown kind of record": {newKind, "upgrade this replica"},
		"an unknown enum value":     {newHealth, "expected"},
	} {
		d, err := DeltaFromPB("north", &pb.Delta{Region: "north", Version: &pb.Version{Epoch: 1, Seq: 1}, Upserts: []*pb.Record{c.record}})
		switch {
		case c.wantErr == "" && err != nil:
			t.Errorf("%s: expected it to pass, found %v", name, err)
		case c.wantErr == "" && c.record.GetObject() != nil && string(d.Upserts[0].Object.Kind) != c.record.GetObject().GetKind():
			t.Errorf("%s: it arrived as %v", name, d.Upserts[0].Object)
		case c.wantErr != "" && (err == nil || !strings.Contains(err.Error(), c.wantErr)):
			t.Errorf("%s: expected it to be refused, found %v", name, err)
		}
	}
	recv := &receiver{region: "north", removed: func(uint64) bool { return false }, greeted: true}
	event := &pb.WatchEvent{}
	event.ProtoReflect().SetUnknown(unknownField())
	if e, err := recv.handle(event); err != nil || e != (effect{}) {
		t.Errorf("an unknown event: expected it to be ignored, found %v, %v", e, err)
	}
}
