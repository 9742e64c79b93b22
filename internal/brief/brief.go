// Package brief formats durations, lists and long texts compactly for messages.
package brief

import (
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"
)

// About rounds a duration.
func About(d time.Duration) time.Duration {
	switch {
	case d.Abs() >= time.Minute:
		return d.Round(time.Second)
	case d.Abs() >= time.Second:
		return d.Round(100 * time.Millisecond)
	}
	return d.Round(time.Millisecond)
}

// Day is the unit "d" of [Span].
const Day = 24 * time.Hour

// Span writes a duration in its two largest units, such as 59d23h, 14d or 1m30s.
func Span(d time.Duration) string {
	d = max(0, d.Round(time.Second))
	sizes, units := []time.Duration{Day, time.Hour, time.Minute, time.Second}, "dhms"
	for i, size := range sizes[:3] {
		if rest := d % size / sizes[i+1]; d >= size && rest > 0 {
			return fmt.Sprintf("%d%c%d%c", d/size, units[i], rest, units[i+1])
		} else if d >= size {
			return fmt.Sprintf("%d%c", d/size, units[i])
		}
	}
	return d.String()
}

// List writes the first few of the names, and how many more there are.
func List(names []string, few int) string {
	if len(names) <= few {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:few], ", "), len(names)-few)
}

// Most returns the first n names, followed by "and more" if there are others.
func Most(names []string, n int) []string {
	if len(names) <= n {
		return names
	}
	return append(names[:n:n], "and more")
}

// Count writes a number with its noun, such as "1 region" or "2 regions".
func Count(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// OneLine joins the messages of errors with semicolons. It returns "" if all are nil.
func OneLine(errs ...error) string {
	if err := errors.Join(errs...); err != nil {
		return strings.ReplaceAll(err.Error(), "\n", "; ")
	}
	return ""
}

// Clip returns text as valid UTF-8 of at most the given number of bytes. If it has to cut the text,
// the result ends with mark, such as "...", which counts towards the limit.
//
// Invalid bytes are dropped, because gRPC would refuse them, and JSON would replace each by three.
func Clip(text string, most int, mark string) string {
	if len(text) > most {
		text = Prefix(text, most-len(mark)) + mark
	}
	return strings.ToValidUTF8(text, "")
}

// ASCII replaces each character outside printable ASCII with "?".
func ASCII(text string) string {
	return strings.Map(func(r rune) rune {
		if r < ' ' || r > '~' {
			return '?'
		}
		return r
	}, text)
}

// Prefix returns at most the given number of bytes of text, and never cuts a character. Unlike [Clip],
// it keeps invalid bytes. The Raft state machine stores its results, so they must never change.
func Prefix(text string, most int) string {
	if len(text) <= most {
		return text
	}
	for most > 0 && !utf8.RuneStart(text[most]) {
		most--
	}
	return text[:max(most, 0)]
}

// Characters is like [Prefix] for a limit in characters. It returns a copy, which does not keep a
// long text in memory.
func Characters(text string, most int) string { return fmt.Sprintf("%.*s", most, text) }
