//go:build linux

package controlplane

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// kubernetesVersion is that of tools/kubernetes. Where that has not been built, which takes ten
// minutes and more, tests install olderVersion, the newest that conda-forge has.
const kubernetesVersion, olderVersion = "1.37.2", "1.34.3"

// oldestVersion is of the oldest minor release that federator supports. It has no pod certificates.
const oldestVersion = "1.31.4"

// versionVariable chooses among the three, whatever there is already.
const versionVariable, built, released, oldest = "FEDERATOR_KUBERNETES", "built", "released", "oldest"

// HasPodCertificates reports whether the chosen Kubernetes supports [Options.PodCertificates].
func HasPodCertificates() bool { return !IsOldest() }

// IsOldest reports whether the chosen Kubernetes is the oldest that federator supports.
func IsOldest() bool { return os.Getenv(versionVariable) == oldest }

// NeedPodCertificates skips the test unless the chosen Kubernetes supports them.
func NeedPodCertificates(t testing.TB) {
	t.Helper()
	if !HasPodCertificates() {
		t.Skipf("Kubernetes %s has no pod certificates", oldestVersion)
	}
}

// toolset is a module of its own: one Go program, which is built into a file of the
// module's name, and what it is called.
type toolset struct {
	module string   // the directory below tools, which has main.go
	flags  []string // of go build
	// released are the packages of conda-forge that have the same programs.
	released []string
	// programs are the names by which it is run: it does what its name says.
	programs []string
}

func toolsets() []toolset {
	const version = "k8s.io/component-base/version."
	return []toolset{
		{
			module:   dnsModule,
			flags:    []string{"-trimpath", "-ldflags=-s -w"},
			programs: []string{dnsModule},
		},
		{
			module:   "etcd",
			flags:    []string{"-trimpath", "-ldflags=-s -w"},
			programs: []string{"etcd", "etcdctl", "etcdutl"},
		},
		{
			module: "kubernetes",
			flags: []string{"-trimpath", "-ldflags=-s -w -X " + version + "gitVersion=v" + kubernetesVersion +
				" -X " + version + "gitMajor=1 -X " + version + "gitMinor=37"},
			released: []string{"kubernetes-server=" + olderVersion, "kubernetes-client=" + olderVersion},
			programs: []string{
				"kube-apiserver", "kube-controller-manager", "kube-scheduler", kubeProxy, kubelet, "kubectl",
			},
		},
	}
}

// Programs says where the programs of Kubernetes and etcd are.
type Programs map[string]string

// Older reports whether they are the released ones of an older Kubernetes.
func (p Programs) Older() bool { return strings.HasSuffix(filepath.Dir(p[kubelet]), "-"+released) }

func (p Programs) oldest() bool { return strings.HasSuffix(filepath.Dir(p[kubelet]), "-"+oldest) }

// Version is that of Kubernetes.
func (p Programs) Version() string {
	if p.oldest() {
		return oldestVersion
	}
	if p.Older() {
		return olderVersion
	}
	return kubernetesVersion
}

// BuildPrograms installs or builds what the cache lacks, and tells progress, which may be
// nil. It takes minutes the first time. Two processes that build at once do it one after
// the other.
func BuildPrograms(ctx context.Context, progress io.Writer) (Programs, error) {
	return buildPrograms(ctx, toolsets(), progress)
}

// BuildCoreDNS is like [BuildPrograms], and returns the path of CoreDNS.
func BuildCoreDNS(ctx context.Context, progress io.Writer) (string, error) {
	programs, err := buildPrograms(ctx, slices.DeleteFunc(toolsets(), func(s toolset) bool { return s.module != dnsModule }), progress)
	return programs[dnsModule], err
}

func buildPrograms(ctx context.Context, sets []toolset, progress io.Writer) (Programs, error) {
	if progress == nil {
		progress = io.Discard
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		return nil, fmt.Errorf("where to keep the programs of Kubernetes: %w; set HOME", err)
	}
	root, err := sourceRoot()
	if err != nil {
		return nil, err
	}
	all := Programs{}
	for _, set := range sets {
		dir, err := set.build(ctx, filepath.Join(cache, "federator", "controlplane"), filepath.Join(root, "tools", set.module), progress)
		if err != nil {
			return nil, err
		}
		for _, program := range set.programs {
			all[program] = filepath.Join(dir, program)
		}
	}
	return all, nil
}

// sourceRoot is the directory of this package's source.
func sourceRoot() (string, error) {
	const path = "github.com/federator/federator/test/controlplane"
	out, err := exec.Command("go", "list", "-f", "{{.Dir}}", path).Output()
	if err != nil {
		return "", fmt.Errorf("find the source of %s: %w; run the tests in a checkout, with Go in PATH", path, withStderr(err))
	}
	return strings.TrimSpace(string(out)), nil
}

