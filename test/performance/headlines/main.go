// Command headlines copies the README's figures from the tables that the measurements write into
// docs/reference/measurements.md and test/lab/README.md, and draws its chart. It measures nothing.
// Run it from the module's root:
//
//	go run ./test/performance/headlines
package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

const (
	readmePath      = "README.md"
	performancePath = "docs/reference/measurements.md"
	labPath         = "test/lab/README.md"
	chartPath       = "docs/failover.svg"

	beginMarker = "<!-- headlines: go run ./test/performance/headlines copies these figures from docs/ -->"
	endMarker   = "<!-- end -->"
)

func main() {
	files, err := currentFiles(".")
	for path, text := range files {
		err = errors.Join(err, os.WriteFile(path, []byte(text), 0o644))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// currentFiles returns the README and the chart of the module at root by their paths, with the figures that its docs have now.
func currentFiles(root string) (map[string]string, error) {
	pages := map[string]string{}
	for _, path := range []string{readmePath, performancePath, labPath} {
		text, err := os.ReadFile(filepath.Join(root, path))
		if err != nil {
			return nil, err
		}
		pages[path] = string(text)
	}
	figures, svg, err := headlines(pages[performancePath], pages[labPath])
	if err != nil {
		return nil, err
	}
	before, rest, _ := strings.Cut(pages[readmePath], beginMarker)
	_, after, found := strings.Cut(rest, endMarker)
	if !found {
		return nil, fmt.Errorf("%s has no place for the figures; add the lines %s and %s", readmePath, beginMarker, endMarker)
	}
	readme := before + beginMarker + "\n\n" + figures + "\n" + endMarker + after
	return map[string]string{readmePath: readme, chartPath: svg}, nil
}
