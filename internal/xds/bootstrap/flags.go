package bootstrap

import "github.com/federator/federator/internal/xds/envoyprocess"

// EnvoyFlags returns the command-line flags for an Envoy with a bootstrap of [Config.Envoy] or [Config.Sidecar].
func EnvoyFlags() []string { return envoyprocess.Flags() }

// GatewayFlags returns the command-line flags for an Envoy with a bootstrap of [Config.Gateway].
func GatewayFlags() []string { return envoyprocess.GatewayFlags() }

// IngressFlags returns the command-line flags for an Envoy with a bootstrap of [Config.Ingress].
func IngressFlags() []string { return envoyprocess.IngressFlags() }
