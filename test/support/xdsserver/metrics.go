package xdsserver

import metricsv1 "go.opentelemetry.io/proto/otlp/metrics/v1"

// ExportMethod is the gRPC method to which Envoy sends [Metrics].
const ExportMethod = "/opentelemetry.proto.collector.metrics.v1.MetricsService/Export"

const delta = metricsv1.AggregationTemporality_AGGREGATION_TEMPORALITY_DELTA

// Metrics returns a message with golden signals, as Envoy sends it.
func Metrics(all ...*metricsv1.Metric) *metricsv1.MetricsData {
	return &metricsv1.MetricsData{ResourceMetrics: []*metricsv1.ResourceMetrics{{ScopeMetrics: []*metricsv1.ScopeMetrics{{Metrics: all}}}}}
}

// Histogram, Counter and Gauge return one series of [Metrics].
func Histogram(name string, bounds []float64, counts []uint64) *metricsv1.Metric {
	points := []*metricsv1.HistogramDataPoint{{ExplicitBounds: bounds, BucketCounts: counts}}
	histogram := &metricsv1.Histogram{AggregationTemporality: delta, DataPoints: points}
	return &metricsv1.Metric{Name: name, Data: &metricsv1.Metric_Histogram{Histogram: histogram}}
}

func Counter(name string, n int64) *metricsv1.Metric {
	sum := &metricsv1.Sum{AggregationTemporality: delta, DataPoints: number(n)}
	return &metricsv1.Metric{Name: name, Data: &metricsv1.Metric_Sum{Sum: sum}}
}

func Gauge(name string, n int64) *metricsv1.Metric {
	return &metricsv1.Metric{Name: name, Data: &metricsv1.Metric_Gauge{Gauge: &metricsv1.Gauge{DataPoints: number(n)}}}
}

func number(n int64) []*metricsv1.NumberDataPoint {
	return []*metricsv1.NumberDataPoint{{Value: &metricsv1.NumberDataPoint_AsInt{AsInt: n}}}
}
