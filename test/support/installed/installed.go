// Package installed finds the programs that "make tools" installs in the user's cache.
package installed

import (
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
)

// Dir returns the directory in the user's cache that has the programs.
func Dir() string {
	return filepath.Join(cmp.Or(os.Getenv("XDG_CACHE_HOME"), filepath.Join(os.Getenv("HOME"), ".cache")), "federator")
}

// Envoy returns the path of Envoy, or "" if there is none. FEDERATOR_ENVOY names another one.
func Envoy() string { return cmp.Or(os.Getenv("FEDERATOR_ENVOY"), find("envoy-*/envoy/_bin/envoy")) }

// Helm returns the path of Helm, or else that of the one in PATH, or "" if there is none.
func Helm() string {
	inPath, _ := exec.LookPath("helm")
	return cmp.Or(find("helm-*/bin/helm"), inPath)
}

// Axe returns the path of the script of axe-core, or "" if there is none.
func Axe() string { return find("axe-core-*/node_modules/axe-core/axe.min.js") }

// find returns the match that sorts last. The pattern has a wildcard for the version.
func find(pattern string) string {
	matches, _ := filepath.Glob(filepath.Join(Dir(), pattern)) // fails only for a malformed pattern
	if len(matches) == 0 {
		return ""
	}
	return matches[len(matches)-1]
}
