//go:build e2e && linux

package clusters

import (
	"context"
	"os"
	"path/filepath"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/federator/federator/test/controlplane"
	"github.com/federator/federator/test/support/suite"
)

// images are the archives that every node loads. All clusters of the test binary share them.
var images struct {
	once sync.Once
	dir  string
	// tars begins with the image of federator.
	tars []string
	err  error
}

// buildImages returns the archives, which the first call writes. binary and envoy are the paths of the programs.
func buildImages(ctx context.Context, binary, envoy string) ([]string, error) {
	images.once.Do(func() {
		if images.dir, images.err = os.MkdirTemp("", "federator-images-"); images.err != nil {
			return
		}
		var work errgroup.Group
		add := func(name string, write func(tar string) error) {
			tar := filepath.Join(images.dir, name+".tar")
			images.tars = append(images.tars, tar)
			work.Go(func() error { return write(tar) })
		}
		add("federator", func(tar string) error { return controlplane.BuildFederator(ctx, root, binary, tar) })
		add("envoy", func(tar string) error { return controlplane.WriteEnvoyImage(tar, envoy) })
		if suite.Full.Selected() { // no test of CI runs it
			add("example", func(tar string) error { return controlplane.BuildExample(ctx, root, tar) })
		}
		images.err = work.Wait()
	})
	return images.tars, images.err
}

func removeImages() error { return os.RemoveAll(images.dir) }
