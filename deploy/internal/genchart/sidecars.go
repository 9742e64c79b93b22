package main

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/federator/federator/deploy"
	"github.com/federator/federator/mesh/inject"
)

const (
	// sidecars may be missing after helm upgrade --reuse-values.
	sidecars       = "(default dict $.Values.sidecars)"
	hasSidecars    = `dig "enabled" false ` + sidecars
	captureMode    = `dig "capture" "init" ` + sidecars
	webhookPort    = `int (dig "webhookPort" 7448 ` + sidecars + ")"
	hasHostNetwork = "and (" + hasSidecars + `) (dig "webhookHostNetwork" false ` + sidecars + ")"
	hasCNI         = "and (" + hasSidecars + ") (eq (" + captureMode + `) "cni")`
)

// sidecarTemplates returns the templates of the objects for the host's network, by "KIND NAME".
func sidecarTemplates() (map[string]string, error) {
	objects, err := renderLines(deploy.Values{Sidecars: inject.Installation{Enabled: true, HostNetwork: true}})
	templates := map[string]string{}
	for id, lines := range objects {
		if strings.HasSuffix(id, " "+inject.HostNetworkPolicyName) {
			templates[id] = conditional(hasHostNetwork, strings.Join(lines, ""), "")
		}
	}
	return templates, err
}

// markSelectors puts a placeholder into the namespaceSelector of each webhook in an object. The result replaces the
// placeholders with calls of the template federator.namespaceSelector.
func markSelectors(o object) (*strings.Replacer, error) {
	webhooks, _ := o["webhooks"].([]any) // other kinds have none
	var replacements []string
	for i, w := range webhooks {
		webhook := w.(object)
		selector, err := json.Marshal(webhook["namespaceSelector"])
		if err != nil {
			return nil, err
		}
		format := strings.ReplaceAll(string(selector), `"`+releaseNamespace+`"`, "%q")
		call := fmt.Sprintf("{{ include \"federator.namespaceSelector\" (list %q (printf `%s` $.Release.Namespace)) }}", webhook["name"], format)
		placeholder := fmt.Sprintf("CHART_SELECTOR_%d_", i)
		webhook["namespaceSelector"] = placeholder
		replacements = append(replacements, placeholder, call)
	}
	return strings.NewReplacer(replacements...), nil
}
