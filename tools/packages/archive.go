package main

import (
	"archive/tar"
	"bytes"
	"cmp"
	"compress/gzip"
	"io/fs"
	"maps"
	"os"
	"slices"
	"time"
)

func mode(path string) fs.FileMode {
	if path == programPath {
		return 0o755
	}
	return 0o644
}

// writeArchive writes the files below one directory. The archive has no entries for directories,
// so unpacking it into /usr/local leaves the permissions there as they are.
func writeArchive(file, directory string, all files, modified time.Time) error {
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	for _, path := range slices.Sorted(maps.Keys(all)) {
		header := &tar.Header{Name: directory + "/" + path, Size: int64(len(all[path])), Mode: int64(mode(path)), ModTime: modified, Uname: "root"}
		if err := w.WriteHeader(header); err != nil {
			return err
		}
		if _, err := w.Write(all[path]); err != nil {
			return err
		}
	}
	return cmp.Or(w.Close(), os.WriteFile(file, compress(archive.Bytes()), 0o644))
}

func compress(data []byte) []byte {
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	_, _ = w.Write(data) // writes to a buffer cannot fail
	_ = w.Close()
	return out.Bytes()
}
