// Package reportpage holds what the HTML reports of drills and rollouts share. A report is one file without scripts, and all text
// in it is escaped.
//
// The pages are built from nodes, and not from a template. A template calls methods by name, so the linker would keep every
// exported method of the program, which is a quarter of its size.
package reportpage

import (
	_ "embed" // for the style
	"fmt"
	"io"
	"strings"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"
)

var (
	//go:embed style.css
	style string
	// darkColors apply if the system prefers them, or if the web page sets data-theme on a report that it shows.
	//
	//go:embed dark.css
	darkColors string
)

// Page is a report.
type Page struct {
	// Kind is "drill" or "rollout".
	Kind, Title string
	// Verdict is shown in the colour of VerdictClass, with the reasons in Why.
	Verdict, VerdictClass string
	Why                   []string
	Tiles                 []Tile
	Sections              []g.Node
	Footer                string
}

// Tile is a headline figure.
type Tile struct{ Value, Label, Note, Class string }

// Write writes the page as HTML.
func (p Page) Write(w io.Writer) error {
	head := h.Head(
		h.Meta(h.Charset("utf-8")),
		h.Meta(h.Name("viewport"), h.Content("width=device-width, initial-scale=1")),
		h.Meta(h.Name("color-scheme"), h.Content("light dark")),
		g.Raw(`<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'; img-src data:">`),
		h.Link(h.Rel("icon"), h.Href("data:,")),
		h.TitleEl(g.Text(p.Title+": "+p.Verdict)),
		h.StyleEl(g.Raw(strings.ReplaceAll(style, "/* dark.css */", darkColors))),
	)
	reasons := g.Map(p.Why, func(why string) g.Node { return h.Li(g.Text(why)) })
	tiles := g.Map(p.Tiles, func(t Tile) g.Node {
		return h.Li(h.Class(t.Class), h.B(g.Text(t.Value)), h.Span(g.Text(t.Label)), h.Small(g.Text(t.Note)))
	})
	main := h.Main(
		h.Header(h.P(h.Class("eyebrow"), g.Textf("federator %s report", p.Kind)), h.H1(g.Text(p.Title))),
		h.Div(h.Class("verdict "+p.VerdictClass), h.Role("status"), h.ID("verdict"), h.Strong(g.Text(p.Verdict)), h.Ul(reasons)),
		g.If(len(tiles) > 0, h.Ul(h.Class("tiles"), tiles)),
		g.Group(p.Sections),
		h.Footer(g.Text(p.Footer)),
	)
	return h.Doctype(h.HTML(h.Lang("en"), head, h.Body(main))).Render(w)
}

// Section is a part of a page with a heading. lead may be empty.
func Section(id, title, lead string, content ...g.Node) g.Node {
	return h.Section(h.Aria("labelledby", "h-"+id),
		h.H2(h.ID("h-"+id), g.Text(title)), g.If(lead != "", h.P(h.Class("lead"), g.Text(lead))), g.Group(content))
}

// Facts is a section that lists names and values. It leaves out those without a value.
func Facts(title string, facts [][2]string) g.Node {
	return Section("what", title, "", h.Dl(g.Map(facts, func(f [2]string) g.Node {
		return g.If(f[1] != "", g.Group{h.Dt(g.Text(f[0])), h.Dd(g.Text(f[1]))})
	})))
}

// Table is a section with one table. A column whose name begins with # holds numbers. On a phone, each cell shows its column's name.
func Table(id, title, lead string, columns []string, rows ...g.Node) g.Node {
	var names g.Group
	var labels string
	for i, column := range columns {
		name, isNumeric := strings.CutPrefix(column, "#")
		names = append(names, h.Th(g.Attr("scope", "col"), g.If(isNumeric, h.Class("n")), g.Text(name)))
		labels += fmt.Sprintf("#table-%s td:nth-child(%d) { --label: %q; }", id, i+1, name)
	}
	return Section(id, title, lead, h.Div(h.Class("scroll"), h.TabIndex("0"), h.Role("region"), h.Aria("labelledby", "h-"+id),
		h.StyleEl(g.Raw(labels)), h.Table(h.ID("table-"+id), h.THead(h.Tr(names)), h.TBody(rows...))))
}

// Cell is a cell of a table. class may be empty.
func Cell(class string, value any) g.Node {
	return h.Td(g.If(class != "", h.Class(class)), g.Textf("%v", value))
}

// RowHeader is the cell that names its row.
func RowHeader(name string) g.Node { return h.Th(g.Attr("scope", "row"), g.Text(name)) }

// Pill is a cell with a verdict in the colour of class.
func Pill(class, verdict string) g.Node { return h.Td(h.Span(h.Class("pill "+class), g.Text(verdict))) }
