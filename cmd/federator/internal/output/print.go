package output

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"
)

// Printer writes aligned text and tables.
type Printer struct {
	w     *tabwriter.Writer
	out   *bufio.Writer // tabwriter writes each cell and each padding by itself
	Table string        // the heading of the current table
	// A paged list is flushed after each page, and tabwriter then forgets its column widths. So widths tracks the widest
	// cell of each column, and Row pads the cells of later pages to flushedWidths, the widths at the last flush.
	widths, flushedWidths []int
	// remarks are the footnotes of the current table. printedRemarks counts those printed earlier.
	remarks        []string
	printedRemarks int
}

// NewPrinter returns a Printer that writes to out and replaces control characters.
func NewPrinter(out io.Writer) *Printer {
	buffered := bufio.NewWriter(out)
	return &Printer{w: tabwriter.NewWriter(SafeWriter(buffered), 0, 0, 2, ' ', 0), out: buffered}
}

func (p *Printer) flush() error { return cmp.Or(p.w.Flush(), p.out.Flush()) }

// Remark is a cell whose text may be long, such as an error. The table shows its beginning, and a footnote all of it.
type Remark string

const maxRemarkWidth = 48

// abridged returns the text for a remark's cell, and adds a footnote if that is shortened.
func (p *Printer) abridged(r Remark) string {
	text := cell(string(r))
	letters := []rune(text)
	if len(letters) <= maxRemarkWidth {
		return text
	}
	p.remarks = append(p.remarks, text)
	beginning := string(letters[:maxRemarkWidth-10]) // leave room for "... [N]"
	if end := strings.LastIndexByte(beginning, ' '); end > 0 {
		beginning = beginning[:end]
	}
	return fmt.Sprintf("%s... [%d]", strings.TrimRight(beginning, " ,;:"), p.printedRemarks+len(p.remarks))
}

// End ends a table with its remarks.
func (p *Printer) End() error {
	for i, text := range p.remarks {
		if i == 0 {
			_ = p.flush() // a later flush returns the error
			fmt.Fprintln(p.w)
		}
		p.printedRemarks++
		fmt.Fprintf(p.w, "[%d] %s\n", p.printedRemarks, text)
	}
	p.remarks = nil
	return p.flush()
}

// Line writes one line; tabs align it with the lines around it.
func (p *Printer) Line(format string, args ...any) { fmt.Fprintf(p.w, format+"\n", args...) }

// Row writes the cells of a table's row; an empty cell shows as "-".
func (p *Printer) Row(cells ...any) {
	texts := make([]string, len(cells))
	for i, c := range cells {
		if long, ok := c.(Remark); ok {
			c = p.abridged(long)
		}
		if texts[i] = cell(fmt.Sprint(c)); texts[i] == "" {
			texts[i] = "-"
		}
		if i == len(p.widths) {
			p.widths = append(p.widths, 0)
		}
		width := utf8.RuneCountInString(texts[i])
		p.widths[i] = max(p.widths[i], width)
		if i < len(p.flushedWidths) && i < len(cells)-1 {
			texts[i] += strings.Repeat(" ", max(p.flushedWidths[i]-width, 0))
		}
	}
	fmt.Fprintln(p.w, strings.Join(texts, "\t"))
}

// Heading begins a table, unless an earlier page has begun it.
func (p *Printer) Heading(cells ...any) {
	heading := fmt.Sprintln(cells...)
	if heading == p.Table {
		return
	}
	if p.Table != "" {
		p.Gap()
	}
	p.Table = heading
	p.widths, p.flushedWidths = nil, nil
	p.Row(cells...)
}

// Flush writes the buffered rows. Later rows of the table are aligned with them.
func (p *Printer) Flush() error {
	p.flushedWidths = append([]int(nil), p.widths...)
	return p.flush()
}

// Gap ends a table, so that the next has columns of its own.
func (p *Printer) Gap() {
	_ = p.End() // a later flush returns the error
	fmt.Fprintln(p.w)
}

// Line returns a [Show] that prints one line.
func Line(format string, args ...any) Show {
	return func(p *Printer) { p.Line(format, args...) }
}

// Time formats a time. It returns "" if the time is unset.
func Time(t *timestamppb.Timestamp) string {
	if t == nil {
		return ""
	}
	return t.AsTime().UTC().Format(time.RFC3339)
}

// Rounded formats a duration with about three significant digits. It returns "" if the duration is unset.
func Rounded(d *durationpb.Duration) string {
	if d == nil {
		return ""
	}
	v := d.AsDuration()
	switch {
	case v.Abs() < time.Millisecond:
		return v.Round(time.Microsecond).String()
	case v.Abs() < time.Second:
		return v.Round(100 * time.Microsecond).String()
	case v.Abs() < time.Minute:
		return v.Round(100 * time.Millisecond).String()
	}
	return v.Round(time.Second).String()
}

// Duration writes a duration as people type it: 24h, not 24h0m0s.
func Duration(d time.Duration) string {
	return strings.NewReplacer("h0m0s", "h", "m0s", "m").Replace(d.String())
}

// Yes returns "yes" for true and "" for false.
func Yes(b bool) string {
	if b {
		return "yes"
	}
	return ""
}

// Show prints a response as text.
type Show func(*Printer)
