// Package monitoring tests the Prometheus rules and the Grafana dashboards in deploy/monitoring.
package monitoring
