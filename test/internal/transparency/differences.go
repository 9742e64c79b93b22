package transparency

import "slices"

// Traits say what a path does with traffic. They select the differences that it may show.
type Traits uint

// The traits. A path that only passes TCP connections on has none.
const (
	// ReadsHTTP is true of the HTTP port, of --serve in HTTP mode, and of sidecars on an HTTP port.
	ReadsHTTP Traits = 1 << iota
	// RoutesByHost is true of the HTTP port, and of the HTTP listener of an ingress gateway.
	RoutesByHost
	// RecordsCalls is true of the HTTP port for a service with a TelemetryPolicy.
	RecordsCalls
	// TerminatesTLS is true of --serve with mTLS, and of a sidecar on a port with a policy.
	TerminatesTLS
	// CrossesGateways is true of a path to another network.
	CrossesGateways
	// FacesInternet is true of the HTTP listener of an ingress gateway.
	FacesInternet
	// BetweenSidecars is true if both ends have a sidecar. Their TLS carries a half-close through gateways.
	BetweenSidecars

	// ThroughEgressGateway are the traits of a TCP port of an external service with via.
	ThroughEgressGateway = CrossesGateways | TerminatesTLS
)

// difference is one way in which a path may differ from a direct connection.
type difference struct {
	// It applies to the paths that have the trait on, and not the trait unless.
	on, unless Traits
	// what is its row in the manual, which links here for why.
	what, why string
	// changes is a regular expression for the changes that it allows in every case, each written as
	// "ASPECT: DIRECT VALUE => VALUE THROUGH THE PATH".
	changes string
	// outcomes holds, by the name of a case, what must be seen in place of the direct result.
	outcomes map[string]observations
}

// Patterns for [difference.changes].
const (
	added   = `( spelling)?: \(absent\) => .*`
	removed = `( spelling)?: .* => \(absent\)`
)

func status(code string) observations { return observations{"response 1 status": code} }

// emptyData is what [record.noteData] records for a transfer that ends normally without data.
const emptyData = "0 bytes, e3b0c442"

func differences() []difference {
	return slices.Concat(changedMessages(), refusedMessages(), changedConnections(), atIngress())
}

