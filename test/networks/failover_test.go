//go:build e2e

package networks

import (
	"time"
)

func (w *site) remoteFlowsReach(event time.Time, region string) {
	w.Helper()
	for _, f := range w.remoteFlows() {
		w.reaches(event, f, region)
	}
}

// eastFailsOver waits until the clients of west have left east.
func (w *site) eastFailsOver(event time.Time) {
	w.Helper()
	w.remoteFlowsReach(event, "south")
	w.reaches(event, w.flow("west grpc:cart"), "west", "south")
}

func (w *site) repair() {
	w.Helper()
	w.Log("the fault ends")
	w.restore()
	w.checkIsClean()
}

func (w *site) oneGatewayKilled(r *region) {
	began, g := time.Now(), r.gateways[0]
	g.Kill()
	w.recovers(began)
	w.shows(r, "gateway "+g.name+" is unreachable")
	for _, other := range w.regions() {
		if other != r {
			w.shows(other, "gateway "+g.name+" is withdrawn", "path to "+r.name+" is up")
			w.shows(r, "path to "+other.name+" is up", "1 gateways reach "+other.name)
		}
	}
	w.reports(r, "gateway-unreachable")
	w.repair()
}

func (w *site) remotePoolKilled() {
	began := time.Now()
	w.east.killGateways()
	w.eastFailsOver(began)
	w.reaches(began, w.flow("east grpc:cart"), "east")
	w.shows(w.west, "path to east is down", "region east is reachable", "path to south is up")
	w.shows(w.east, "path to west is no-local-gateway", "region west is reachable")
	w.reports(w.west, "path-down")
	w.reports(w.east, "no-ready-gateway")
	w.Logf("status in west:\n%s", w.Admin(w.west.name, "status"))
	w.repair()
	w.undisturbed(began, w.flow("east grpc:checkout"), w.flow("west grpc:stranger"))
}

// pathCut drops the packets between the gateways of west and east. Their replicas stay connected.
func (w *site) pathCut() {
	began := time.Now()
	for _, g := range w.west.gateways {
		g.Machine.CutFrom(w.balancer.host, w.east.gateways[0].Machine, w.east.gateways[1].Machine)
	}
	w.eastFailsOver(began)
	w.reaches(began, w.flow("east grpc:cart"), "east", "south")
	w.shows(w.west, "path to east is down", "region east is reachable", "gateway "+w.west.gateways[0].name+" is ready")
	w.shows(w.south, "path to east is up", "path to west is up")
	w.reports(w.west, "path-down")
	w.repair()
	w.undisturbed(began, w.flow("east grpc:checkout"), w.flow("west grpc:stranger"))
}

// regionDies ends east without a packet to the others. Pods with its addresses live on in west, and must
// not be mistaken for signs of life.
func (w *site) regionDies() {
	began := time.Now()
	w.Must(w.Net.Isolate("east"))
	killReplicas(w.east)
	w.east.killGateways()
	w.east.pods.Kill()
	w.eastFailsOver(began)
	w.shows(w.west, "region east is out", "path to east is down")
	w.shows(w.south, "region east is out")
	w.reports(w.west, "region-out")
	w.repair()
}

func killReplicas(regions ...*region) {
	for _, r := range regions {
		for _, replica := range r.replicas {
			replica.Kill()
		}
	}
}

func (w *site) replicasKilled() {
	began, pods := time.Now(), w.east.podAddresses()
	killReplicas(w.east)
	w.shows(w.west, "region east is control-plane-lost", "path to east is up")
	w.reports(w.west, "region-control-plane-lost")

	w.Log("west finds an unhealthy pod of east through the gateways")
	w.Must(get(w.east.client, "http://"+pods[0]+":8080/fail"))
	w.usesPods(time.Now(), pods[1:]...)
	w.Must(get(w.east.client, "http://"+pods[0]+":8080/recover"))
	w.usesPods(time.Now(), pods...)

	w.Log("all replicas of all regions are down")
	killReplicas(w.west, w.south)
	w.divides(time.Now(), w.flow("west grpc:cart"), byRegion, cartWeights())
	w.repair()
	w.undisturbed(began, w.flows...)
}
