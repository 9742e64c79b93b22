//go:build e2e

package e2e

import (
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// After the backup, one machine stops, and two start with a new token. The region is then restored at an address that no machine
// knows. The other region must answer with exactly the running machines all the time.
func TestARestoredRegionKeepsItsMachines(t *testing.T) {
	w := newSite(t, 1, nil)
	lost := w.west[0]
	early := w.servers(2)
	backup := filepath.Join(w.Dir, "backup")
	lost.CLI("backup", backup).OK(t)
	fetch := []string{"svid", "fetch", "--state", filepath.Join(w.Dir, "state"), "--out", filepath.Join(w.Dir, "svid")}
	w.Run(append(fetch, "--join", w.Write("token", lost.CLI("svid", "token", "create", "shop/db").OK(t).Out))...).OK(t)
	w.token = w.newToken()
	running := append(w.servers(2), early[1])
	early[0].client.Kill()
	early[0].program.Kill()
	w.lists(3)
	want := addresses(running...)
	w.answers(want...)
	before, err := w.east.RegionStatus("west")
	if err != nil {
		t.Fatal(err)
	}
	stop := w.steady(want...)
	lost.Kill()

	restored := w.Place("west", "west-new")
	args := slices.Concat([]string{"restore", backup, "--key-file", filepath.Join(w.Dir, "recovery.key")}, restored.Placing())
	if out := w.Run(args...).OK(t).Out; !strings.Contains(out, "--agent "+restored.Peer) {
		t.Errorf("restore does not say what the machines need:\n%s", out)
	}
	restored.Start()
	w.Await("east to follow the new epoch", func() error {
		if now, err := w.east.RegionStatus("west"); err != nil || now.GetEpoch() == before.GetEpoch() {
			return errors.Join(err, errors.New("it has the old one"))
		}
		return nil
	})
	w.keeper(w.Replicas("west")[1:], "held", 3)

	t.Log("a machine with the newer token gets the new address")
	running[0].client.Kill()
	running[0].Redirect(restored.Peer)
	running[0].Register(w.Fleet, running[0].Registration(checkout))
	w.keeper(w.Replicas("west")[1:], "held", 2)
	stop()
	w.Run(append(fetch, "--agent", restored.Peer)...).OK(t)

	t.Log("a held endpoint is still probed")
	running[1].program.Kill()
	w.answers(addresses(running[0], running[2])...)
}
