// Package outside tells a team's own DNS provider or CDN whether a region should take the outside traffic of a service.
//
//	provider ─> the team's ingress ─> Server ─> Decide, which asks locality ─> "serve" or "leave"
//	Server ─> counted polls ─> Service ─> the plans and reports of drills
//
// federator writes no DNS records and needs no credentials, because every provider can poll a URL. Only one answer means
// "leave". Every other answer, and the lack of one, must count as "serve", so that losing federator withdraws no region.
package outside
