package ingresscheck

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/federator/federator/ingress"
)

const (
	// expiryStatistic ends the name of Envoy's gauge for each certificate that it has loaded.
	expiryStatistic = "expiration_unix_time_seconds"
	maxMetricsBytes = 16 << 20
)

// filesOf returns the certificates of a Gateway that only its Envoys can read.
func filesOf(g *ingress.Gateway) (certificates []ingress.Certificate) {
	for _, port := range g.Ports {
		for _, l := range port.Listeners {
			certificates = append(certificates, l.Certificates...)
		}
	}
	if g.ClientCertificate != nil {
		certificates = append(certificates, *g.ClientCertificate)
	}
	certificates = slices.DeleteFunc(certificates, func(c ingress.Certificate) bool { return !c.InFiles })
	slices.SortFunc(certificates, func(a, b ingress.Certificate) int { return a.Secret.Compare(b.Secret) })
	return slices.Compact(certificates)
}

// readExpiries asks an Envoy's status port when its certificates expire. It uses no proxy, and follows no redirect.
func readExpiries(ctx context.Context, status netip.AddrPort, of []ingress.Certificate) (map[ingress.Certificate]time.Time, error) {
	url := "http://" + status.String() + "/stats/prometheus?filter=" + expiryStatistic
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	response, err := (&http.Transport{DisableKeepAlives: true, MaxResponseHeaderBytes: 16 << 10}).RoundTrip(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s returned status %d", url, response.StatusCode)
	}
	return parseExpiries(io.LimitReader(response.Body, maxMetricsBytes), of)
}

// series identifies the gauges of a certificate. Envoy puts only the part of its name before the first dot into the
// label, and leaves the rest in the name of the metric.
type series struct{ label, rest string }

func seriesOf(c ingress.Certificate) series {
	label, rest, dotted := strings.Cut(c.SDSName(), ".")
	if dotted {
		rest += "."
	}
	return series{label, strings.NewReplacer(".", "_", "-", "_").Replace(rest)}
}

func parseExpiries(page io.Reader, of []ingress.Certificate) (map[ingress.Certificate]time.Time, error) {
	wanted := map[series]ingress.Certificate{}
	for _, c := range of {
		wanted[seriesOf(c)] = c
	}
	expiries := map[ingress.Certificate]time.Time{}
	lines := bufio.NewScanner(page)
	for lines.Scan() {
		name, labels, _ := strings.Cut(lines.Text(), expiryStatistic+"{")
		_, rest, _ := strings.Cut(name, "_ssl_certificate_")
		labels, value, _ := strings.Cut(labels, "} ")
		_, label, _ := strings.Cut(labels, `envoy_tls_certificate="`)
		label, _, _ = strings.Cut(label, `"`)
		c, isWanted := wanted[series{label, rest}]
		seconds, err := strconv.ParseUint(value, 10, 37) // up to the year 6325, which JSON can still write
		if !isWanted || err != nil {
			continue
		}
		if at := time.Unix(int64(seconds), 0).UTC(); expiries[c].IsZero() || at.Before(expiries[c]) {
			expiries[c] = at
		}
	}
	return expiries, lines.Err()
}
