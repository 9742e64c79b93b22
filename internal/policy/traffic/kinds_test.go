package traffic

import (
	"strings"
	"testing"
)

func TestEveryDeclarationIsComplete(t *testing.T) {
	for _, d := range Kinds {
		if d.Category == 0 || d.Plural == "" || len(d.API.Versions) == 0 || d.Protocol < Protocol || d.Role != RoleOperator && d.Role != RoleAdmin {
			t.Errorf("%s lacks its category, plural, API, protocol or role: %+v", d.Kind, d.KindInfo)
		}
		if d.Kind.Declared() != d || strings.HasPrefix(d.Kind.StoredAs(), clusterPrefix) {
			t.Errorf("the stored name of %s is ambiguous", d.Kind)
		}
		if o := Decode(Stored{Kind: d.Kind.StoredAs(), Name: "shop/a", Spec: []byte("[]")}); o.Kind != d.Kind || o.Invalid == "" {
			t.Errorf("an unreadable %s is decoded as %+v", d.Kind, o)
		}
	}
}

// The Raft state machines of all releases must agree on these.
func TestReleasedKindsKeepTheirProtocol(t *testing.T) {
	for name := range strings.FieldsSeq("httproute grpcroute referencegrant trafficpolicy telemetrypolicy") {
		for storedAs, want := range map[string]int{name: 9, "cluster" + name: 9, strings.ToUpper(name): 0, "clustercluster" + name: 0} {
			if got := ProtocolOf(storedAs); got != want {
				t.Errorf("%s requires protocol %d, want %d", storedAs, got, want)
			}
		}
	}
}
