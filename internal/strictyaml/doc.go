// Package strictyaml parses hand-written YAML files strictly. Unknown and repeated keys are errors.
// All errors of a file are reported together, with their lines.
//
// A [Reader] converts YAML nodes into values and collects the errors. Each method takes the node's
// path, such as "spec.at[0]", which starts the error message. A Reader never follows an alias.
//
// [Documents] parses a whole file of documents that have a kind, a name and a spec. It expands
// aliases and merge keys, up to a limit. The package does no I/O.
package strictyaml
