// Package objectapi reads and writes the region's objects in the name of operators.
//
// A [Store] is what every call of an operator reads and writes through. The [Service] serves "federator apply", "get" and
// "delete" for the kinds of a registry, and knows none of them by name:
//
//	request ──> roles, validation ──> each kind's [Handler], on a store that only records ──> diff
//	                                   └──> review ──> one Raft command ──> the warnings of each [Feature] ──> response
//
// A dry run stops before the Raft command. A kind that is only stored needs no handler.
package objectapi
