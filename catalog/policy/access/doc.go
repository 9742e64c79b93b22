// Package access decides who may call a service. All functions are pure.
//
// The catalog decodes each stored [Policy] into an [Object], and keeps them in a [Set].
// [Set.Decide] explains the decision for one request. [Set.Compile] turns the same policies into
// the [Table] that one server enforces, which xDS translates.
//
// A request is allowed if no deny rule matches it, and every layer allows it. The admins' policies
// are one layer and those of each Kubernetes cluster another, so a cluster can only narrow access.
// A layer allows a request if one of its allow rules matches, or if it has neither allow rules nor
// a default deny. Package precedence says how the defaults of the federation join these layers.
//
// A fact that a server cannot establish matches every deny rule and no allow rule. That applies to
// the caller on a plaintext port, to an ambiguous path, and to the port of a service that is not
// exported.
package access
