//go:build e2e

package performance

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/test/support/must"
)

// BenchmarkRestore loses one of two regions with 40,000 objects, and restores it. It times everything from the start of
// "federator restore" until the region has merged the objects of the other. The baseline is a restart of the same replica.
//
//	go test -tags e2e -run '^$' -bench 'Restore$' -benchtime 1x -count 3 ./test/performance
func BenchmarkRestore(b *testing.B) {
	objects := 40_000
	if testing.Short() {
		objects = 100
	}
	f := NewFleet(b)
	f.Grow(1, region, "two")
	a, other := &Agent{Fleet: f, Replica: f.Replicas("two")[0]}, &Agent{Fleet: f, Replica: f.Replicas(region)[0]}
	empty, current := filepath.Join(f.Dir, "empty.fedback"), filepath.Join(f.Dir, "current.fedback")
	a.prepare(b, a.asking("backup "+empty))
	var documents []string
	var last string
	for i := range objects / 2 {
		last = fmt.Sprintf("team-%03d/app-%05d", i%100, i)
		documents = append(documents, routeOf(last), policyOf(last))
	}
	for part := range slices.Chunk(documents, 2000) {
		a.prepare(b, a.asking("apply -f "+f.Write("objects.yaml", strings.Join(part, ""))))
	}
	a.AwaitIdle(2 * time.Second)
	other.AwaitIdle(2 * time.Second)
	a.prepare(b, a.asking("backup "+current))

	for _, c := range []struct{ name, backup string }{{"restart", ""}, {"current backup", current}, {"backup without them", empty}} {
		b.Run(c.name, func(b *testing.B) {
			for b.Loop() {
				a.Kill()
				if c.backup != "" {
					must.OK(b, os.RemoveAll(a.Replica.Dir))
					a.prepare(b, append([]string{"restore", c.backup, "--key-file", filepath.Join(f.Dir, "recovery.key")}, a.Placing()...))
				}
				a.Replica.Start()
				Poll(b, "the objects to be merged", func() error { return a.hasMerged(last) })
				b.StopTimer()
				a.AwaitIdle(2 * time.Second)
				other.AwaitIdle(2 * time.Second)
				b.StartTimer()
			}
		})
	}
}

// hasMerged returns nil once the replica has a policy, and its region has heard from the other and publishes again.
func (a *Agent) hasMerged(policy string) error {
	if _, err := a.Policy(policy); err != nil {
		return err
	}
	if err := a.IsReady(); err != nil {
		return err
	}
	problems, err := a.Problems()
	if err == nil && (problems["objects-suspect"] != nil || problems["needs-epoch"] != nil) {
		err = errors.New("the restore has not ended")
	}
	return err
}
