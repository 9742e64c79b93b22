package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"
)

// files maps paths below an installation prefix, such as /usr/local, to their content.
type files map[string][]byte

const (
	programPath = "bin/federator"
	unitsDir    = "lib/systemd/system/"
	unitPath    = unitsDir + "federator.service"
)

// otherUnits are the systemd units besides the agent's.
var otherUnits = []string{"federator-register.service", "federator-ingress.service", "federator-ingress-svid.service"}

type builder struct {
	source, out, work string
	version, commit   string
	// modified is the time of every file, so that a commit always gives the same checksums.
	modified time.Time
	written  []string
}

func (b *builder) build(ctx context.Context, platforms []string) error {
	if err := os.MkdirAll(b.out, 0o755); err != nil {
		return err
	}
	b.readCommit(ctx)
	common, err := b.commonFiles(ctx)
	if err != nil {
		return err
	}
	for _, platform := range platforms {
		if err := b.buildPlatform(ctx, platform, maps.Clone(common)); err != nil {
			return fmt.Errorf("%s: %w", platform, err)
		}
	}
	if err := b.writeChart(); err != nil {
		return fmt.Errorf("the Helm chart: %w", err)
	}
	var sums bytes.Buffer
	for _, name := range slices.Sorted(slices.Values(b.written)) {
		content, err := os.ReadFile(filepath.Join(b.out, name))
		if err != nil {
			return err
		}
		fmt.Fprintf(&sums, "%x  %s\n", sha256.Sum256(content), name)
	}
	fmt.Printf("%sin %s\n", &sums, b.out)
	return os.WriteFile(filepath.Join(b.out, "SHA256SUMS"), sums.Bytes(), 0o644)
}

// readCommit leaves the commit empty if the source is not a Git work tree.
func (b *builder) readCommit(ctx context.Context) {
	b.modified = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	if _, err := os.Stat(filepath.Join(b.source, ".git")); err != nil {
		return
	}
	commit, _ := output(ctx, b.source, nil, "git", "describe", "--always", "--dirty", "--abbrev=40", "--exclude=*")
	b.commit = strings.TrimSpace(string(commit))
	written, _ := output(ctx, b.source, nil, "git", "log", "-1", "--format=%ct")
	if seconds, err := strconv.ParseInt(strings.TrimSpace(string(written)), 10, 64); err == nil {
		b.modified = time.Unix(seconds, 0).UTC()
	}
}

// compile returns the path of the program for a platform.
func (b *builder) compile(ctx context.Context, goos, arch string) (string, error) {
	program := filepath.Join(b.work, goos+"-"+arch, "federator")
	if _, err := os.Stat(program); err == nil {
		return program, nil
	}
	fmt.Fprintf(os.Stderr, "compiling for %s/%s; this takes minutes the first time\n", goos, arch)
	env := []string{"CGO_ENABLED=0", "GOOS=" + goos, "GOARCH=" + arch, "GOAMD64=v1", "GOARM64=v8.0", "GOWORK=off"}
	ldflags := "-ldflags=-s -w -X github.com/federator/federator/internal/version.commit=" + b.commit
	ldflags += " -X github.com/federator/federator/internal/version.image=" + os.Getenv("FEDERATOR_RELEASE_IMAGE") // from tools/publish
	// With grpcnotrace, no template is executed, so the linker can drop unused methods.
	_, err := output(ctx, b.source, env, "go", "build", "-trimpath", "-tags=grpcnotrace", ldflags, "-o", program, "./cmd/federator")
	return program, err
}

// commonFiles returns the licence, and the completion scripts and manual pages that the program prints.
func (b *builder) commonFiles(ctx context.Context) (files, error) {
	program, err := b.compile(ctx, runtime.GOOS, runtime.GOARCH)
	if err != nil {
		return nil, err
	}
	ask := func(args ...string) ([]byte, error) { return output(ctx, b.work, nil, program, args...) }
	var about struct{ Version string }
	text, err := ask("version", "-o", "json")
	if err = cmp.Or(err, json.Unmarshal(text, &about)); err != nil {
		return nil, err
	}
	b.version = cmp.Or(b.version, about.Version)
	all := files{}
	for shell, path := range map[string]string{
		"bash": "share/bash-completion/completions/federator",
		"zsh":  "share/zsh/site-functions/_federator",
		"fish": "share/fish/vendor_completions.d/federator.fish",
	} {
		if all[path], err = ask("completion", shell); err != nil {
			return nil, err
		}
	}
	if err := addManual(all, ask, b.version, nil); err != nil {
		return nil, err
	}
	return all, b.addSources(all, map[string]string{"share/doc/federator/LICENSE": "LICENSE"})
}

