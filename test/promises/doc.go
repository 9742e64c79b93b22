// Package promises finds changes that break the programs and scripts of the last release's users.
//
// The lists in released have a line for every command and flag, gRPC call and field, kind of Kubernetes object, and metric.
// A test fails for a line that is no longer true. If the break helps users, remove the line, and write the upgrade step into
// CHANGELOG.md.
//
// New things need no line until they are released. At a release, this command adds them:
//
//	go test ./test/promises ./cmd/federator -release
package promises
