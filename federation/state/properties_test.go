package state

import (
	"maps"
	"strings"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/raftprotocol"
)

func putWithProperties(p *catalog.Properties) *PutSets {
	cmd := putSet("west-1", "kube", "checkout", "e1")
	cmd.Upserts[0].Properties = p
	cmd.Upserts[0].AffinitySeconds = 60
	return cmd
}

// A command requires the newest protocol version that any of its fields needs. Properties need raftprotocol.Properties. putWithProperties
// also sets session affinity, so without properties the command still requires raftprotocol.Affinity, an earlier version.
func TestPropertiesRequireProtocol(t *testing.T) {
	for _, c := range []struct {
		properties *catalog.Properties
		want       int
	}{{nil, raftprotocol.Affinity}, {&catalog.Properties{NodeLocal: true}, raftprotocol.Properties}} {
		env, err := NewEnvelope(Meta{ID: "x", Time: testTime}, putWithProperties(c.properties))
		if err != nil || env.Version != c.want {
			t.Errorf("properties %v: expected protocol %d, found %d, %v", c.properties, c.want, env.Version, err)
		}
	}
}

// A set with properties is refused until the region's only replica is upgraded to raftprotocol.Properties. An oversized annotation
// and a malformed label are never valid.
func TestPropertiesAreRefusedWithOlderReplica(t *testing.T) {
	properties := &catalog.Properties{
		Labels:              map[string]string{"team": "checkout"},
		Annotations:         map[string]string{"a": "<b>"},
		TrafficDistribution: "PreferClose",
	}
	f := newProtocol1Fixture(t)
	onlyReplica := replica("a", "west-1")
	onlyReplica.MaxProtocol = raftprotocol.Affinity
	f.mustApply(&UpdateReplica{onlyReplica})
	f.mustRefuse(putWithProperties(properties), ErrProtocol)
	f.mustApply(putWithProperties(nil))
	onlyReplica.MaxProtocol = raftprotocol.Properties
	f.mustApply(&UpdateReplica{onlyReplica})
	f.mustApply(putWithProperties(properties))
	key := putWithProperties(nil).Upserts[0].SetKey
	if got := f.state.Set(key).Properties; !got.Equal(properties) || !maps.Equal(got.Labels, properties.Labels) {
		t.Fatalf("got the properties %+v, want %+v", got, properties)
	}
	if got := f.state.About().Protocol; got != raftprotocol.Properties {
		t.Fatalf("got protocol %d, want %d", got, raftprotocol.Properties)
	}
	f.mustRefuse(putWithProperties(&catalog.Properties{
		Annotations: map[string]string{"a": strings.Repeat("x", catalog.MaxAnnotationBytes+1)},
	}), ErrInvalid)
	f.mustRefuse(putWithProperties(&catalog.Properties{Labels: map[string]string{"no key": "x"}}), ErrInvalid)
}
