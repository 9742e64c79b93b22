package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"crypto/x509"
	"debug/buildinfo"
	"debug/elf"
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"golang.org/x/tools/go/packages"
)

// entries are the files of a tar, by name.
func entries(t *testing.T, r io.Reader) (files map[string][]byte, headers map[string]tar.Header) {
	t.Helper()
	files, headers = map[string][]byte{}, map[string]tar.Header{}
	for reader := tar.NewReader(r); ; {
		h, err := reader.Next()
		if err == io.EOF {
			return files, headers
		}
		if err != nil {
			t.Fatal(err)
		}
		content, err := io.ReadAll(reader)
		if err != nil {
			t.Fatal(err)
		}
		files[h.Name], headers[h.Name] = content, *h
	}
}

// manifest is an index, a manifest or an artifact.
type manifest struct {
	MediaType    string
	ArtifactType string
	Manifests    []v1.Descriptor
	Config       v1.Descriptor
	Layers       []v1.Descriptor
	Subject      *v1.Descriptor
	Annotations  map[string]string
}

// stored is a layout that was read from its tar.
type stored struct {
	*testing.T
	files    map[string][]byte
	modules  int  // that the program has at least
	prebuilt bool // the builder has not compiled the program
}

// blob returns what a descriptor describes, after checking that it does.
func (s stored) blob(d v1.Descriptor) []byte {
	s.Helper()
	content, ok := s.files["blobs/sha256/"+d.Digest.Hex]
	sum := sha256.Sum256(content)
	if !ok || int64(len(content)) != d.Size || hex.EncodeToString(sum[:]) != d.Digest.Hex {
		s.Fatalf("%s: expected %d bytes of that digest, found %d", d.Digest, d.Size, len(content))
	}
	return content
}

func (s stored) read(text []byte) (m manifest) {
	s.Helper()
	if err := json.Unmarshal(text, &m); err != nil {
		s.Fatal(err)
	}
	return m
}

const testName = "federator.invalid/federator:test"

func TestTheImage(t *testing.T) {
	if testing.Short() {
		t.Skip("builds federator; run without -short")
	}
	b := builder{source: "../..", arches: []string{"amd64", "arm64"}}
	// Compiling as make image does takes minutes. This module cannot import test/support/suite.
	if !strings.Contains(os.Getenv("FEDERATOR_SUITES"), "full") {
		if err := b.usePrebuilt(programUnderTest(t, b.source)); err != nil {
			t.Fatal(err)
		}
	}
	checkImage(t, b, 30)
}

// programUnderTest returns the federator that the other suites test. Like test/support/fleet it uses go run, which
// caches the linked program.
func programUnderTest(t *testing.T, source string) string {
	if prebuilt := os.Getenv("FEDERATOR_BINARY"); prebuilt != "" {
		return prebuilt
	}
	binary := filepath.Join(t.TempDir(), "federator")
	cmd := exec.CommandContext(t.Context(), "go", "run", "-C", source, "-trimpath", "-exec", "cp", "./cmd/federator", binary)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOOS=linux")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("build federator: %v\n%s", err, out)
	}
	return binary
}

func TestAnImageOfTwoArchitectures(t *testing.T) {
	source := t.TempDir()
	if err := os.CopyFS(source, fstest.MapFS{
		"go.mod":                {Data: []byte("module example.test/small\n")},
		"cmd/federator/main.go": {Data: []byte("package main\n\nfunc main() {}\n")},
	}); err != nil {
		t.Fatal(err)
	}
	checkImage(t, builder{source: source, arches: []string{"amd64", "arm64"}}, 0)
}

// System calls and their types differ by architecture. This finds what the compiler would
// refuse, in the program and all that it imports, in a fraction of the time.
func TestTheProgramIsValidGoOnArm64(t *testing.T) {
	if testing.Short() {
		t.Skip("reads all that federator imports; run without -short")
	}
	program, err := packages.Load(&packages.Config{
		Mode: packages.NeedName | packages.NeedImports | packages.NeedDeps | packages.NeedTypes | packages.NeedTypesSizes,
		Dir:  "../..", Env: append(os.Environ(), "CGO_ENABLED=0", "GOOS=linux", "GOARCH=arm64"),
	}, "./cmd/federator")
	if err != nil || len(program) != 1 {
		t.Fatalf("expected one program, found %d, %v", len(program), err)
	}
	packages.Visit(program, nil, func(p *packages.Package) {
		for _, err := range p.Errors {
			t.Error(err)
		}
	})
}

