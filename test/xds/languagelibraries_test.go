//go:build e2e

package xds

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/federator/federator/test/support/installed"
)

// grpcLibraries installs the gRPC libraries of Java, Python and Node in the user's cache, and returns their directory.
// Every run installs them again, so that it tests the latest patch releases.
var grpcLibraries = sync.OnceValues(func() (string, error) {
	const sources = "testdata/languages/"
	dir := filepath.Join(installed.Dir(), "grpc-libraries")
	if err := errors.Join(os.RemoveAll(dir), os.MkdirAll(dir, 0o755)); err != nil {
		return "", err
	}
	var installing errgroup.Group
	install := func(commands ...[]string) {
		installing.Go(func() error {
			for _, args := range commands {
				if output, err := exec.Command(args[0], args[1:]...).CombinedOutput(); err != nil {
					return fmt.Errorf("%v: %w\n%s", args, err, output)
				}
			}
			return nil
		})
	}
	install(
		[]string{"mvn", "-q", "-B", "-f", sources + "pom.xml", "validate", "dependency:copy-dependencies", "-DoutputDirectory=" + dir + "/java"},
		[]string{"javac", "--release", "25", "-cp", dir + "/java/*", "-d", dir + "/classes", sources + "Peer.java"},
	)
	install(
		[]string{"python3", "-m", "pip", "install", "--only-binary", ":all:", "--target", dir + "/python", "-r", sources + "requirements.txt"},
	)
	install(
		[]string{"cp", sources + "package.json", dir},
		[]string{"npm", "install", "--engine-strict", "--no-package-lock", "--ignore-scripts", "--prefix", dir},
	)
	return dir, installing.Wait()
})