func changedMessages() []difference {
	return []difference{
		{
			on:   ReadsHTTP,
			what: "`Connection`, `Keep-Alive` and `Proxy-Connection` are replaced, and so are the HTTP version 1.0 and the framing of a body.",
			why:  "They describe one connection. Envoy has its own connections to servers, and shares them among clients.",
			changes: `.* header (connection|keep-alive|proxy-connection|transfer-encoding)( spelling)?: .*|.* version: .*|` +
				`.* header content-length( spelling: .*(\(absent\) => .*|=> \(absent\))|: \(absent\) => 0|: 0 => \(absent\))`,
		},
		{
			on:      ReadsHTTP,
			what:    "A request without `X-Forwarded-Proto` gets one, and a response without `Date` or a reason phrase gets one.",
			why:     "Envoy always adds them.",
			changes: `(request . header x-forwarded-proto|.*response . header date)` + added + `|response . reason:  => OK`,
		},
		{
			on:      RecordsCalls,
			what:    "A request gets `x-federator-source-region`, an `x-request-id` if it has none, and with tracing a `traceparent`.",
			why:     "They connect the [logs and spans](../operate/telemetry.md) of client and server.",
			changes: `request . header (x-federator-source-region|x-request-id)` + added,
		},
		{
			on:      ReadsHTTP,
			what:    "The request headers that control Envoy, such as `x-envoy-retry-on`, are removed. So is a `Referer` that is not a valid URL.",
			why:     "A caller must not override routes and policies. Envoy has no setting for `Referer`.",
			changes: `request . header (x-envoy-[-a-z]+|referer)` + removed,
		},
		{
			on:      ReadsHTTP,
			what:    "The names of HTTP/1.1 trailers arrive in lower case.",
			why:     "Envoy keeps the case only for headers.",
			changes: `.* trailer [-a-z]+ spelling: .* => [-a-z]+`,
		},
		{
			on:       ReadsHTTP,
			what:     "A request target that is a whole URL arrives as its path, with its host in `Host`.",
			why:      "Envoy acts as the proxy that such a request is meant for.",
			outcomes: map[string]observations{"absolute form": {"request 1 target": "/a?b", "response 1 status": "200"}},
		},
		{
			on:      RoutesByHost,
			what:    "A dot at the end of the host is removed.",
			why:     "Both spellings name the same service.",
			changes: `request . header host: .*\. => .*` + Namespace,
		},
		{
			on: ReadsHTTP, unless: RoutesByHost,
			what:     "An HTTP/1.0 request without `Host` arrives with `Host: localhost`.",
			why:      "Envoy sends HTTP/1.1, which requires that header.",
			outcomes: map[string]observations{"HTTP/1.0 without a host": {"request 1 header host": "localhost", "response 1 status": "200"}},
		},
		{
			on:       ReadsHTTP,
			what:     "Only the first interim response, such as 102 or 103, arrives.",
			why:      "Envoy has no setting for this.",
			outcomes: map[string]observations{"several interim responses": {"interim response 1 status": "102", "response 1 status": "200"}},
		},
		{
			on: ReadsHTTP,
			what: "A connection can be upgraded only to `websocket`, `SPDY/3.1` and `tcp`. " +
				"Other offers, such as `h2c` and `TLS/1.2`, are removed, and the request is served without them.",
			why:      "Envoy needs a list of protocols. After an upgrade to HTTP/2 or TLS, requests would bypass routes and access policies.",
			changes:  `(request|response) . header (upgrade|http2-settings)` + removed,
			outcomes: map[string]observations{"upgrade to DERP": status("426")},
		},
		{
			on:       ReadsHTTP,
			what:     "If a server declines an upgrade to WebSocket, its response arrives without the body.",
			why:      "Envoy ends the exchange after the headers.",
			outcomes: map[string]observations{"declined upgrade to websocket": {"response 1 status": "401", "response 2 status": "401"}},
		},
	}
}

func refusedMessages() []difference {
	return []difference{
		{
			on:       RoutesByHost,
			what:     "An HTTP/1.0 request without `Host` gets 404.",
			why:      "The host selects the service.",
			outcomes: map[string]observations{"HTTP/1.0 without a host": status("404")},
		},
		{
			on:       ReadsHTTP,
			what:     "`OPTIONS *` and `CONNECT` get 404.",
			why:      "Routes and access policies need a path.",
			outcomes: map[string]observations{"OPTIONS *": status("404"), "CONNECT": status("404")},
		},
		{
			on:   ReadsHTTP,
			what: "A request target with a `#`, or with a character that is not ASCII, gets 400.",
			why:  "HTTP requires percent-encoding for both.",
			outcomes: map[string]observations{
				"fragment in the target": status("400"), "UTF-8 in the path": status("400"), "UTF-8 in the query": status("400"),
			},
		},
		{
			on:       ReadsHTTP,
			what:     "A request with a transfer coding other than `chunked` gets 501.",
			why:      "Envoy supports no other. `Content-Encoding` is not affected.",
			outcomes: map[string]observations{"compressed transfer coding": status("501")},
		},
		{
			on:   ReadsHTTP,
			what: "A message may have 10,000 headers and 1 MiB of them, and one header of HTTP/2 256 KiB. A request's headers must arrive in 60 s.",
			why:  "These limits protect Envoy's memory. Common servers have lower ones.",
		},
	}
}

