// Package envoystats turns the statistics that an Envoy sends every few seconds into a report of golden signals. The
// messages are those of OpenTelemetry's metrics service, and have only the changes since the previous one. So a
// replica keeps nothing about a sender, and each message may go to another replica.
//
// The sidecars of release 0.6.0 send these full messages in a reduced form. A replica decodes both forms into the same series, and
// only then validates them.
//
// Package ir describes the names of the series. Any workload can send messages, and can lie in them.
package envoystats
