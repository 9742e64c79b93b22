package file

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// exampleServices returns services of ten endpoints each.
func exampleServices(n int) (services []any) {
	for s := range n {
		var endpoints []any
		for e := range 10 {
			endpoints = append(endpoints, map[string]any{"address": fmt.Sprintf("10.%d.%d.%d", s>>8, s&255, e+1)})
		}
		services = append(services, map[string]any{"name": fmt.Sprintf("shop/s%05d", s), "ports": []any{map[string]any{"port": 80}}, "endpoints": endpoints})
	}
	return services
}

// fileLayout is one way in which people and tools write a services file.
type fileLayout struct {
	name  string
	write func(services []any) []byte
}

func layouts() []fileLayout {
	block := func(services []any) []byte {
		var out bytes.Buffer
		e := yaml.NewEncoder(&out)
		e.SetIndent(2)
		_ = e.Encode(map[string]any{"services": services})
		return out.Bytes()
	}
	flow := func(before, between, after string) func([]any) []byte {
		return func(services []any) []byte {
			var items []string
			for _, service := range services {
				text, _ := json.Marshal(service)
				items = append(items, strings.NewReplacer(`"`, "", ":", ": ", ",", ", ").Replace(string(text)))
			}
			return []byte(before + strings.Join(items, between) + after)
		}
	}
	asJSON := func(indent string) func([]any) []byte {
		return func(services []any) []byte {
			var out bytes.Buffer
			e := json.NewEncoder(&out)
			e.SetIndent("", indent)
			_ = e.Encode(map[string]any{"services": services})
			return out.Bytes()
		}
	}
	windows := func(write func([]any) []byte) func([]any) []byte {
		return func(services []any) []byte {
			return slices.Concat([]byte("\ufeff"), bytes.ReplaceAll(write(services), []byte("\n"), []byte("\r\n")))
		}
	}
	return []fileLayout{
		{"block", block},
		{"block-bom-crlf", windows(block)},
		{"flow-items", flow("# généré\n---\nservices:\n- ", " # comment\n- ", "\nclients: [{prefix: 10.0.0.0/8}]\n")},
		{"flow-list", flow("services: [\n  ", ",\n  ", ",\n]\n")},
		{"json", asJSON("")},
		{"json-indented", asJSON("  ")},
		{"json-tabs-bom-crlf", windows(asJSON("\t"))},
	}
}

// invalidEdits break the last of the example services.
func invalidEdits() map[string]func([]byte) []byte {
	last := func(old, next string) func([]byte) []byte {
		return func(data []byte) []byte {
			at := bytes.LastIndex(data, []byte(old))
			return slices.Concat(data[:at], []byte(next), data[at+len(old):])
		}
	}
	return map[string]func([]byte) []byte{
		"a wrong address":  last(".10", ".1000"),
		"an unknown field": last("address", "adress"),
		"a syntax error":   last("80", `"80`),
		"a repeated name": func(data []byte) []byte {
			at := bytes.LastIndex(data, []byte("shop/s"))
			return slices.Concat(data[:at], []byte("shop/s00000"), data[at+len("shop/s00000"):])
		},
	}
}

// allocations counts the allocations of a parse that follows the parse of an earlier file.
func allocations(earlier, data []byte) float64 {
	var c serviceCache
	_, _, _ = c.parse(earlier, "c", nil)
	return testing.AllocsPerRun(1, func() {
		next := c
		_, _, _ = next.parse(data, "c", nil)
	})
}

func TestEveryLayoutIsParsedInParts(t *testing.T) {
	const n = 60
	services := exampleServices(n + 1)
	for _, l := range layouts() {
		t.Run(l.name, func(t *testing.T) {
			valid := l.write(services[:n])
			full := testing.AllocsPerRun(1, func() { _, _ = parse(valid, "c", nil) })
			if first := allocations(nil, valid); first > full/5 {
				t.Errorf("the first parse makes %v allocations, and a full parse %v", first, full)
			}
			for name, edited := range map[string][]byte{
				"a changed address": bytes.Replace(valid, []byte("10.0.50.1"), []byte("10.9.50.1"), 1),
				"an added service":  l.write(services),
				"a removed service": l.write(services[1:n]),
			} {
				if got := allocations(valid, edited); got > 10*n {
					t.Errorf("%s makes %v allocations among %d services", name, got, n)
				}
			}
			for name, edit := range invalidEdits() {
				if got := allocations(valid, edit(valid)); got > full/3 {
					t.Errorf("%s makes %v allocations, and a full parse %v", name, got, full)
				}
				if _, _, err := new(serviceCache).parseChanged(edit(valid), "c", nil); !errors.As(err, new(Mistakes)) || strings.Contains(err.Error(), "tab") {
					t.Errorf("%s: got %v, want its mistake", name, err)
				}
			}
		})
	}
}

// BenchmarkParse parses 200,000 endpoints, or as many as fit into a file of the layout. "full" is
// the baseline.
func BenchmarkParse(b *testing.B) {
	services := exampleServices(20)
	if !testing.Short() {
		services = exampleServices(MaxServices)
	}
	for _, l := range layouts() {
		b.Run(l.name, func(b *testing.B) {
			valid := l.write(services)
			if len(valid) > MaxBytes {
				valid = l.write(services[:len(services)*(MaxBytes/1024)/(len(valid)/1000)])
			}
			var warm serviceCache
			if _, _, err := warm.parse(valid, "c", nil); err != nil {
				b.Fatal(err)
			}
			run := func(name string, do func(c serviceCache)) {
				b.Run(name, func(b *testing.B) {
					b.ReportAllocs()
					for b.Loop() {
						do(warm)
					}
					b.ReportMetric(float64(warm.parsed), "endpoints")
				})
			}
			edited, invalid := bytes.Replace(valid, []byte("10.0.9.1"), []byte("10.99.9.1"), 1), invalidEdits()["a wrong address"](valid)
			run("full", func(serviceCache) { _, _ = parse(valid, "c", nil) })
			run("first", func(serviceCache) { _, _, _ = new(serviceCache).parse(valid, "c", nil) })
			run("edit", func(c serviceCache) { _, _, _ = c.parse(edited, "c", nil) })
			run("invalid", func(c serviceCache) { _, _, _ = c.parse(invalid, "c", nil) })
		})
	}
}
