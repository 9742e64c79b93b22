// Package traffic defines routes and traffic policies as plain values, and merges them into the
// configuration of one service. All functions are pure.
//
// Operators and Kubernetes clusters write objects. The catalog decodes each with [Decode], and
// calls [Merge] with the objects that concern a service. The result is a [Config], which xDS
// translates for its clients, and whose [Split] values package locality applies for all clients.
// [Status] values say what became of each object.
//
// Each kind of route or policy is declared in package policy, and has one of the [Decoders].
//
// The package is below the catalog, so that every reader of the catalog enforces the same rules.
package traffic
