package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/federator/federator/catalog/kubenames"
	"github.com/federator/federator/deploy"
	"github.com/federator/federator/mesh/inject"
)

const hasNodeDaemon = "$.Values.nodeDaemon"

// nodeTemplates returns the templates of the objects that the node daemon and the capture mode cni share, by "KIND NAME". Each has the
// lines for both, and omits those of the one that is off.
func nodeTemplates() (map[string]string, error) {
	cni := inject.Installation{Enabled: true, Capture: inject.CaptureCNI}
	both, err := renderLines(deploy.Values{Sidecars: cni, NodeDaemon: true})
	if err != nil {
		return nil, err
	}
	onlyCNI, err := renderLines(deploy.Values{Sidecars: cni})
	if err != nil {
		return nil, err
	}
	onlyDaemon, err := renderLines(deploy.Values{NodeDaemon: true})
	if err != nil {
		return nil, err
	}
	templates := map[string]string{}
	for id := range onlyCNI {
		if !strings.HasSuffix(id, " "+kubenames.NodeDaemon) {
			continue
		}
		changes := slices.Concat(diff(both[id], onlyCNI[id], not(hasNodeDaemon)), diff(both[id], onlyDaemon[id], not(hasCNI)))
		template, err := merge(both[id], changes)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", id, err)
		}
		templates[id] = conditional("or "+hasNodeDaemon+" ("+hasCNI+")", template, "")
	}
	return templates, nil
}
