//go:build !e2e

package envoy

const required = false
