// Command headlines copies the README's figures from the tables that the measurements write into
// docs/reference/measurements.md and test/lab/README.md. It measures nothing. Run it from the module's root:
//
//	go run ./test/performance/headlines
package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

const (
	readmePath      = "README.md"
	performancePath = "docs/reference/measurements.md"
	labPath         = "test/lab/README.md"

	beginMarker = "<!-- headlines: go run ./test/performance/headlines copies these figures from docs/ -->"
	endMarker   = "<!-- end -->"
)

func main() {
	readme, err := currentReadme(".")
	if err == nil {
		err = os.WriteFile(readmePath, []byte(readme), 0o644)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// currentReadme returns the README of the module at root, with the figures that its docs have now.
func currentReadme(root string) (string, error) {
	pages := map[string]string{}
	for _, path := range []string{readmePath, performancePath, labPath} {
		text, err := os.ReadFile(filepath.Join(root, path))
		if err != nil {
			return "", err
		}
		pages[path] = string(text)
	}
	figures, err := headlines(pages[performancePath], pages[labPath])
	if err != nil {
		return "", err
	}
	before, rest, _ := strings.Cut(pages[readmePath], beginMarker)
	_, after, found := strings.Cut(rest, endMarker)
	if !found {
		return "", fmt.Errorf("%s has no place for the figures; add the lines %s and %s", readmePath, beginMarker, endMarker)
	}
	return before + beginMarker + "\n\n" + figures + "\n" + endMarker + after, nil
}
