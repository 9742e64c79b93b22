// Package rpc runs gRPC over the authenticated connections of package port, and
// authorizes every call with one table of methods and roles.
//
// [Access] applies that table. Its interceptors also give every call a deadline, panic
// recovery, rate-limited logging of failures, and metrics. [NewServers] creates servers
// with these interceptors, and [Client] creates a client. A method gets its caller from
// [PeerOf], and the fields for the audit trail from [Actor] and [Origin].
//
// [Error] and [Reason] carry machine-readable error reasons across a connection.
package rpc
