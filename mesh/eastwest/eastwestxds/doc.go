// Package eastwestxds configures the Envoys that are gateways between separate networks.
package eastwestxds