// build returns the directory of the set's programs, which it makes if need be.
func (s toolset) build(ctx context.Context, cache, source string, progress io.Writer) (string, error) {
	key, err := s.key(source)
	if err != nil {
		return "", err
	}
	dir, chosen := filepath.Join(cache, s.module+"-"+key), os.Getenv(versionVariable)
	if chosen != "" && chosen != built && chosen != released && chosen != oldest {
		return "", fmt.Errorf("%s: expected %s, %s, %s or nothing, found %q", versionVariable, built, released, oldest, chosen)
	}
	if len(s.released) > 0 && chosen == oldest { // no other version may stand in for it
		s.released = []string{"kubernetes-server=" + oldestVersion, "kubernetes-client=" + oldestVersion}
		return s.fill(ctx, dir+"-"+oldestVersion+"-"+oldest, progress, func(half string) error {
			fmt.Fprintf(progress, "installing %s %s; this is done once\n", s.module, oldestVersion)
			return s.install(ctx, half, progress)
		})
	}
	if len(s.released) > 0 && (chosen == released || chosen == "" && !s.complete(dir)) {
		installed, err := s.fill(ctx, dir+"-"+released, progress, func(half string) error {
			fmt.Fprintf(progress, "installing %s %s; this is done once\n", s.module, olderVersion)
			return s.install(ctx, half, progress)
		})
		if !errors.Is(err, errNotInstalled) {
			return installed, err
		}
	}
	return s.fill(ctx, dir, progress, func(half string) error {
		fmt.Fprintf(progress, "compiling %s; this is done once, and takes minutes\n", s.module)
		return s.compile(ctx, source, half)
	})
}

// fill has put make the programs of a directory of the cache, unless they are there.
func (s toolset) fill(ctx context.Context, dir string, progress io.Writer, put func(half string) error) (string, error) {
	if s.complete(dir) {
		return dir, nil
	}
	if err := os.MkdirAll(filepath.Dir(dir), 0o755); err != nil {
		return "", err
	}
	unlock, err := lock(ctx, dir+".lock")
	if err != nil {
		return "", err
	}
	defer unlock()
	if s.complete(dir) {
		return dir, nil // another process has built it meanwhile
	}
	half := dir + ".half"
	if err := errors.Join(os.RemoveAll(half), os.MkdirAll(half, 0o755)); err != nil {
		return "", err
	}
	began := time.Now()
	if err := put(half); err != nil {
		return "", err
	}
	fmt.Fprintf(progress, "got %s in %s\n", strings.Join(s.programs, ", "), time.Since(began).Round(time.Second))
	return dir, os.Rename(half, dir)
}

// compile builds the set's program into dir, under all its names. It keeps the caller's
// GOFLAGS, so that packages which federator imports too are not compiled a second time.
func (s toolset) compile(ctx context.Context, source, dir string) error {
	cmd := exec.CommandContext(ctx, "go", append(append([]string{"build", "-mod=readonly", "-buildvcs=false"}, s.flags...), "-o", filepath.Join(dir, s.module), ".")...)
	cmd.Dir = source
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOWORK=off")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("build %s: %w\n%s", s.module, err, out)
	}
	for _, program := range s.programs {
		if program == s.module {
			continue
		}
		if err := os.Symlink(s.module, filepath.Join(dir, program)); err != nil {
			return err
		}
	}
	return nil
}

// key stands for everything that the programs depend on.
func (s toolset) key(source string) (string, error) {
	hash := sha256.New()
	for _, name := range []string{"go.mod", "go.sum", "main.go"} {
		text, err := os.ReadFile(filepath.Join(source, name))
		if err != nil {
			return "", fmt.Errorf("the module of the programs: %w", err)
		}
		fmt.Fprintf(hash, "%s %d\n%s", name, len(text), text)
	}
	version, err := exec.Command("go", "env", "GOVERSION").Output()
	if err != nil {
		return "", fmt.Errorf("the version of Go: %w", withStderr(err))
	}
	fmt.Fprintf(hash, "%s %s %s %q %q", version, runtime.GOOS, runtime.GOARCH, s.flags, s.released)
	return hex.EncodeToString(hash.Sum(nil))[:16], nil
}

func (s toolset) complete(dir string) bool {
	for _, program := range s.programs {
		if _, err := os.Stat(filepath.Join(dir, program)); err != nil {
			return false
		}
	}
	return true
}

// lock waits for the lock of that name until ctx ends. The kernel ends it with
// the process.
func lock(ctx context.Context, path string) (unlock func(), err error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o644)
	if err != nil {
		return nil, err
	}
	for {
		err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
		if err == nil {
			return func() { _ = f.Close() }, nil
		}
		select {
		case <-time.After(200 * time.Millisecond):
		case <-ctx.Done():
			return nil, errors.Join(fmt.Errorf("another process holds %s: %w", path, ctx.Err()), f.Close())
		}
	}
}

// withStderr adds to the error of a command what it said.
func withStderr(err error) error {
	var exit *exec.ExitError
	if errors.As(err, &exit) && len(exit.Stderr) > 0 {
		return fmt.Errorf("%w: %s", err, strings.TrimSpace(string(exit.Stderr)))
	}
	return err
}
