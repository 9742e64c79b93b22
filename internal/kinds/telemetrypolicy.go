package kinds

import (
	"fmt"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/traffic"
)

func telemetryPolicy() *Kind {
	return Declare(Declaration[traffic.Telemetry]{
		Info: Info{
			Name: string(traffic.TelemetryPolicy), Plural: "telemetrypolicies", Aliases: []string{"telpol"}, Namespaced: true, DottedNames: true,
			Role: catalog.RoleOperator,
		},
		Validate: func(_ string, t traffic.Telemetry) []error { return t.Validate() },
		Columns:  []Column[traffic.Telemetry]{{"SERVICES", telemetryTargets}, {"ACCESS LOG", accessLogColumn}, {"TRACING", tracingColumn}},
	})
}

func telemetryTargets(t traffic.Telemetry) string {
	var names []string
	for _, ref := range t.TargetRefs {
		names = append(names, ref.Name)
	}
	return commas(names, "all")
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
