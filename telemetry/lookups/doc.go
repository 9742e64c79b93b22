// Package lookups says which names clients look up in DNS. That is all that a replica sees of a plain client.
//
//	dns ─> counter ─> Service ─> top, the page, the metrics and other features
//	                     └─> check: names that are asked for in vain
//
// A lookup is not a call: resolvers cache answers, and clients keep connections. So lookups prove that a service has callers, and
// say nothing about their load. Replicas exchange their counts only when they are asked.
package lookups
