package convert

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// format is one kind of input.
type format struct {
	tool     string
	syntax   string
	document func(*generator) any
}

func (f format) write(documents list) *writer {
	w := &writer{hcl: f.syntax == "HCL"}
	for _, document := range documents {
		if f.syntax == "YAML" {
			w.WriteString("---\n")
		}
		if w.hcl {
			w.fields(document.(pairs))
		} else {
			w.write(document)
		}
		w.WriteString("\n")
	}
	return w
}

// TestEveryKeyIsConvertedReportedOrIgnored checks each scalar of random inputs. It does not
// trust the converter's own records:
//   - A scalar counts as converted only if another value in its place changes the result.
//   - It counts as reported only if a note names its key, or a key around it.
//   - It counts as ignored only if the manual lists that key, or the value is empty.
func TestEveryKeyIsConvertedReportedOrIgnored(t *testing.T) {
	const seeds uint64 = 20
	documented := documentedIgnoreList(t)
	for name, f := range map[string]format{
		"Consul definitions in JSON": {"consul", "JSON", (*generator).consulFile},
		"Consul definitions in HCL":  {"consul", "HCL", (*generator).consulFile},
		"Consul API answers":         {"consul", "JSON", (*generator).consulAnswer},
		"file_sd in JSON":            {"prometheus", "JSON", (*generator).fileSD},
		"file_sd in YAML":            {"prometheus", "YAML", (*generator).fileSD},
		"Kubernetes in JSON":         {"endpoints", "JSON", (*generator).manifest},
		"Kubernetes in YAML":         {"endpoints", "YAML", (*generator).manifest},
	} {
		t.Run(name, func(t *testing.T) {
			var converted uint64
			for seed := range seeds {
				g := &generator{Rand: rand.New(rand.NewPCG(seed, 1))}
				if checkInput(t, f, g.some(2, func() any { return f.document(g) }), documented) {
					converted++
				}
				if t.Failed() {
					t.Fatalf("seed %d", seed)
				}
			}
			if converted < seeds/2 {
				t.Errorf("only %d of %d inputs were converted", converted, seeds)
			}
		})
	}
}

// checkInput reports whether the input was converted. An error loses nothing.
func checkInput(t *testing.T, f format, documents list, documented []string) bool {
	text := f.write(documents)
	c := &conversion{Options: testOptions}
	out, err := c.run(f.tool, []byte(text.String()))
	if err != nil {
		return false
	}
	result, scalars := fmt.Sprint(out, c.strings(), nil), scalarsOf(c.input)
	if len(scalars) != len(text.leaves) {
		t.Fatalf("the parser found %d of %d scalars in\n%s", len(scalars), len(text.leaves), text)
	}
	for i, scalar := range scalars {
		at := scalar
		for p := scalar; p != nil; p = p.parent {
			if p.outcome > read {
				at = p
			}
		}
		ok := false
		switch l := text.leaves[i]; at.outcome {
		case read:
			l.value, l.other = l.other, l.value
			out, notes, err := Convert(f.tool, []byte(f.write(documents).String()), testOptions)
			l.value, l.other = l.other, l.value
			ok = fmt.Sprint(out, notes, err) != result
		case reported:
			ok = slices.ContainsFunc(c.list, func(n *note) bool {
				return at.key == "" && n.line <= at.line || strings.Contains(n.String(), strconv.Quote(at.key))
			})
		case ignored:
			key := foldKey(at.key)
			ok = at.empty() || slices.Contains(documented, key) || slices.Contains(documented, strings.TrimPrefix(key, "service")) || at.peekText("checkid") == "serfHealth"
		}
		if !ok {
			t.Errorf("line %d: %q is lost (outcome %d) in\n%s\n%s\n%s", scalar.line, scalar.key, at.outcome, text, out, strings.Join(c.strings(), "\n"))
			break
		}
	}
	return true
}

func scalarsOf(v *value) (out []*value) {
	if v.shape == scalarShape {
		return []*value{v}
	}
	for _, child := range v.children {
		out = append(out, scalarsOf(child)...)
	}
	return out
}

// documentedIgnoreList returns the folded keys of the README's table of ignored keys.
func documentedIgnoreList(t *testing.T) (keys []string) {
	page, err := os.ReadFile("README.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "## Ignored keys\n")
	section, _, _ = strings.Cut(section, "\n#")
	for i, part := range strings.Split(section, "`") {
		if i%2 == 1 {
			keys = append(keys, foldKey(part))
		}
	}
	return keys
}

func TestTheManualListsEveryIgnoredKey(t *testing.T) {
	documented := documentedIgnoreList(t)
	for _, rules := range []keyRules{
		nodeRules, wrapperRules, instanceRules, checkRules, manifestRules, metadataRules, labelRules, annotationRules, kubeEndpointRules, conditionRules,
	} {
		for _, key := range rules.ignored {
			if !slices.Contains(documented, foldKey(key)) {
				t.Errorf("README.md does not list the ignored key %q", key)
			}
		}
	}
}
