// Package tracingexample is the example of docs/operate/telemetry.md: a gRPC program that joins Envoy's traces.
// The tests in test/traffic run it.
package tracingexample

import (
	"context"

	"go.opentelemetry.io/contrib/instrumentation/google.golang.org/grpc/otelgrpc"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracegrpc"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/sdk/resource"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"google.golang.org/grpc"
)

// NewProvider sends a program's spans to a collector at HOST:PORT. Shut it down before exiting.
func NewProvider(ctx context.Context, collector, service, region string) (*sdktrace.TracerProvider, error) {
	exporter, err := otlptracegrpc.New(ctx, otlptracegrpc.WithEndpoint(collector), otlptracegrpc.WithInsecure())
	if err != nil {
		return nil, err
	}
	program := resource.NewSchemaless(attribute.String("service.name", service), attribute.String("cloud.region", region))
	return sdktrace.NewTracerProvider(sdktrace.WithBatcher(exporter), sdktrace.WithResource(program)), nil
}

// Options make clients send the W3C trace context, and servers continue it.
func Options(provider *sdktrace.TracerProvider) (grpc.DialOption, grpc.ServerOption) {
	options := []otelgrpc.Option{otelgrpc.WithTracerProvider(provider), otelgrpc.WithPropagators(propagation.TraceContext{})}
	return grpc.WithStatsHandler(otelgrpc.NewClientHandler(options...)), grpc.StatsHandler(otelgrpc.NewServerHandler(options...))
}
