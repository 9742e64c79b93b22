package main

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"

	"github.com/federator/federator/test/performance/result"
)

const (
	beginMarker = "<!-- bench-report: "
	endMarker   = "<!-- end -->"
)

// page is a page with tables, and the file to which it is written.
type page struct{ output, text string }

// pageFor returns the page that has the entry's table, or else the first.
func pageFor(pages []*page, entry result.Entry) *page {
	var table string
	if entry.Row != nil {
		table = entry.Row.Table
	} else {
		table = entry.Table.Name
	}
	for _, p := range pages {
		if strings.Contains(p.text, beginMarker+table+" -->") {
			return p
		}
	}
	return pages[0]
}

func readEntries(path string) ([]result.Entry, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var entries []result.Entry
	for line := range strings.Lines(string(text)) {
		var entry result.Entry
		if err := json.Unmarshal([]byte(line), &entry); err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		entries = append(entries, entry)
	}
	return entries, nil
}

// update returns the page with the results of one measurement, and their [result.Origin]. The rows of other measurements stay.
func update(page, name, origin string, entries []result.Entry) (_ string, err error) {
	rows := map[string][][]string{}
	for _, entry := range entries {
		if row := entry.Row; row != nil {
			rows[row.Table] = append(rows[row.Table], row.Cells())
		} else if page, err = rewrite(page, entry.Table.Name, replaceBy(entry.Table.Markdown()+"\nAll rows: "+origin+".\n")); err != nil {
			return "", err
		}
	}
	for table, fresh := range rows {
		replace := func(old string) (string, error) { return replaceRows(old, rowGroup{name, origin, fresh}) }
		if page, err = rewrite(page, table, replace); err != nil {
			return "", err
		}
	}
	return page, nil
}

// replaceBy returns a change for rewrite that discards the old text.
func replaceBy(text string) func(string) (string, error) {
	return func(string) (string, error) { return text, nil }
}

// rewrite changes the text between the markers of a section.
func rewrite(page, section string, change func(old string) (string, error)) (string, error) {
	marker := beginMarker + section + " -->"
	before, rest, _ := strings.Cut(page, marker)
	old, after, found := strings.Cut(rest, endMarker)
	if !found || strings.Contains(old, beginMarker) {
		return "", fmt.Errorf("the page has no place for the table %q; add the lines %s and %s", section, marker, endMarker)
	}
	text, err := change(old)
	if err != nil {
		return "", fmt.Errorf("table %q: %w", section, err)
	}
	return before + marker + "\n\n" + text + "\n" + endMarker + after, nil
}
