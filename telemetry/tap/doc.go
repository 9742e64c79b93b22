// Package tap samples the live requests that the Envoys of one replica see.
//
// Each HTTP filter has an access log that a runtime key turns on. While a tap runs, the [Hub] gives the Envoys
// that key with a sampling rate, and passes their entries to the taps that match. An Envoy that loses its replica
// gets the keys of the next one, so no log stays on.
package tap
