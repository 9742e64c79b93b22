// Package promises keeps what was released: whoever uses federator, as a program or
// as a package, can take the next release without changing anything of their own.
//
// The lists in released have a line for every exported name with its type, which also
// says what a field is called in files and output; every command and flag; gRPC call and
// field; kind of Kubernetes object; and metric. A test fails for a line that is no longer
// true.
//
// A test also fails for a new exported Go name outside the folders internal, cmd, test and
// tools, because the next release would make it a promise. Unexport the name, or move it to a
// package under internal. If other modules need it, add it to added.txt as the test prints it:
//
//	federation/catalog.Service.Traffic
//
// Other new things need no line until they are released. At a release, this command adds the
// new lines to released, never removes one, and empties added.txt:
//
//	go test ./test/promises ./cmd/federator -release
package promises
