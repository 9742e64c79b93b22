package main

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/federator/federator/deploy"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/kinds/egress/gateway"
	"github.com/federator/federator/mesh/inject"
)

// A feature is an optional part of the manifests, with the template condition that enables it.
type feature struct {
	condition string
	values    deploy.Values
}

var features = []feature{
	{"$.Values.ephemeral", deploy.Values{Ephemeral: true}},
	{hostPorts, deploy.Values{Expose: "hostport"}},
	{`eq (include "federator.expose" $) "loadbalancer"`, deploy.Values{Expose: "loadbalancer", Replicas: 1}},
	{"$.Values.serviceMonitor.enabled", deploy.Values{ServiceMonitor: true}},
	{`eq (include "federator.expose" $) "shared-loadbalancer"`, deploy.Values{Expose: "shared-loadbalancer"}},
	{"$.Values.trustDomain", deploy.Values{TrustDomain: "example", RecoveryRecipient: "example", CreateBefore: "2001-01-01"}},
	{"$.Values.network", deploy.Values{Network: "example", NoGateway: true, Expose: "pod"}},
	{hasSidecars, deploy.Values{Sidecars: inject.Installation{Enabled: true}}},
	{hasNodeDaemon, deploy.Values{NodeDaemon: true}},
	{`dig "enabled" false ` + ingressValues, deploy.Values{Ingress: ingress.Installation{Enabled: true}}},
	{`dig "enabled" false ` + egressValues, deploy.Values{Egress: gateway.Installation{Enabled: true}}},
}

const (
	releaseNamespace = "release-namespace"
	// firstPod is in the names of the objects that are repeated for each replica.
	firstPod = "federator-0"
	header   = "{{- /* Generated from deploy/clusters by make chart. Do not edit. */}}\n"
)

// render returns the manifests by "KIND NAME", without the Namespace, which Helm does not manage.
func render(v deploy.Values) (map[string]object, error) {
	v.Region, v.Cluster, v.Namespace = "region", "cluster", releaseNamespace
	manifests, err := deploy.Render(v)
	if err != nil {
		return nil, err
	}
	objects := map[string]object{}
	for part := range strings.SplitSeq(string(manifests), "\n---\n") {
		if strings.Contains(part, "{{") {
			return nil, fmt.Errorf("a manifest contains {{, which Helm would evaluate:\n%s", part)
		}
		o := object{}
		if err := yaml.Unmarshal([]byte(part), &o); err != nil {
			return nil, err
		}
		if o["kind"] != "Namespace" {
			objects[fmt.Sprint(o["kind"], " ", get(o, "metadata name"))] = o
		}
	}
	return objects, nil
}

// renderLines returns the lines of each manifest, with placeholders for the chart's values.
func renderLines(v deploy.Values) (map[string][]string, error) {
	objects, err := render(v)
	if err != nil {
		return nil, err
	}
	lines := map[string][]string{}
	for id, o := range objects {
		markFields(id, o)
		selectors, err := markSelectors(o)
		if err != nil {
			return nil, err
		}
		text, err := yaml.Marshal(o)
		if err != nil {
			return nil, err
		}
		lines[id] = slices.Collect(strings.Lines(selectors.Replace(string(text))))
	}
	return lines, nil
}

// templates returns one template for each object, by its path in the chart.
func templates() (map[string][]byte, error) {
	base, err := renderLines(deploy.Values{})
	if err != nil {
		return nil, err
	}
	files, changes := map[string][]byte{}, map[string][]change{}
	add := func(id, template string) {
		if strings.HasPrefix(id, "NetworkPolicy ") {
			template = conditional(`dig "enabled" true `+networkPolicy, template, "")
		}
		name := strings.NewReplacer(" ", "-", firstPod, "federator-n").Replace(strings.ToLower(id))
		template = strings.ReplaceAll(expandFields(template), releaseNamespace, "{{ $.Release.Namespace | quote }}")
		files["templates/generated/"+name+".yaml"] = []byte(header + template)
	}
	for _, f := range features {
		objects, err := renderLines(f.values)
		if err != nil {
			return nil, err
		}
		for id, lines := range objects {
			if base[id] != nil {
				changes[id] = append(changes[id], diff(base[id], lines, f.condition)...)
			} else {
				add(id, conditional(f.condition, perReplica(id, strings.Join(lines, "")), ""))
			}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(base)) {
		template, err := merge(base[id], changes[id])
		if err != nil {
			return nil, fmt.Errorf("%s: %w", id, err)
		}
		add(id, template)
	}
	for _, part := range []func() (map[string]string, error){sidecarTemplates, nodeTemplates, gatewayTemplates} {
		templates, err := part()
		if err != nil {
			return nil, err
		}
		for id, template := range templates {
			add(id, template)
		}
	}
	return files, nil
}

// perReplica repeats an object of the first pod for every pod.
func perReplica(id, template string) string {
	if !strings.Contains(id, firstPod) {
		return template
	}
	return "{{- range $n := until (int $.Values.replicas) }}\n---\n" + strings.ReplaceAll(template, firstPod, "federator-{{ $n }}") + "{{- end }}\n"
}

// conditional returns a template that yields one of two texts.
func conditional(condition, then, otherwise string) string {
	switch {
	case then == "":
		return conditional(not(condition), otherwise, "")
	case otherwise != "":
		then += "{{- else }}\n" + otherwise
	}
	return "{{- if " + condition + " }}\n" + then + "{{- end }}\n"
}

// not returns the opposite of a condition.
func not(condition string) string {
	if inner, isNegated := strings.CutPrefix(condition, "not ("); isNegated {
		return strings.TrimSuffix(inner, ")")
	}
	return "not (" + condition + ")"
}

// A change replaces the lines [from, to) with a text if its condition holds.
type change struct {
	from, to        int
	text, condition string
}

// diff returns the changes that turn a into b, from their longest common subsequence.
func diff(a, b []string, condition string) []change {
	common := make([][]int, len(a)+1) // the length of that subsequence for a[i:] and b[j:]
	for i := len(a); i >= 0; i-- {
		common[i] = make([]int, len(b)+1)
		for j := len(b) - 1; j >= 0 && i < len(a); j-- {
			common[i][j] = max(common[i+1][j], common[i][j+1])
			if a[i] == b[j] {
				common[i][j] = common[i+1][j+1] + 1
			}
		}
	}
	var changes []change
	for i, j := 0, 0; i < len(a) || j < len(b); {
		if i < len(a) && j < len(b) && a[i] == b[j] {
			i, j = i+1, j+1
			continue
		}
		if len(changes) == 0 || changes[len(changes)-1].to != i {
			changes = append(changes, change{from: i, to: i, condition: condition})
		}
		last := &changes[len(changes)-1]
		if j == len(b) || i < len(a) && common[i+1][j] >= common[i][j+1] {
			i++
			last.to = i
		} else {
			last.text += b[j]
			j++
		}
	}
	return changes
}

// merge returns the lines as a template, with each change under its condition.
func merge(lines []string, changes []change) (string, error) {
	slices.SortStableFunc(changes, func(a, b change) int { return cmp.Or(a.from-b.from, a.to-b.to) })
	var out strings.Builder
	next := 0
	for _, c := range changes {
		if c.from < next {
			return "", fmt.Errorf("two components change the line %q; add the field to the table in fields.go", lines[c.from])
		}
		out.WriteString(strings.Join(lines[next:c.from], ""))
		out.WriteString(conditional(c.condition, c.text, strings.Join(lines[c.from:c.to], "")))
		next = c.to
	}
	return out.String() + strings.Join(lines[next:], ""), nil
}
