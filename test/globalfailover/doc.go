// Package globalfailover runs docs/ingress/global-failover.md on three regions of real replicas and Envoys, and fails
// combinations of the parts of one region. Run it as root with "make e2e SUITE=globalfailover".
package globalfailover
