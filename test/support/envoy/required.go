//go:build e2e

package envoy

// required makes a test fail without Envoy, so that a suite cannot pass by skipping.
const required = true
