//go:build e2e && linux

package clusters

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/federator/federator/test/controlplane"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/parallel"
)

var (
	existingClusters = flag.String("kubeconfig", "", "run on the clusters of this kubeconfig, instead of starting any")
	conformanceFlags = flag.String("conformance", "", "flags for a conformance suite, which then does not rewrite its report")
)

func TestMain(m *testing.M) {
	// The programs also run in images without libraries.
	if err := os.Setenv("CGO_ENABLED", "0"); err != nil {
		panic(err)
	}
	parallel.Limit(8)
	code := fleet.Main(m)
	if err := errors.Join(closeShared(), removeImages()); err != nil {
		fmt.Fprintln(os.Stderr, "remove the clusters:", err)
		code = 1
	}
	os.Exit(code)
}

// eventually ends the test unless try succeeds within the limit. It logs a wait of more than a second.
func eventually(t *testing.T, within time.Duration, what string, try func(context.Context) error) {
	t.Helper()
	began, last := time.Now(), error(nil)
	must.OK(t, controlplane.Until(t.Context(), within, what, func(ctx context.Context) error {
		err := try(ctx)
		if err != nil {
			last = err
		}
		return err
	}))
	if took := time.Since(began); took > time.Second {
		t.Logf("%s took %s; before: %.300v", what, took.Round(100*time.Millisecond), last)
	}
}
