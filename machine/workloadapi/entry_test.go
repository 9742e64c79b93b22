package workloadapi

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/federator/federator/test/support/must"
)

func TestAnEntryMatchesWhoIsInEachOfItsLists(t *testing.T) {
	program := must.Get(filepath.EvalSymlinks(must.Get(os.Executable())))
	link := filepath.Join(t.TempDir(), "link")
	must.OK(t, os.Symlink(program, link))
	for spec, want := range map[string]bool{
		"users: [root]":                         true,
		"users: [7, 0], groups: [5]":            true,
		"groups: [5], paths: [" + program + "]": true,
		"users: [0], paths: [" + link + "]":     true,
		"users: [5]":                            false,
		"groups: [0]":                           false,
		"users: [0], groups: [6]":               false,
		"users: [0], paths: [/nowhere]":         false,
		"users: [7], paths: [" + program + "]":  false,
	} {
		entries, err := ParseEntries([]byte("\ufeffkind: Workload\r\nname: shop/web\r\nspec: {" + spec + "}"))
		if must.OK(t, err); entries[0].matches(caller{uid: 0, gid: 5, program: program}) != want {
			t.Errorf("%s: expected %t", spec, want)
		}
	}
	if (Entry{Paths: []string{"/nowhere"}}).matches(caller{}) {
		t.Error("a program that cannot be seen matches one that does not exist")
	}
}

func TestAMistakeInAnEntryIsNamed(t *testing.T) {
	for document, want := range map[string]string{
		"name: shop/web, spec: {}":                        "expected users or groups",
		"name: shop/web, spec: {paths: [/bin/sh]}":        "a path alone proves nothing",
		"name: shop/web, spec: {users: [no-such-user]}":   "/etc/passwd",
		"name: shop/web, spec: {groups: [-1]}":            "/etc/group",
		"name: shop/web, spec: {users: ['']}":             "line 1",
		"name: shop/web, spec: {users: [0], paths: [sh]}": "an absolute path",
		"name: shop/web, spec: {users: [0], path: /a}":    "paths",
		"name: shop/web, spec: {users: [], groups: [0]}":  "an empty one",
		"name: shop/web, spec: {users: , groups: [0]}":    "line 1",
		"name: shop/*, spec: {users: [0]}":                "NAMESPACE/ACCOUNT",
	} {
		if _, err := ParseEntries([]byte("{kind: Workload, " + document + "}")); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: expected %q, found %v", document, want, err)
		}
	}
}
