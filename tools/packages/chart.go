package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
)

var chartVersions = regexp.MustCompile(`(?m)^(version|appVersion): .*$`)

// writeChart packs deploy/chart as helm package does, with the version of the packages.
func (b *builder) writeChart() error {
	chart, all := os.DirFS(filepath.Join(b.source, "deploy", "chart")), files{}
	err := fs.WalkDir(chart, ".", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			all[path], err = fs.ReadFile(chart, path)
		}
		return err
	})
	if err != nil {
		return err
	}
	all["Chart.yaml"] = chartVersions.ReplaceAll(all["Chart.yaml"], []byte(`$1: "`+b.version+`"`))
	name := "federator-" + b.version + ".tgz"
	b.written = append(b.written, name)
	return writeArchive(filepath.Join(b.out, name), "federator", all, b.modified)
}
