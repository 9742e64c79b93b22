package istio

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// marksWithEffect are the labels and annotations of istio.io/api 1.32 that change which requests arrive, or where, and
// two that do not exist yet.
var marksWithEffect = strings.Fields(`
	alpha.istio.io/canonical-serviceaccounts alpha.istio.io/kubernetes-serviceaccounts
	ambient.istio.io/bypass-inbound-capture ambient.istio.io/dns-capture ambient.istio.io/waypoint-inbound-binding
	gateway.istio.io/name-override gateway.istio.io/service-account inject.istio.io/templates
	istio.io/dataplane-mode istio.io/ingress-use-waypoint istio.io/reroute-virtual-interfaces istio.io/use-waypoint
	istio.io/use-waypoint-canary istio.io/use-waypoint-canary-weight
	networking.istio.io/enable-autoallocate-ip networking.istio.io/exportTo networking.istio.io/gatewayPort
	networking.istio.io/service-type networking.istio.io/traffic-distribution proxy.istio.io/config
	sidecar.istio.io/bootstrapOverride sidecar.istio.io/inject sidecar.istio.io/interceptionMode
	topology.istio.io/network traffic.istio.io/nodeSelector
	traffic.sidecar.istio.io/excludeInboundPorts traffic.sidecar.istio.io/excludeInterfaces
	traffic.sidecar.istio.io/excludeOutboundIPRanges traffic.sidecar.istio.io/excludeOutboundPorts
	traffic.sidecar.istio.io/includeInboundPorts traffic.sidecar.istio.io/includeOutboundIPRanges
	traffic.sidecar.istio.io/includeOutboundPorts traffic.sidecar.istio.io/kubevirtInterfaces
	istio.io/novel novel.istio.io/setting`)

// markedObjects have their labels or annotations in place of %s.
var markedObjects = []string{
	`{apiVersion: v1, kind: Namespace, metadata: {name: shop, %s}}`,
	`{apiVersion: v1, kind: Service, metadata: {name: web, %s}, spec: {selector: {app: web}, ports: [{port: 80}]}}`,
	`{apiVersion: v1, kind: Pod, metadata: {name: web, %s}}`,
	`{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {template: {metadata: {%s}}}}`,
	`{apiVersion: batch/v1, kind: CronJob, metadata: {name: web}, spec: {jobTemplate: {spec: {template: {metadata: {%s}}}}}}`,
	`{apiVersion: networking.istio.io/v1, kind: ServiceEntry, metadata: {name: web, %s}, spec: {}}`,
	`{apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, metadata: {name: web, %s}, spec: {gatewayClassName: istio}}`,
	`{apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, metadata: {name: web}, spec: {gatewayClassName: istio, infrastructure: {%s}}}`,
}

const permissive = "\n---\n{apiVersion: security.istio.io/v1, kind: PeerAuthentication, metadata: {name: a}, spec: {}}"

func TestEveryLabelAndAnnotationWithAnEffectGetsAWarning(t *testing.T) {
	for _, object := range markedObjects {
		for _, place := range []string{"labels", "annotations"} {
			marks := place + ": {" + strings.Join(marksWithEffect, ": x, ") + ": x}"
			result := convert(t, fmt.Sprintf(object, marks)+permissive)
			silent := slices.DeleteFunc(slices.Clone(marksWithEffect), func(name string) bool {
				return slices.ContainsFunc(result.Remarks, func(r Remark) bool { return r.ChangesBehavior && strings.HasSuffix(r.Field, name) })
			})
			if len(silent) > 0 {
				t.Errorf("%s of %s: no warning for %d of them, such as %s", place, object, len(silent), silent[0])
			}
		}
	}
}

func TestWhatIstioWritesOnAPodGetsNoWarning(t *testing.T) {
	const marks = `labels: {security.istio.io/tlsMode: istio, service.istio.io/canonical-name: web, notistio.io/team: a},
  annotations: {istio.io/rev: default, sidecar.istio.io/status: "{}", sidecar.istio.io/proxyCPU: 1, sidecar.istio.io/interceptionMode: REDIRECT,
    traffic.sidecar.istio.io/includeInboundPorts: "*", proxy.istio.io/config: "holdApplicationUntilProxyStarts: true"}`
	if result := convert(t, fmt.Sprintf(markedObjects[2], marks)+permissive); hasWarning(result) {
		t.Error(transcript(result))
	}
}
