// Package globalfailover runs docs/global-failover.md on three regions of real replicas and Envoys, on loopback
// addresses. It runs with "make e2e-global-failover".
package globalfailover
