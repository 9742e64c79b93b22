// Package edgefilters turns edge policies into Envoy's filters. Its functions are pure and deterministic.
//
// A changed listener closes its WebSockets, so every listener has the same [Filters], and each of them does nothing
// unless the request's route configures it. What Envoy accepts only in a filter's own configuration, such as the
// providers of tokens, is in the [Extensions], which it fetches by ECDS.
package edgefilters
