package envoy

import (
	"fmt"
	"slices"

	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	headermutationv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_mutation/v3"
	routerv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/router/v3"
	codecv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/upstream_codec/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	earlyv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/http/early_header_mutation/header_mutation/v3"

	"github.com/federator/federator/xds/translate"
)

// Envoy's OpenTelemetry tracer knows only the traceparent header of W3C. So B3 is translated to it before the tracer
// reads a request, and back after the router has written its own span into it. A CEL expression that fails, for example
// on a missing header, sets no header.

// propagateB3 modifies an HTTP filter that has a tracer.
func propagateB3(m *hcmv3.HttpConnectionManager) {
	read := translate.Extension("read_b3", &earlyv3.HeaderMutation{Mutations: readB3()})
	m.EarlyHeaderMutationExtensions = append(m.EarlyHeaderMutationExtensions, read)

	last := len(m.HttpFilters) - 1
	var router routerv3.Router
	_ = m.HttpFilters[last].GetTypedConfig().UnmarshalTo(&router) // the last filter is always one
	if len(router.UpstreamHttpFilters) == 0 {
		router.UpstreamHttpFilters = []*hcmv3.HttpFilter{translate.HTTPFilter("codec", &codecv3.UpstreamCodec{})}
	}
	write := &headermutationv3.HeaderMutation{Mutations: &headermutationv3.Mutations{RequestMutations: writeB3()}}
	router.UpstreamHttpFilters = slices.Insert(router.UpstreamHttpFilters, 0, translate.HTTPFilter("write_b3", write))
	m.HttpFilters[last] = translate.HTTPFilter(m.HttpFilters[last].GetName(), &router)
}

// readB3 converts the single header, which takes precedence, or else the separate ones, which it first joins to that form.
func readB3() []*mutationv3.HeaderMutation {
	const (
		joinedHeader = "x-federator-b3"
		sampled      = `'x-b3-flags' in request.headers && request.headers['x-b3-flags'] == '1' || ` +
			`'x-b3-sampled' in request.headers && request.headers['x-b3-sampled'] in ['1', 'true']`
		joined = `%REQ(x-b3-traceid)%-%REQ(x-b3-spanid)%-%CEL(` + sampled + ` ? '1' : '0')%`
	)
	return slices.Concat(appendHeader(joinedHeader, joined), parentFrom("b3"), parentFrom(joinedHeader), removeHeader(joinedHeader))
}

// parentFrom sets a missing traceparent from a header with the value TRACE-SPAN[-SAMPLED]. A trace ID of 64 bits gets
// leading zeros. Envoy's CEL can neither join strings nor count repetitions in a long pattern.
func parentFrom(header string) []*mutationv3.HeaderMutation {
	value := "request.headers['" + header + "']"
	ids := func(before, after string) string {
		return fmt.Sprintf(`re.extract(%s, r'^([0-9a-f]+-[0-9a-f]+)(-.*)?$', r'%s\1%s')`, value, before, after)
	}
	parent := func(zeros string) string {
		return fmt.Sprintf(`(%s.matches(r'^\w+-\w+-[1d]') ? %s : %s)`, value, ids("00-"+zeros, "-01"), ids("00-"+zeros, "-00"))
	}
	expression := fmt.Sprintf(`size(%[1]s) == 49 ? %s : size(%[1]s) == 33 ? %[3]s : ''`, ids("", ""), parent(""), parent("0000000000000000"))
	mutations := appendHeader("traceparent", "%CEL("+expression+")%")
	mutations[0].GetAppend().AppendAction = corev3.HeaderValueOption_ADD_IF_ABSENT
	return mutations
}

func removeHeader(name string) []*mutationv3.HeaderMutation {
	return []*mutationv3.HeaderMutation{{Action: &mutationv3.HeaderMutation_Remove{Remove: name}}}
}

// writeB3 sets both forms, because a program may forward either.
func writeB3() []*mutationv3.HeaderMutation {
	from := func(name, parts string) []*mutationv3.HeaderMutation {
		const format = `%%CEL(re.extract(request.headers['traceparent'], r'^00-(\w+)-(\w+)-0([01])$', r'%s'))%%`
		return appendHeader(name, fmt.Sprintf(format, parts))
	}
	outdated := removeHeader("x-b3-parentspanid")
	return slices.Concat(outdated, from("x-b3-traceid", `\1`), from("x-b3-spanid", `\2`), from("x-b3-sampled", `\3`), from("b3", `\1-\2-\3`))
}
