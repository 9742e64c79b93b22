// Package globalfailover runs docs/global-failover.md on three regions of real replicas and Envoys, on loopback
// addresses. Run it with "make e2e SUITE=globalfailover".
package globalfailover
