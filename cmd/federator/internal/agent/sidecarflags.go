package agent

import (
	"cmp"
	"strconv"

	"github.com/spf13/pflag"

	"github.com/federator/federator/mesh/inject"
)

// sidecarFlags adds the flags for kubernetes.sidecars. Each defaults to an environment variable, which a manifest can add without
// replacing the config file or the arguments.
func sidecarFlags(f *pflag.FlagSet, o *inject.Options, env func(string) string) {
	f.BoolVar(&o.Enabled, "sidecars", env("FEDERATOR_SIDECARS") == "true", "inject and serve transparent sidecars (env FEDERATOR_SIDECARS=true)")
	f.StringVar(&o.Image, "sidecar-image", env("FEDERATOR_SIDECAR_IMAGE"),
		"federator's image in injected pods (env FEDERATOR_SIDECAR_IMAGE; default: that of this pod)")
	f.StringVar(&o.EnvoyImage, "sidecar-envoy-image", env("FEDERATOR_SIDECAR_ENVOY_IMAGE"),
		"Envoy's image in injected pods (env FEDERATOR_SIDECAR_ENVOY_IMAGE; default: "+inject.DefaultEnvoyImage+")")
	f.StringVar(&o.Capture, "sidecar-capture", env("FEDERATOR_SIDECAR_CAPTURE"),
		"what installs a pod's capture rules: init or cni (env FEDERATOR_SIDECAR_CAPTURE; default: init)")
	port, _ := strconv.Atoi(env(inject.WebhookPortVariable)) // the manifests set a number
	f.IntVar(&o.WebhookPort, "sidecar-webhook-port", port,
		"the port of the admission webhook (env FEDERATOR_SIDECAR_WEBHOOK_PORT; default: 7448)")
}

// overrideSidecars applies the values of sidecarFlags to the settings from the config file.
func overrideSidecars(config *inject.Options, flags inject.Options, flagSet *pflag.FlagSet) {
	if flags.Enabled || flagSet.Changed("sidecars") {
		config.Enabled = flags.Enabled
	}
	config.Image = cmp.Or(flags.Image, config.Image)
	config.EnvoyImage = cmp.Or(flags.EnvoyImage, config.EnvoyImage)
	config.Capture = cmp.Or(flags.Capture, config.Capture)
	config.WebhookPort = cmp.Or(flags.WebhookPort, config.WebhookPort)
}
