// Package envoystats turns the statistics that an Envoy sends every few seconds into a report of golden signals. The
// messages are those of OpenTelemetry's metrics service, and have only the changes since the previous one. So a
// replica keeps nothing about a sender, and each message may go to another replica.
//
// Package ir describes the names of the series. Any workload can send messages, and can lie in them.
package envoystats
