// Package internal is the folder of what knows nothing of services: utilities, and in api the protobuf definitions with their
// generated code. It imports no other folder.
package internal