// addSources adds files of the checkout.
func (b *builder) addSources(to files, sources map[string]string) (err error) {
	for path, source := range sources {
		if to[path], err = os.ReadFile(filepath.Join(b.source, source)); err != nil {
			return err
		}
	}
	return nil
}

func (b *builder) buildPlatform(ctx context.Context, platform string, all files) error {
	goos, arch, _ := strings.Cut(platform, "/")
	program, err := b.compile(ctx, goos, arch)
	if err != nil {
		return err
	}
	if all[programPath], err = os.ReadFile(program); err != nil {
		return err
	}
	if goos == "linux" {
		sources := map[string]string{
			unitPath:                        "deploy/systemd/federator.service",
			"lib/sysusers.d/federator.conf": "deploy/packages/sysusers.conf",
		}
		for _, name := range otherUnits {
			sources[unitsDir+name] = "deploy/systemd/" + name
		}
		if err := b.addSources(all, sources); err != nil {
			return err
		}
	}
	name := fmt.Sprintf("federator_%s_%s_%s", b.version, goos, arch)
	b.written = append(b.written, name+".tar.gz")
	if err := writeArchive(filepath.Join(b.out, name+".tar.gz"), name, all, b.modified); err != nil || goos != "linux" {
		return err
	}
	return b.writePackages(ctx, name, arch, all)
}

// writePackages builds the deb and the rpm. They install below /usr, and have a configuration file.
func (b *builder) writePackages(ctx context.Context, name, arch string, all files) error {
	const started = "/usr/local/bin/federator agent --data-dir /var/lib/federator --services /etc/federator/services.yaml"
	_, unit, _ := bytes.Cut(all[unitPath], []byte("\n\n")) // the first paragraph says how to install it by hand
	if !bytes.Contains(unit, []byte(started)) {
		return fmt.Errorf("expected the systemd unit to start %s", started)
	}
	all[unitPath] = bytes.Replace(unit, []byte(started), []byte("/usr/bin/federator agent --config /etc/federator/config.yaml"), 1)
	for _, name := range otherUnits {
		_, unit, _ = bytes.Cut(all[unitsDir+name], []byte("\n\n"))
		all[unitsDir+name] = bytes.ReplaceAll(unit, []byte("/usr/local/bin/federator "), []byte("/usr/bin/federator "))
	}
	prefix := filepath.Join(b.work, name)
	for path, content := range all {
		to := filepath.Join(prefix, path)
		if err := cmp.Or(os.MkdirAll(filepath.Dir(to), 0o755), os.WriteFile(to, content, 0o644), os.Chmod(to, mode(path))); err != nil {
			return err
		}
	}
	nfpm := filepath.Join(b.work, "nfpm")
	if _, err := output(ctx, filepath.Join(b.source, "tools", "nfpm"), nil, "go", "build", "-o", nfpm, "github.com/goreleaser/nfpm/v2/cmd/nfpm"); err != nil {
		return err
	}
	env := []string{"PREFIX=" + prefix, "ARCH=" + arch, "VERSION=" + b.version, fmt.Sprint("SOURCE_DATE_EPOCH=", b.modified.Unix())}
	for _, format := range []string{"deb", "rpm"} {
		file := name + "." + format
		b.written = append(b.written, file)
		if _, err := output(ctx, filepath.Join(b.source, "deploy", "packages"), env, nfpm, "package", "--packager", format, "--target", filepath.Join(b.out, file)); err != nil {
			return err
		}
	}
	return nil
}

// output runs a program and returns what it prints.
func output(ctx context.Context, dir string, env []string, program string, args ...string) ([]byte, error) {
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir, cmd.Env, cmd.Stderr = dir, append(os.Environ(), env...), &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s: %w\n%s%s", cmd, err, out, &stderr)
	}
	return out, nil
}