// checkImage builds the image of a program that has at least so many modules, and looks into it.
func checkImage(t *testing.T, b builder, modules int) {
	b.name = testName
	b.created = time.Unix(0, 0).UTC()
	arches := b.arches
	first, second := filepath.Join(t.TempDir(), "first.tar"), filepath.Join(t.TempDir(), "second.tar")
	digest, err := b.write(t.Context(), first)
	if err != nil {
		t.Fatal(err)
	}
	again, err := b.write(t.Context(), second)
	if err != nil {
		t.Fatal(err)
	}
	one, err := os.ReadFile(first)
	if err != nil {
		t.Fatal(err)
	}
	t.Run("is the same when it is built twice", func(t *testing.T) {
		other, err := os.ReadFile(second)
		if err != nil || digest != again || !bytes.Equal(one, other) {
			t.Errorf("found %s and %s, %d and %d bytes, %v", digest, again, len(one), len(other), err)
		}
	})
	files, _ := entries(t, bytes.NewReader(one))
	s := stored{t, files, modules, b.prebuilt != ""}
	top := s.read(files["index.json"])
	if !strings.Contains(string(files["oci-layout"]), "1.0.0") || len(top.Manifests) != 1+len(arches) {
		t.Fatalf("expected an image and an SBOM for each architecture in a layout, found %s", files["index.json"])
	}
	named := slices.IndexFunc(top.Manifests, func(d v1.Descriptor) bool { return len(d.Annotations) > 0 })
	main := top.Manifests[named]
	if main.Digest != digest || main.Annotations["io.containerd.image.name"] != testName || main.Annotations["org.opencontainers.image.ref.name"] != "test" {
		t.Errorf("expected the name of %s for containerd and others, found %v", digest, main)
	}
	index := s.read(s.blob(main))
	if len(index.Manifests) != len(arches) {
		t.Fatalf("expected %v, found %+v", arches, index.Manifests)
	}
	for i, arch := range b.arches {
		t.Run("holds the binary and nothing else for "+arch, func(t *testing.T) {
			s.T = t
			s.image(index.Manifests[i], arch, top.Manifests, strings.TrimSuffix(first, ".tar"))
		})
	}
	t.Run("is imported by containerd", func(t *testing.T) { imported(t, first, arches) })
}

// image checks the image of one architecture and its SBOM.
func (s stored) image(d v1.Descriptor, arch string, all []v1.Descriptor, beside string) {
	s.Helper()
	m := s.read(s.blob(d))
	var config v1.ConfigFile
	if err := json.Unmarshal(s.blob(m.Config), &config); err != nil {
		s.Fatal(err)
	}
	if d.Platform.Architecture != arch || config.Architecture != arch || config.OS != "linux" ||
		config.Config.User != "65532:65532" || !slices.Equal(config.Config.Entrypoint, []string{"/federator"}) {
		s.Errorf("found %v, %+v", d.Platform, config)
	}
	if len(m.Layers) != 1 {
		s.Fatalf("expected one layer, found %d", len(m.Layers))
	}
	unzipped, err := gzip.NewReader(bytes.NewReader(s.blob(m.Layers[0])))
	if err != nil {
		s.Fatal(err)
	}
	files, headers := entries(s.T, unzipped)
	var names []string
	for name := range files {
		names = append(names, name)
	}
	slices.Sort(names)
	if !slices.Equal(names, []string{"etc/", "etc/ssl/", "etc/ssl/certs/", rootsFile, "federator", "var/", "var/lib/", "var/lib/federator/"}) {
		s.Errorf("found %v", names)
	}
	var roots []string
	for block, rest := pem.Decode(files["etc/ssl/certs/ca-certificates.crt"]); block != nil; block, rest = pem.Decode(rest) {
		root, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			s.Fatal(err)
		}
		roots = append(roots, root.Subject.CommonName)
	}
	if h := headers[rootsFile]; !slices.Contains(roots, "ISRG Root X1") || !slices.Contains(roots, "Amazon Root CA 1") || h.Mode != 0o444 {
		s.Errorf("expected the public roots in a file that every user can read, found %q with mode %o", roots, h.Mode)
	}
	if h := headers["federator"]; h.Uid != 0 || h.Mode != 0o555 || h.ModTime.Unix() != 0 {
		s.Errorf("the binary must not be one that its user can replace: %+v", h)
	}
	if h := headers["var/lib/federator/"]; h.Uid != user || h.Mode != 0o700 {
		s.Errorf("the data directory must be the user's: %+v", h)
	}
	info, err := buildinfo.Read(bytes.NewReader(files["federator"]))
	if err != nil {
		s.Fatal(err)
	}
	if setting(info, "GOARCH") != arch || setting(info, "CGO_ENABLED") != "0" || setting(info, "-trimpath") != "true" {
		s.Errorf("expected a static binary for %s, found the settings %v", arch, info.Settings)
	}
	if program, err := elf.NewFile(bytes.NewReader(files["federator"])); err != nil || !s.prebuilt && program.Section(".symtab") != nil {
		s.Errorf("expected a stripped binary: %v", err)
	}
	s.sbom(d, all, files["federator"], beside+"-"+arch+".spdx.json")
}

