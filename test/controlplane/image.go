//go:build linux

package controlplane

import (
	"archive/tar"
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"time"
)

// WorkloadImage is an image that every node has: the program in workload/, which
// serves HTTP on port 8080 and says which pod it is.
const WorkloadImage = "federator.test/workload:1"

// pauseImage is what holds the namespaces of a pod: the same program, idle.
const pauseImage = "federator.test/pause:1"

// Image is an image of one program.
type Image struct {
	Names   []string // such as federator.test/agent:1
	Program string   // a file of this machine; /program in the image
	Args    []string // what follows it, if a pod says nothing else
	User    string   // such as 65532:65532; empty means root
	Dynamic bool     // the program needs shared libraries, which are taken from this machine
	Root    string   // a directory whose files are added; may be empty
}

// BuildStatic builds the Go command in dir as a static program.
func BuildStatic(ctx context.Context, dir, program string) error {
	if err := lookAt(dir); err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, "go", "build", "-trimpath", "-o", program, ".")
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("build %s: %w\n%s", dir, err, out)
	}
	return nil
}

// lookAt has go test run a test again when a file in one of the directories changes. It goes by what
// the test itself has read, not a compiler that the test started.
func lookAt(dirs ...string) error {
	for _, dir := range dirs {
		if _, err := os.ReadDir(dir); err != nil {
			return err
		}
	}
	return nil
}

// BuildFederator builds the image of federator with the tool of make image, for this machine only, as a tar that
// [Cluster.Load] takes. checkout is the root of the sources. binary is the absolute path of a static program to pack.
// If it is empty, the sources are compiled.
func BuildFederator(ctx context.Context, checkout, binary, tar string) error {
	tools := filepath.Join(checkout, "tools")
	if err := lookAt(tools, filepath.Join(tools, "image")); err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, "go", "run", "-C", tools, "-trimpath", "./image",
		"-arch", runtime.GOARCH, "-binary", binary, "-out", tar)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0") // the flags of make build, whose compiled packages are reused
	if text, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("build the image of federator from the checkout %s: %w\n%s", checkout, err, text)
	}
	return nil
}

// ExampleImage has the gRPC server and client of docs/example.
const ExampleImage = "federator.test/example:1"

// BuildExample builds it as a tar that [Cluster.Load] takes.
func BuildExample(ctx context.Context, checkout, tar string) error {
	program := tar + ".program"
	if err := BuildStatic(ctx, filepath.Join(checkout, "docs", "example"), program); err != nil {
		return err
	}
	return WriteImage(tar, Image{Names: []string{ExampleImage}, Program: program})
}

// EnvoyImage has Envoy as its entry point, and no shell.
const EnvoyImage = "federator.test/envoy:1"

// WriteEnvoyImage writes it as a tar that [Cluster.Load] takes. program is the path of Envoy.
func WriteEnvoyImage(tar, program string) error {
	return WriteImage(tar, Image{Names: []string{EnvoyImage}, Program: program, Dynamic: true})
}

// WriteImage writes an image as a tar that [Cluster.Load] takes.
func WriteImage(path string, image Image) (err error) {
	layer, err := os.CreateTemp(filepath.Dir(path), "layer-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, layer.Close(), os.Remove(layer.Name())) }()
	digest, err := writeLayer(layer, image)
	if err != nil {
		return fmt.Errorf("the layer of %s: %w", image.Program, err)
	}
	config, err := json.Marshal(map[string]any{
		"architecture": runtime.GOARCH,
		"os":           "linux",
		"config":       map[string]any{"Entrypoint": []string{"/program"}, "Cmd": image.Args, "User": image.User, "WorkingDir": "/"},
		"rootfs":       map[string]any{"type": "layers", "diff_ids": []string{"sha256:" + digest}},
	})
	if err != nil {
		return err
	}
	configName := fmt.Sprintf("%x.json", sha256.Sum256(config))
	manifest, err := json.Marshal([]map[string]any{{"Config": configName, "RepoTags": image.Names, "Layers": []string{"layer.tar"}}})
	if err != nil {
		return err
	}
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	w := tar.NewWriter(f)
	size, err := layer.Seek(0, io.SeekEnd)
	if err == nil {
		_, err = layer.Seek(0, io.SeekStart)
	}
	return errors.Join(err,
		writeFile(w, configName, 0o644, int64(len(config)), bytes.NewReader(config)),
		writeFile(w, "layer.tar", 0o644, size, layer),
		writeFile(w, "manifest.json", 0o644, int64(len(manifest)), bytes.NewReader(manifest)),
		w.Close(),
	)
}

// writeLayer writes the one layer of an image, and returns its digest.
func writeLayer(layer io.Writer, image Image) (string, error) {
	digest := sha256.New()
	w := tar.NewWriter(io.MultiWriter(layer, digest))
	errs := []error{copyFile(w, "program", image.Program)}
	if image.Root != "" {
		errs = append(errs, w.AddFS(os.DirFS(image.Root)))
	}
	if image.Dynamic {
		needed, err := exec.Command("ldd", image.Program).Output()
		errs = append(errs, err)
		for word := range strings.FieldsSeq(string(needed)) {
			if filepath.IsAbs(word) {
				errs = append(errs, copyFile(w, word[1:], word))
			}
		}
	}
	err := errors.Join(append(errs, w.Close())...)
	return hex.EncodeToString(digest.Sum(nil)), err
}

func copyFile(w *tar.Writer, name, from string) error {
	f, err := os.Open(from)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	return writeFile(w, name, 0o755, info.Size(), f)
}

func writeFile(w *tar.Writer, name string, mode, size int64, content io.Reader) error {
	header := &tar.Header{Name: name, Mode: mode, Size: size, Typeflag: tar.TypeReg, ModTime: time.Unix(0, 0)}
	if err := w.WriteHeader(header); err != nil {
		return err
	}
	_, err := io.Copy(w, content)
	return err
}
