package file

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/source"
)

// largeFile returns a file in which the very first endpoint has the address 10.255.0.first.
func largeFile(format string, services, endpoints, first int) []byte {
	var out bytes.Buffer
	var list []any
	out.WriteString("services:\n")
	for s := range services {
		fmt.Fprintf(&out, "- name: shop/s%05d\n  ports: [{port: 80}]\n  endpoints:\n", s)
		var addresses []any
		for e := range endpoints {
			n := s*endpoints + e
			address := fmt.Sprintf("10.%d.%d.%d", n>>16, n>>8&255, n&255)
			if n == 0 {
				address = fmt.Sprintf("10.255.0.%d", first)
			}
			fmt.Fprintf(&out, "  - address: %s\n", address)
			addresses = append(addresses, map[string]any{"address": address})
		}
		list = append(list, map[string]any{"name": fmt.Sprintf("shop/s%05d", s), "ports": []any{map[string]any{"port": 80}}, "endpoints": addresses})
	}
	if format == "json" {
		data, _ := json.Marshal(map[string]any{"services": list})
		return data
	}
	return out.Bytes()
}

func TestAnEditParsesOnlyTheServicesThatChanged(t *testing.T) {
	for _, format := range []string{"yaml", "json"} {
		path := filepath.Join(t.TempDir(), "services")
		write(t, path, largeFile(format, 3, 2, 1))
		next := run(t, path)
		before := next().Sets
		replace(t, path, largeFile(format, 3, 2, 2))
		after := next().Sets
		for after[0].Endpoints[0].ID != "10.255.0.2" {
			after = next().Sets
		}
		if after[1] != before[1] || after[2] != before[2] {
			t.Errorf("%s: unchanged services were parsed again", format)
		}
	}
}

func TestAHalfWrittenFileDoesNotEvictTheCache(t *testing.T) {
	var c serviceCache
	_, before, _ := c.parse([]byte(both), "c", nil)
	c.markFinished()
	if _, sets, err := c.parse([]byte("services:\n"+onePart), "c", nil); err != nil || len(sets) != 1 {
		t.Fatal(sets, err)
	}
	if _, after, _ := c.parse([]byte(both), "c", nil); after[1] != before[1] {
		t.Error("the second service was parsed again")
	}
}

func TestCachedServicesCountAgainstTheLimitOfEndpoints(t *testing.T) {
	var c serviceCache
	if _, _, err := c.parseChanged([]byte(both), "c", nil); err != nil {
		t.Fatal(err)
	}
	c.latest[c.fingerprint([]byte(onePart))].set.Endpoints = make([]catalog.Endpoint, MaxEndpoints)
	line := strings.Count(both, "\n")
	want := fmt.Sprintf("line %d: more than %d endpoints", line, MaxEndpoints)
	if _, _, err := c.parseChanged([]byte(both), "c", nil); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}

// isText is false for a file with bytes that the YAML library rejects. It reads ahead, so which of
// two mistakes it reports for such a file depends on their offsets.
func isText(data []byte) bool {
	return !bytes.ContainsFunc(withoutBOM(data), func(c rune) bool { return isNotPrintable(c) && !strings.ContainsRune("\t\r\n", c) })
}

// The full parser is the reference for the incremental one, whatever is in the cache.
func FuzzIncrementalParse(f *testing.F) {
	for _, seed := range []string{
		complete, both, strings.ReplaceAll(both, "\n", "\r\n"), strings.TrimSuffix(both, "\n"),
		"services: # all\n\n# first\n" + onePart + "# second\n" + twoPart + "clients:\n- prefix: 10.1.0.0/16",
		"---\nservices:\n" + onePart + "...\n",
		"services:\n" + onePart + onePart,
		"services:\n" + onePart + "services:\n" + twoPart,
		"services:\n" + onePart + "---\n" + twoPart,
		"{\nservices:\n" + onePart + "}\n",
		"# flow\n{\nservices:\n" + onePart + "}\n",
		"services:\n- name: shop/a\n  ports: [{port: 80, appProtocol: \"x\n- name: shop/b\"}]\n",
		"services:\n- name: shop/a\n  headless: true\rclients: [{prefix: 10.0.0.0/8}]\n",
		"services:\n- &a {name: shop/a, headless: true}\n- *a\n",
		"x-a: &a {headless: true}\nservices:\n- {name: shop/a, <<: *a}\n- name: shop/b\n  <<: {headless: true}\n---\n",
		"x-a: &z a\nservices:\n- {name: a/b, headless: true, endpoints: [{address: 10.0.0.1, zone: &z b}]}\nclients: [{prefix: 10.0.0.0/8, zone: *z}]\n",
		"x-a: 1\nservices:\n" + onePart + "x-b: &b [*b]\n",
		string(largeFile("json", 2, 2, 1)),
		`{"clients": [{"prefix": "10.0.0.0/8"}], "services": [ {"name": "a/b", "headless": true} , {"name": "a/c", "headless": true} ]}`,
		`{"services": [{"name": "a/b", "headless": true}], "services": []}`,
		string(checked(`https: {caFile: ca.pem}`)),
	} {
		f.Add([]byte(both), []byte(seed))
		f.Add([]byte(seed), []byte(seed))
	}
	for _, l := range layouts() {
		valid := l.write(exampleServices(3))
		f.Add(valid, valid)
		for _, edit := range invalidEdits() {
			f.Add(valid, edit(valid))
		}
	}
	oldCA, newCA := certificate(f), certificate(f)
	f.Fuzz(func(t *testing.T, earlier, data []byte) {
		var c serviceCache
		_, _, _ = c.parse(earlier, "c", func(string) ([]byte, error) { return oldCA, nil })
		read := func(string) ([]byte, error) { return newCA, nil }
		got, sets, gotErr := c.parseChanged(data, "c", read)
		if errors.Is(gotErr, errNeedsFullParse) {
			return
		}
		want, err := parse(data, "c", read)
		if (gotErr == nil) != (err == nil) || err != nil && isText(data) && gotErr.Error() != err.Error() {
			t.Fatalf("got error %v, want %v", gotErr, err)
		}
		for _, set := range sets {
			got.Sets = append(got.Sets, *set)
		}
		if c.layout == jsonList { // it cannot be cut short within a client network
			got.endsWithClients = want.endsWithClients
		}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}

// BenchmarkChangeOneAddress measures the time from the rename of a file with 200,000 endpoints
// to the source's update.
func BenchmarkChangeOneAddress(b *testing.B) {
	for _, format := range []string{"yaml", "json"} {
		b.Run(format, func(b *testing.B) {
			path := filepath.Join(b.TempDir(), "services")
			updates := make(chan source.Update)
			change := func(n int) {
				b.StopTimer()
				if err := os.WriteFile(path+".tmp", largeFile(format, 2000, 100, n%250+1), 0o600); err != nil {
					b.Fatal(err)
				}
				b.StartTimer()
				if err := os.Rename(path+".tmp", path); err != nil {
					b.Fatal(err)
				}
				for u := range updates {
					if u.Err == nil && u.Sets[0].Endpoints[0].ID == fmt.Sprintf("10.255.0.%d", n%250+1) {
						return
					}
				}
			}
			go func() {
				_ = New(path, "c", slog.New(slog.DiscardHandler)).Run(b.Context(), func(u source.Update) { updates <- u })
			}()
			change(0)
			for n := 1; b.Loop(); n++ {
				change(n)
			}
		})
	}
}
