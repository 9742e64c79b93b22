package imports

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// drawnFolder matches a line of the tree, and captures its folder. A line can begin with the name of a layer.
var drawnFolder = regexp.MustCompile(`(?m)^[a-z]* +([a-z]+)/ `)

// drawnFolders returns the top-level folders in the order of the tree in ARCHITECTURE.md, the highest first.
func drawnFolders(t *testing.T) (folders []string) {
	page, err := os.ReadFile("../../ARCHITECTURE.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "## The tree\n")
	section, _, _ = strings.Cut(section, "\n## ")
	for _, match := range drawnFolder.FindAllStringSubmatch(section, -1) {
		folders = append(folders, match[1])
	}
	return folders
}

// folderOf returns the top-level folder of a package.
func folderOf(pkg string) string {
	folder, _, _ := strings.Cut(strings.TrimPrefix(pkg, module), "/")
	return folder
}

func TestLayersImportOnlyDownward(t *testing.T) {
	drawn := drawnFolders(t)
	for from, imports := range imported(t) {
		position := slices.Index(drawn, folderOf(from))
		if position < 0 {
			t.Errorf("the tree in ARCHITECTURE.md lacks the folder of %s", from)
			continue
		}
		for _, to := range imports {
			if slices.Contains(drawn[:position], folderOf(to)) {
				t.Errorf("%s imports %s, which is above it in ARCHITECTURE.md; move the value down, or declare an interface", from, to)
			}
		}
	}
}

func TestEveryTopLevelFolderSaysWhatItIsFor(t *testing.T) {
	for _, folder := range drawnFolders(t) {
		doc, err := os.ReadFile(filepath.Join("../..", folder, "doc.go"))
		if err != nil || !bytes.HasPrefix(doc, []byte("// Package "+folder+" ")) {
			t.Errorf("expected %s/doc.go to begin with the package's comment: %v", folder, err)
		}
	}
}

// A folder that takes everything hides the architecture.
func TestNoFolderHoldsMostOfTheSource(t *testing.T) {
	const mostPercent = 15
	lines := map[string]int{}
	total := 0
	for _, p := range ownPackages(t) {
		if in(tests, strings.TrimPrefix(p.ImportPath, module)) {
			continue
		}
		for _, name := range slices.Concat(p.GoFiles, p.IgnoredGoFiles) {
			source, err := os.ReadFile(filepath.Join(p.Dir, name))
			if err != nil {
				t.Fatal(err)
			}
			if !strings.HasSuffix(name, "_test.go") && !bytes.Contains(source, []byte("// Code generated ")) {
				n := bytes.Count(source, []byte("\n"))
				lines[folderOf(p.ImportPath)] += n
				total += n
			}
		}
	}
	t.Logf("%d lines of source: %v", total, lines)
	for folder, n := range lines {
		if n*100 > total*mostPercent {
			t.Errorf("%s holds %d of %d lines of source, which is more than %d %%; give a part of it a folder of its own",
				folder, n, total, mostPercent)
		}
	}
}
