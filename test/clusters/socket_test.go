//go:build e2e && linux

package clusters

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spiffe/go-spiffe/v2/svid/x509svid"
	"github.com/spiffe/go-spiffe/v2/workloadapi"
)

// podSocket has a name by which the test finds its own container among the machine's processes.
func podSocket() string { return fmt.Sprintf("/run/svid/test-%d.sock", os.Getpid()) }

// workloadAPI is a container for the pod of the manual.
func workloadAPI() string {
	return fmt.Sprintf(`{name: serve, image: "federator.invalid/federator:dev", args: [svid, serve, --listen, %s], envFrom: [{configMapRef: {name: federator-trust}}], volumeMounts: *svid}`, podSocket())
}

// rootAtSocket waits until go-spiffe gets the pod's identity from that container under another root, and returns it.
func (s *shop) rootAtSocket(c *cluster, before *x509.Certificate) (root *x509.Certificate) {
	s.until(c, "an SVID of a new root from the pod's socket", func(ctx context.Context) error {
		processes, _ := filepath.Glob("/proc/[0-9]*")
		i := slices.IndexFunc(processes, func(p string) bool {
			args, _ := os.ReadFile(p + "/cmdline")
			return strings.Contains(string(args), podSocket())
		})
		if i < 0 {
			return errors.New("the container does not run")
		}
		got, err := workloadapi.FetchX509Context(ctx, workloadapi.WithAddr("unix://"+processes[i]+"/root"+podSocket()))
		if err != nil {
			return err
		}
		id, chains, err := x509svid.Verify(got.DefaultSVID().Certificates, got.Bundles)
		if err != nil || id.String() != s.spiffeID() || chains[0][2].Equal(before) {
			return fmt.Errorf("found %s, %v", id, err)
		}
		root = chains[0][2]
		return nil
	})
	return root
}
