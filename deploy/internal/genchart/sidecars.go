package main

import (
	"strings"

	"github.com/federator/federator/deploy"
	"github.com/federator/federator/internal/sidecar/inject"
)

const (
	// sidecars may be missing after helm upgrade --reuse-values.
	sidecars     = "(default dict $.Values.sidecars)"
	hasSidecars  = `dig "enabled" false ` + sidecars
	captureMode  = `dig "capture" "init" ` + sidecars
	hasDaemonSet = "and (" + hasSidecars + ") (eq (" + captureMode + `) "cni")`
)

// daemonSetTemplates returns the templates of the objects for the capture mode cni, by "KIND NAME".
func daemonSetTemplates() (map[string]string, error) {
	objects, err := renderLines(deploy.Values{Sidecars: inject.Installation{Enabled: true, Capture: inject.CaptureCNI}})
	templates := map[string]string{}
	for id, lines := range objects {
		if strings.HasSuffix(id, " "+inject.DaemonSetName) {
			templates[id] = conditional(hasDaemonSet, strings.Join(lines, ""), "")
		}
	}
	return templates, err
}
