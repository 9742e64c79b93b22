package imports

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// drawnFolders returns the folders of internal in the order of the drawing in ARCHITECTURE.md, the highest first.
func drawnFolders(t *testing.T) (folders []string) {
	page, err := os.ReadFile("../../ARCHITECTURE.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "## Layers\n")
	section, _, _ = strings.Cut(section, "\n## ")
	for line := range strings.Lines(section) {
		_, names, _ := strings.Cut(line, "│")
		folders = append(folders, strings.Fields(names)...)
	}
	return folders
}

// folderOf returns the folder of internal that holds a package of the product.
func folderOf(pkg string) (folder string, ok bool) {
	below, isInternal := strings.CutPrefix(pkg, "internal/")
	folder, _, _ = strings.Cut(below, "/")
	return folder, isInternal && folder != "test"
}

func TestLayersImportOnlyDownward(t *testing.T) {
	drawn := drawnFolders(t)
	exists := map[string]bool{}
	for from, imports := range imported(t) {
		folder, ok := folderOf(from)
		if !ok {
			continue
		}
		exists[folder] = true
		position := slices.Index(drawn, folder)
		if position < 0 {
			t.Errorf("the layers in ARCHITECTURE.md lack the folder of %s", from)
			continue
		}
		for _, to := range imports {
			if target, ok := folderOf(to); ok && slices.Contains(drawn[:position], target) {
				t.Errorf("%s imports %s, which is above it in ARCHITECTURE.md; move the value down, or declare an interface", from, to)
			}
		}
	}
	for _, folder := range drawn {
		if !exists[folder] {
			t.Errorf("the layers in ARCHITECTURE.md have the folder %s, which does not exist", folder)
		}
	}
}
