// Package yamlfile reads the YAML and JSON files of users, strictly and in bounded memory. It does no I/O.
//
// [Parse] turns a file into nodes. The YAML library builds a node of about 200 bytes for every value before its caller can
// refuse one, and it leaves aliases and merge keys to the caller. So Parse refuses a file with too many values before it
// parses it, and expands aliases and merge keys up to a limit.
//
// A [Reader] converts nodes into values. Unknown and repeated keys are errors, and all errors of a file are reported together,
// with their lines. Each method takes the node's path, such as "spec.at[0]", which starts the error message.
//
// [Documents] does both for a file of documents that have a kind, a name and a spec.
package yamlfile
