// Package envoystats turns the statistics that an Envoy sends every few seconds into a report of golden signals. The
// messages are those of OpenTelemetry's metrics service, and have only the changes since the previous one. So a
// replica keeps nothing about a sender, and each message may go to another replica.
//
// Package ir describes the names of the series. Any workload can send messages, and can lie in them.
//
// The counts are not exact. Envoy collects its histograms only on a timer, and waiting for that would delay the exit of each
// short program, so the last seconds of an Envoy are lost. So is the time in which it reaches no replica. Once a minute it
// removes its unused series, and can then miss a request that is the first or the last of its series (envoyproxy/envoy#40395).
// Its metrics port leaves these statistics out, unless the request has ?filter=golden.
package envoystats
