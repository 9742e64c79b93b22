// Package version identifies the running build of federator.
package version

import (
	"regexp"
	"runtime/debug"
	"strings"
)

// Release is the version of this source tree. It ends in "-dev" between releases.
const Release = "0.9.0-dev"

// commit is set by "make build" and by the image builder, with the linker's -X flag. It is a Git
// commit hash, followed by "-dirty" if the work tree had uncommitted changes. The Go toolchain
// records the same facts, but not with -buildvcs=false.
var commit string

// Commit returns the commit of this program. It is empty if the build recorded none, as with "go run".
func Commit() string {
	info, _ := debug.ReadBuildInfo()
	return findSource(commit, info).String()
}

// Build returns the string that identifies this build in a replica's record. Builds between
// two releases share a version, so theirs includes the commit: "0.4.0-dev+84fad6d2c1ab".
func Build() string {
	info, _ := debug.ReadBuildInfo()
	return findSource(commit, info).build(Release)
}

// source identifies the source code of a build.
type source struct {
	commit   string
	modified bool
}

// pseudoVersion matches the end of the version that "go install MODULE@COMMIT" records.
var pseudoVersion = regexp.MustCompile(`[-.]\d{14}-([0-9a-f]{12})$`)

// findSource prefers the commit set by the linker to the build information, which may be nil.
func findSource(linked string, info *debug.BuildInfo) (s source) {
	s.commit, s.modified = strings.CutSuffix(linked, "-dirty")
	if linked != "" || info == nil {
		return s
	}
	if m := pseudoVersion.FindStringSubmatch(info.Main.Version); m != nil {
		s.commit = m[1]
	}
	for _, setting := range info.Settings {
		switch setting.Key {
		case "vcs.revision":
			s.commit = setting.Value
		case "vcs.modified":
			s.modified = setting.Value == "true"
		}
	}
	return s
}

func (s source) String() string {
	if s.modified {
		return s.commit + " (modified)"
	}
	return s.commit
}

func (s source) build(release string) string {
	if s.commit == "" || !s.modified && !strings.HasSuffix(release, "-dev") {
		return release
	}
	build := release + "+" + s.commit[:min(len(s.commit), 12)]
	if s.modified {
		build += ".modified"
	}
	return build
}