// sbom checks that the SBOM of an image refers to it and lists every module.
func (s stored) sbom(image v1.Descriptor, all []v1.Descriptor, binary []byte, beside string) {
	s.Helper()
	var sbom []byte
	for _, d := range all {
		if m := s.read(s.blob(d)); m.Subject != nil && m.Subject.Digest == image.Digest {
			if m.ArtifactType != sbomType || len(m.Layers) != 1 || m.Layers[0].MediaType != sbomType || string(s.blob(m.Config)) != "{}" {
				s.Errorf("found the artifact %+v", m)
			}
			sbom = s.blob(m.Layers[0])
		}
	}
	if file, err := os.ReadFile(beside); err != nil || !bytes.Equal(file, sbom) {
		s.Errorf("%s: expected what is in the layout, found %d bytes, %v", beside, len(file), err)
	}
	var d document
	if err := json.Unmarshal(sbom, &d); err != nil {
		s.Fatal(err)
	}
	listed, ids := map[string]bool{}, map[string]bool{}
	for _, p := range d.Packages {
		listed[p.Name+"@"+p.Version] = true
		if ids[p.ID] {
			s.Errorf("%s is there twice", p.ID)
		}
		ids[p.ID] = true
	}
	info, err := buildinfo.Read(bytes.NewReader(binary))
	if err != nil {
		s.Fatal(err)
	}
	for _, m := range info.Deps {
		used := m
		if m.Replace != nil {
			used = m.Replace
		}
		if !listed[used.Path+"@"+used.Version] {
			s.Errorf("the SBOM lacks %s %s", used.Path, used.Version)
		}
	}
	if want := len(info.Deps) + 3; len(d.Packages) != want || len(d.Relationships) != want || len(info.Deps) < s.modules {
		s.Errorf("expected the program, the roots, the standard library and %d modules, found %d packages and %d relationships", len(info.Deps), len(d.Packages), len(d.Relationships))
	}
	sum := sha256.Sum256(binary)
	if c := d.Packages[0].Checksums; len(c) != 1 || c[0].Value != hex.EncodeToString(sum[:]) {
		s.Errorf("expected the digest of the binary, found %v", c)
	}
}

// imported has a containerd of its own import the image.
func imported(t *testing.T, path string, arches []string) {
	for _, tool := range []string{"containerd", "ctr"} {
		if _, err := exec.LookPath(tool); err != nil || os.Geteuid() != 0 {
			t.Skip("needs containerd and root")
		}
	}
	dir, err := os.MkdirTemp("", "ctr-")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	config, socket := filepath.Join(dir, "config.toml"), filepath.Join(dir, "c.sock")
	text := fmt.Sprintf("version = 2\nroot = %q\nstate = %q\ndisabled_plugins = [\"io.containerd.grpc.v1.cri\"]\n[grpc]\n  address = %q\n[ttrpc]\n  address = %q\n",
		dir+"/root", dir+"/state", socket, socket+".ttrpc")
	if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	var log bytes.Buffer
	daemon := exec.Command("containerd", "--config", config)
	daemon.Stdout, daemon.Stderr = &log, &log
	if err := daemon.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		_ = daemon.Process.Kill()
		_ = daemon.Wait()
	}()
	ctr := func(args ...string) (string, error) {
		out, err := exec.Command("ctr", append([]string{"--address", socket, "--namespace", "k8s.io"}, args...)...).CombinedOutput()
		return string(out), err
	}
	deadline := time.Now().Add(60 * time.Second)
	for {
		out, err := ctr("version")
		if err == nil {
			break
		}
		if time.Now().After(deadline) {
			t.Fatalf("containerd does not answer: %v\n%s\n%s", err, out, log.String())
		}
		time.Sleep(100 * time.Millisecond)
	}
	if out, err := ctr("images", "import", "--no-unpack", "--all-platforms", path); err != nil {
		t.Fatalf("import: %v\n%s", err, out)
	}
	out, err := ctr("images", "list", "name=="+testName)
	for _, arch := range arches {
		if err != nil || !strings.Contains(out, testName) || !strings.Contains(out, "linux/"+arch) {
			t.Errorf("expected the image for %s, found %v\n%s", arch, err, out)
		}
	}
}
