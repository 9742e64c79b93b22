// Package e2e tests the built binary from outside: real processes on loopback
// addresses, the real command line, real DNS. Each test is one part of what the
// federation promises, and says which in its name.
//
// Run it with "make e2e SUITE=e2e". FULL=1 adds the tests that wait for a minute or more, and -short
// leaves only the quickest. FEDERATOR_BINARY names a binary to test instead of building one.
package e2e
