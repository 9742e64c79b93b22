package file

import (
	"bytes"

	"github.com/federator/federator/internal/yamlfile"
)

// findMistakes returns the mistakes of a file without parsing its valid services again. It parses
// a copy in which they are replaced by placeholders with the same names and lines, so the messages
// are those of a full parse. It returns errNeedsFullParse if it finds no mistake.
func findMistakes(f *splitFile, services []*parsedService, cluster string, read ReadFile) error {
	root, err := onlyDocument(f.head)
	if err != nil || !f.fits(root) || len(root.Content) == 0 || yamlfile.ValueOf(root, "services") != root.Content[len(root.Content)-1] {
		return errNeedsFullParse // the items may be part of something else
	}
	r := newReader(maxMistakes, read)
	r.omitted = make([]int, len(services))
	var text []byte
	copied := 0
	for i, service := range services {
		if service == nil || !service.plain || service.caFile != "" {
			continue
		}
		item := f.item(i)
		lead, ok := leadOf(item, f.layout)
		if !ok {
			continue
		}
		text = append(text, f.data[copied:f.items[i].start+lead]...)
		text = append(text, "{name: "+service.set.Service.String()+", headless: true}"...)
		for range bytes.Count(item, []byte("\n")) {
			text = append(text, '\n')
		}
		copied, r.omitted[i] = f.items[i].end, len(service.set.Endpoints)+len(service.set.Hosts)
	}
	if _, err := r.document(append(text, f.data[copied:]...), f.data, cluster); err != nil {
		return err
	}
	return errNeedsFullParse
}

// leadOf returns the length of an item's indentation and dash. It returns false if the service
// does not start on the item's first line.
func leadOf(item []byte, l layout) (int, bool) {
	if l != blockList {
		return 0, true
	}
	rest, dash := bytes.CutPrefix(bytes.TrimLeft(item, " "), []byte("- "))
	rest = bytes.TrimLeft(rest, " ")
	return len(item) - len(rest), dash && !isComment(rest)
}
