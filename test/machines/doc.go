// Package machines tests "federator run" and "federator register" with real processes. The tests that take long or need
// root run with "make e2e SUITE=machines FULL=1".
package machines
