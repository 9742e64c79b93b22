// Package translate has what the translators share: the [Translator] and [Builder] interfaces, encoded
// resources, and the parts of routes, clusters and access rules that gRPC and Envoy read alike.
//
// The packages below it configure one kind of client each. They are pure: a builder's result depends only on
// its own fields and on the view. Only an ingress gateway gets keys, those of its own listeners. The bootstrap names
// the files of every other key and trust bundle.
//
// testdata has the complete configuration that each kind of client gets for about thirty inputs.
package translate
