package main

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/federator/federator/test/performance/result"
)

const endMarker = "<!-- end -->"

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

// update returns the page with the results of one measurement. The rows of other measurements stay.
func update(page, name string, entries []result.Entry) (_ string, err error) {
	rows := map[string][][]string{}
	for _, entry := range entries {
		if row := entry.Row; row != nil {
			rows[row.Table] = append(rows[row.Table], append(row.Cells(), name))
		} else if page, err = rewrite(page, entry.Table.Name, func(string) string { return entry.Table.Markdown() }); err != nil {
			return "", err
		}
	}
	for table, fresh := range rows {
		if page, err = rewrite(page, table, func(old string) string { return replaceRows(old, name, fresh) }); err != nil {
			return "", err
		}
	}
	return page, nil
}

// replaceRows replaces the rows of a Markdown table whose last cell is name, or else appends the fresh rows.
func replaceRows(table, name string, fresh [][]string) string {
	var rows [][]string
	for i, line := range strings.Split(strings.TrimSpace(table), "\n") {
		if i >= 2 { // after the header
			rows = append(rows, strings.Split(strings.TrimSuffix(strings.TrimPrefix(line, "| "), " |"), " | "))
		}
	}
	outdated := func(row []string) bool { return row[len(row)-1] == name }
	at := slices.IndexFunc(rows, outdated)
	if at < 0 {
		at = len(rows)
	}
	rows = slices.Insert(slices.DeleteFunc(rows, outdated), at, fresh...)
	return result.Table{Header: append(result.Columns(), "name"), Rows: rows}.Markdown()
}

// rewrite changes the text between the markers of a section.
func rewrite(page, section string, change func(old string) string) (string, error) {
	marker := "<!-- bench-report: " + section + " -->"
	before, rest, _ := strings.Cut(page, marker)
	old, after, found := strings.Cut(rest, endMarker)
	if !found || strings.Contains(old, "<!--") {
		return "", fmt.Errorf("%s has no place for the table %q; add the lines %s and %s", pagePath, section, marker, endMarker)
	}
	return before + marker + "\n\n" + change(old) + "\n" + endMarker + after, nil
}
