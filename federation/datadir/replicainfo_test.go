package datadir

import (
	"os"
	"strings"
	"testing"
)

const validReplicaFile = `{
  "format": 1,
  "replica": {
    "name": "a",
    "peerAddress": "10.0.0.1:7443",
    "gossipAddress": "[::1]:7946",
    "fieldOfANewerBuild": true
  }
}
`

// Each case edits a valid replica.json. want is a part of the error, or "" if the file is still valid.
func TestReplicaInfoExplainsEditingErrors(t *testing.T) {
	for _, tt := range []struct{ old, edited, want string }{
		// Line 5 is `"peerAddress": "10.0.0.1:7443",` and line 6 has gossipAddress.
		{`7443",`, `7443"`, "comma is probably missing on line 5"},
		{`10.0.0.1:7443`, `10.0.0.2`, `line 5: peerAddress: expected HOST:PORT, found "10.0.0.2"`},
		{`gossipAddress`, `gossipAdress`, `line 6: unknown field "gossipAdress"`},
		{`"10.0.0.1:7443"`, `7443`, "line 5: field replica.peerAddress"},
		{`10.0.0.1:7443`, `host.example:https`, ""}, // a port may be a name
	} {
		d := Dir(t.TempDir())
		if err := os.WriteFile(d.ReplicaFile(), []byte(strings.Replace(validReplicaFile, tt.old, tt.edited, 1)), 0o600); err != nil {
			t.Fatal(err)
		}
		_, err := d.ReplicaInfo()
		if wantErr := tt.want != ""; (err != nil) != wantErr {
			t.Errorf("%s: expected %q, found %v", tt.edited, tt.want, err)
			continue
		}
		if err == nil {
			continue
		}
		// The advice to join again loses data, so it may appear only after "only if".
		harmless, _, _ := strings.Cut(err.Error(), "only if")
		if !strings.Contains(harmless, tt.want) || !strings.Contains(harmless, "edited by hand") || strings.Contains(harmless, "join again") {
			t.Errorf("%s: expected %q and the harmless remedy first, found %v", tt.edited, tt.want, err)
		}
	}
}

func TestDiskIDIgnoresTrailingNewline(t *testing.T) {
	d := Dir(t.TempDir())
	if err := os.WriteFile(d.DiskIDFile(), []byte("0123abcd\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if id, err := d.DiskID(); id != "0123abcd" || err != nil {
		t.Errorf("found %q, %v", id, err)
	}
}