func changedConnections() []difference {
	notRepeated := observations{"response 2 status": "503", "request 3 method": absent}
	return []difference{
		{
			on:   ReadsHTTP,
			what: "If a server closes its connection without answering a request that is not idempotent, such as a POST, the client gets 503.",
			why:  "The server may have acted on it. Envoy [repeats](#repeated-requests) only idempotent requests.",
			outcomes: map[string]observations{
				"idle connection closes during POST": notRepeated, "idle connection closes during PATCH": notRepeated,
			},
		},
		{
			on:       ReadsHTTP,
			what:     "A client that half-closes its connection before the response gets none.",
			why:      "Envoy takes that for a cancelled request.",
			outcomes: map[string]observations{"half-close after the request": status(absent)},
		},
		{
			on:   ReadsHTTP,
			what: "Envoy closes an HTTP/1.1 connection after a response that comes before the end of the request.",
			why:  "It cannot pass on the rest. A client that reads only after it has sent everything may get a write error instead.",
		},
		{
			on:   ReadsHTTP,
			what: "An HTTP/2 stream is reset if its response is complete and the client reads nothing of it for 5 minutes.",
			why:  "The response would otherwise stay in Envoy's memory.",
		},
		{
			on: TerminatesTLS, unless: ReadsHTTP,
			what:     "A TCP reset arrives as a normal end of the connection.",
			why:      "The connection passes through a second listener inside Envoy, which loses resets.",
			outcomes: map[string]observations{"client resets": {"upload": emptyData}, "server resets": {"download": emptyData}},
		},
		{
			on: CrossesGateways, unless: BetweenSidecars,
			what:     "If a server half-closes its connection, the client can send nothing more. The server gets a reset.",
			why:      "Envoy ends the whole tunnel ([envoyproxy/envoy#47378](https://github.com/envoyproxy/envoy/pull/47378)).",
			outcomes: map[string]observations{"server half-closes first": {"download": emptyData, "upload": broken}},
		},
		{
			on:   CrossesGateways,
			what: "If a server closes its connection while the client is more than 16 MiB behind, the client may get a reset.",
			why:  "The same. Envoy drops what does not fit into its buffer.",
		},
		{
			on:   CrossesGateways,
			what: "If a client's reset immediately follows its data, the server may see a normal end of the connection first.",
			why:  "Envoy ends the connection normally when it can write all data that it still holds.",
		},
	}
}

func atIngress() []difference {
	target := func(seen string) observations {
		return observations{"request 1 target": seen, "response 1 status": "200"}
	}
	return []difference{
		{
			on: FacesInternet,
			what: "A request gets `X-Forwarded-For`, `X-Forwarded-Proto` and `x-envoy-external-address`. The client's own forwarding headers " +
				"are removed, and so is `X-Forwarded-Client-Cert`.",
			why: "Anybody can forge them.",
			changes: `request . header (x-forwarded-(for|proto)|x-envoy-external-address)( spelling)?: .*|` +
				`request . header (forwarded|x-forwarded-(host|port|client-cert)|x-real-ip)` + removed,
		},
		{
			on:      FacesInternet,
			what:    "A request header with `_` in its name is removed.",
			why:     "Many frameworks read `X_Forwarded_For` as `X-Forwarded-For`.",
			changes: `request . header [-a-z]*_[-_a-z]*` + removed,
		},
		{
			on:   FacesInternet,
			what: "Dot segments and repeated slashes are removed from a path, and punctuation is percent-encoded. An escaped slash is redirected.",
			why:  "The gateway and the server must agree on the path, or a request could pass the policy of another route.",
			outcomes: map[string]observations{
				"dot segments and empty segments": target("/a/c/"),
				"path parameters":                 target("/b"),
				"punctuation in the target":       target(`/a%7Cb/[c]/%7Bd%7D/%5E%22%3C%3E/%60?a[]={"b":1}|?/`),
			},
		},
		{
			on:   FacesInternet,
			what: "A request with an unregistered method, or with `%00` in its path, gets 400.",
			why:  "Envoy's security releases do not cover other methods, and such a path cannot be normalised.",
			outcomes: map[string]observations{
				"custom method": status("400"), "method in lower case": status("400"), "percent-encoding": status("400"),
			},
		},
		{
			on:   FacesInternet,
			what: "A request may have 256 headers and 64 KiB of them, which must arrive in 30 s. A larger one gets 431, or in HTTP/2 a reset.",
			why:  "These limits protect Envoy's memory.",
			outcomes: map[string]observations{
				"long target": status("431"), "many request headers": status("431"), "large request header": status("431"),
				"HTTP/2 with many headers": status(absent), "HTTP/2 with large headers": status(absent),
			},
		},
	}
}
