//go:build e2e && linux

package clusters

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/test/controlplane"
	"github.com/federator/federator/test/support/must"
)

// With two regions, the survivor cannot tell the loss of the other from its own isolation. The commands that the refusals name must
// still lead to a new cluster under the old names, for an ordinary region and for the authority region.
func TestEitherOfTwoRegionsIsReplaced(t *testing.T) {
	f := ownWorld(t, controlplane.Options{Clusters: []string{"west", "east"}})
	s := &shop{T: t, federation: f}
	key := f.dir + "/recovery.key"
	const joinEast, joinWest = "join --context east --to west --install", "join --context west --to east --install"
	rebuild := func(lost *cluster, join string) {
		must.OK(t, lost.real.Rebuild(t.Context()))
		lost.reopen()
		must.OK(t, lost.real.Load(t.Context(), f.image))
		eventually(t, time.Minute, "the survivor to be isolated", func(context.Context) error {
			if out, err := s.commandLine(join); err == nil || !strings.Contains(out, "(isolated)") {
				return fmt.Errorf("got %v, want a refusal that mentions the isolation", err)
			}
			return nil
		})
	}
	s.succeeds("runs as region", "install --context west --region west --replicas 1 --image "+currentImage+
		" --trust-domain "+trustDomain+" --recovery-key-file "+key)
	s.succeeds("is linked", joinEast)

	rebuild(f.cluster("east"), joinEast)
	s.fails("federator unlink --region east --from west", joinEast)
	s.succeeds("east was removed", "unlink --region east --from west --yes")
	s.succeeds("is linked", joinEast)

	rebuild(f.cluster("west"), joinWest)
	s.fails("federator ca takeover --context east --key-file RECOVERY-KEY", "unlink --region west --from east --yes")
	s.succeeds("", "ca takeover --context east --yes --key-file "+key)
	s.succeeds("west was removed", "unlink --region west --from east --yes")
	s.succeeds("is linked", joinWest)
}

// reopen takes over the clients of a cluster that was built again.
func (c *cluster) reopen() {
	c.config, c.Cluster, c.dynamic = c.real.Config, c.real.Clients, c.real.Dynamic
}
