package file

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
	"golang.org/x/text/encoding/unicode"

	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/suite"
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
	utf16 := func(write func([]any) []byte) func([]any) []byte {
		return func(services []any) []byte {
			return must.Get(unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM).NewEncoder().Bytes(write(services)))
		}
	}
	return []fileLayout{
		{"block", block},
		{"block-bom-crlf", windows(block)},
		{"block-utf16", utf16(windows(block))},
		{"flow-items", flow("# généré\n---\nservices:\n- ", " # comment\n- ", "\nclients: [{prefix: 10.0.0.0/8}]\n")},
		{"flow-list", flow("services: [\n  ", ",\n  ", ",\n]\n")},
		{"json", asJSON("")},
		{"json-indented", asJSON("  ")},
		{"json-tabs-bom-crlf", windows(asJSON("\t"))},
		{"json-utf16", utf16(windows(asJSON("\t")))},
	}
}

func TestParseReadsEveryLayout(t *testing.T) {
	services := exampleServices(3)
	want := must.Get(Parse(layouts()[0].write(services), "c")).Sets
	if len(want) != 3 || want[2].Endpoints[9].ID != "10.0.2.10" {
		t.Fatalf("expected three services of ten endpoints, found %v", want)
	}
	broken := append(exampleServices(3), map[string]any{"name": "shop/last", "headles": true})
	for _, l := range layouts() {
		if got, err := Parse(l.write(services), "c"); err != nil || !reflect.DeepEqual(got.Sets, want) {
			t.Errorf("%s: found %v, %v", l.name, got.Sets, err)
		}
		if _, err := Parse(l.write(broken), "c"); err == nil || !strings.Contains(err.Error(), "services[3].headles: unknown field") {
			t.Errorf("%s: expected the unknown field, found %v", l.name, err)
		}
	}
}

// The limits on the values of any file must not refuse the largest services file.
func TestParseReadsAFileAtTheLimits(t *testing.T) {
	suite.Full.Require(t)
	const each = MaxEndpoints / MaxServices
	data := largeFile(MaxServices, each, 1)
	if got, err := Parse(data, "c"); err != nil || len(got.Sets) != MaxServices {
		t.Errorf("found %d services, %v", len(got.Sets), err)
	}
	want := fmt.Sprintf("more than %d endpoints", MaxEndpoints)
	if _, err := Parse(append(data, "  - address: 10.254.0.1\n"...), "c"); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("expected %q, found %v", want, err)
	}
}

// BenchmarkParse parses 20,000 endpoints, which is what each edit of such a file costs.
func BenchmarkParse(b *testing.B) {
	services := exampleServices(2000)
	if testing.Short() {
		services = services[:20]
	}
	for _, l := range layouts() {
		b.Run(l.name, func(b *testing.B) {
			data := l.write(services)
			b.ReportAllocs()
			for b.Loop() {
				must.Get(Parse(data, "c"))
			}
		})
	}
}
