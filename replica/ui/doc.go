// Package ui serves the web page of "federator ui" on loopback.
//
//	catalog, health, loadreport ─> live (in the replica) ═ gRPC streams ═> ui (in the command line) ─> browser
//
// The server is a client of the operator API, with the credentials of the user who started it. The
// browser never reaches that API itself. It can only subscribe to the topics in topics.go and make
// the calls in calls.go, and none of them returns a key or a token.
//
// Each visible tab holds one request to /api/watch, which streams the topics of its view as lines
// of JSON. Tabs that show the same topic share one stream from the agent. The page itself is in
// static: plain JavaScript modules that are embedded as they are.
package ui
