package state

import (
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/raftprotocol"
)

// A command with a field for self-registering machines must require the protocol version that introduced the field, so that it
// never reaches an older replica.
func TestMachineFieldsRequireProtocol(t *testing.T) {
	registered := putSet("west-1", "machine", "checkout", "e1", "127.10.0.2")
	registered.Upserts[0].Endpoints[0].Origin = "machine/token/key"
	replacing := putSet("west-1", "file", "checkout")
	replacing.Replaces = true
	token := func(spec string) *PutObject {
		return &PutObject{ObjectKey: catalog.ObjectKey{Kind: "machine", Name: "id"}, Spec: []byte(spec)}
	}
	for name, c := range map[string]struct {
		cmd  Command
		want int
	}{
		"a registered endpoint":  {registered, raftprotocol.Machines},
		"a change of the source": {replacing, raftprotocol.Machines},
		"a token with a scope":   {token(`{"workload":"a/b","scope":{"cluster":"c"}}`), raftprotocol.Machines},
		"a group":                {token(`{"workload":"a/b","group":{"machines":2}}`), raftprotocol.Machines},
		"a revoked machine":      {token(`{"workload":"a/b","group":{"revoked":["00"]}}`), raftprotocol.MachineRevocation},
		"a token with the word scope only in its description": {token(`{"workload":"a/b","description":"scope"}`), MinProtocol},
	} {
		if got := versionOf(c.cmd); got != c.want {
			t.Errorf("%s requires protocol %d; want %d", name, got, c.want)
		}
	}
}
