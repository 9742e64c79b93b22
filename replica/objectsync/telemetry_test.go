package objectsync

import "testing"

func TestATelemetryPolicyGetsItsStatus(t *testing.T) {
	scenario(t, conditions{}, func(h *harness) {
		h.apply("TelemetryPolicy", "shop/all", `{tracing: {collector: {service: "otel.monitoring:4317"}}}`)
		h.apply("TelemetryPolicy", "empty/all", `{accessLog: {}}`)
		h.apply("TelemetryPolicy", "shop/invalid", `{tracing: {collector: {address: nowhere}}}`)
		h.settle()
		h.expectStatus("TelemetryPolicy", "shop/all", "Accepted=True", "the program sets up OpenTelemetry itself", "spans are dropped")
		h.expectStatus("TelemetryPolicy", "empty/all", "Accepted=False TargetNotFound")
		h.expectStatus("TelemetryPolicy", "shop/invalid", "Accepted=False UnsupportedValue")
	})
}
