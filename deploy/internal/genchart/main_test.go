package main

import (
	"bytes"
	"io/fs"
	"os"
	"strings"
	"testing"
)

func TestChartIsCurrent(t *testing.T) {
	want, err := generate(os.DirFS("../.."))
	if err != nil {
		t.Fatal(err)
	}
	chart := os.DirFS("../../chart")
	for name, content := range want {
		if got, _ := fs.ReadFile(chart, name); !bytes.Equal(got, content) {
			t.Errorf("deploy/chart/%s is stale: run make chart, and commit the result", name)
		}
	}
	for _, dir := range generatedDirs {
		err := fs.WalkDir(chart, dir, func(name string, entry fs.DirEntry, err error) error {
			if err == nil && !entry.IsDir() && want[name] == nil {
				t.Errorf("deploy/chart/%s is no longer generated: run make chart, and commit the result", name)
			}
			return err
		})
		if err != nil {
			t.Error(err)
		}
	}
}

func TestComponentsThatChangeTheSameLineAreRefused(t *testing.T) {
	base := []string{"a: 1\n", "b: 1\n"}
	changes := append(diff(base, []string{"a: 1\n", "b: 2\n"}, "x"), diff(base, []string{"a: 1\n", "b: 3\n"}, "y")...)
	if _, err := merge(base, changes); err == nil || !strings.Contains(err.Error(), "b: 1") {
		t.Errorf("got %v, want an error that names the line", err)
	}
}
