package policykinds

import (
	"cmp"
	"fmt"
	"reflect"
	"strings"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/kinds"
)

// This file has the cells of the tables that "federator get" prints.

func routeParents(r traffic.Route) string {
	var parents []string
	for _, p := range r.Parents {
		switch {
		case p.Port != 0:
			parents = append(parents, fmt.Sprint(p.Service.Name, ":", p.Port))
		case p.PortName != "":
			parents = append(parents, p.Service.Name+":"+p.PortName)
		default:
			parents = append(parents, p.Service.Name)
		}
	}
	for _, p := range r.Gateways {
		parents = append(parents, p.String())
	}
	return kinds.Commas(parents, "")
}

// routeBackends names each backend once, with its weight where a rule has several.
func routeBackends(r traffic.Route) string {
	var backends []string
	for _, rule := range r.Rules {
		for _, b := range rule.Backends {
			text := b.Service.String()
			if len(r.Parents) > 0 && b.Service.Namespace == r.Parents[0].Service.Namespace {
				text = b.Service.Name
			}
			if len(rule.Backends) > 1 {
				text += fmt.Sprint("=", b.Weight)
			}
			backends = lists.AppendNew(backends, text)
		}
	}
	return kinds.Commas(backends, "none")
}

func grantSources(g traffic.Grant) string {
	var from []string
	for _, f := range g.From {
		from = append(from, f.Kind.StoredAs()+"/"+f.Namespace)
	}
	return kinds.Commas(from, "")
}

func grantTargets(g traffic.Grant) string {
	var to []string
	for _, t := range g.To {
		switch {
		case t.Kind != "":
			to = append(to, t.Kind.StoredAs()+"/"+cmp.Or(t.Name, "*"))
		case t.Name == "":
			return "all services"
		default:
			to = append(to, t.Name)
		}
	}
	return kinds.Commas(to, "")
}

func policyTargets(p traffic.Policy) string {
	var names []string
	for _, t := range p.TargetRefs {
		names = append(names, strings.TrimSuffix(strings.ToLower(t.Kind)+"/"+t.Name+"/"+t.SectionName, "/"))
	}
	return kinds.Commas(names, "")
}

func policySections(p traffic.Policy) string {
	var names []string
	for field, section := range reflect.ValueOf(p.Settings).Fields() {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		if !section.IsZero() {
			names = append(names, name)
		}
	}
	return kinds.Commas(names, "")
}

func telemetryTargets(t traffic.Telemetry) string {
	var names []string
	for _, ref := range t.TargetRefs {
		if traffic.Kind(ref.Kind) == traffic.Gateway {
			ref.Name = "gateway/" + ref.Name
		}
		names = append(names, ref.Name)
	}
	return kinds.Commas(names, "all")
}

func accessLogColumn(t traffic.Telemetry) string {
	switch {
	case t.AccessLog == nil:
		return "off"
	case t.AccessLog.ErrorsOnly:
		return "errors"
	}
	return "all"
}

func tracingColumn(t traffic.Telemetry) string {
	if t.Tracing == nil {
		return "off"
	}
	return fmt.Sprintf("%v%% to %s%s", t.Tracing.Sampling(), t.Tracing.Collector.Service, t.Tracing.Collector.Address)
}
