package drill

import (
	"fmt"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"
)

// svg draws a chart, from the background to the front.
func (c *chart) svg() g.Node {
	var parts g.Group
	add := func(element string, content ...g.Node) { parts = append(parts, g.El(element, content...)) }
	for _, b := range c.Bands {
		add("rect", b.attributes())
	}
	for _, t := range c.YTicks {
		add("line", h.Class("grid"), line(c.Left, c.Right, t.At, t.At))
		add("text", position(84, t.At), attribute("dy", 4), attribute("text-anchor", "end"), g.Text(t.Label))
	}
	for _, row := range c.Rows {
		add("text", h.Class("row"), position(0, row.Y), g.Text(row.Text))
	}
	add("line", h.Class("grid base"), line(c.Left, c.Right, c.Bottom, c.Bottom))
	for _, t := range c.XTicks {
		add("text", position(t.At, c.Bottom), attribute("dy", 17), attribute("text-anchor", "middle"), g.Text(t.Label))
	}
	for _, p := range c.Shares {
		add("polygon", h.Class("share "+p.Class), p.content())
	}
	for _, m := range c.Marks {
		label := g.El("text", position(m.X, c.Top), attribute("dy", -6), attribute("text-anchor", "middle"), g.Text(m.Label))
		add("g", h.Class("mark "+m.Class), g.El("line", line(m.X, m.X, c.Top, c.Bottom)), g.If(m.Label != "", label))
	}
	for _, p := range c.Lines {
		add("polyline", h.Class("series "+p.Class), p.content())
	}
	for _, b := range c.Bars {
		add("rect", b.attributes(), attribute("rx", 2), h.TitleEl(g.Text(b.Tooltip)))
	}
	for _, b := range c.Hits {
		add("rect", b.attributes(), h.TitleEl(g.Text(b.Tooltip)))
	}
	viewBox := attribute("viewBox", fmt.Sprint("0 0 ", c.Width, c.Height))
	return h.Div(h.Class("plot"), h.TabIndex("0"), h.SVG(h.ID(c.ID), viewBox, h.Role("img"), h.Aria("label", c.Label), parts))
}

func (b box) attributes() g.Group {
	return g.Group{h.Class(b.Class), position(b.X, b.Y), attribute("width", b.W), attribute("height", b.H)}
}

func (p polyline) content() g.Group {
	return g.Group{attribute("points", p.Points), attribute("data-points", p.Count), h.TitleEl(g.Text(p.Name))}
}

func position(x, y float64) g.Group { return g.Group{attribute("x", x), attribute("y", y)} }

func line(x1, x2, y1, y2 float64) g.Group {
	return g.Group{attribute("x1", x1), attribute("x2", x2), attribute("y1", y1), attribute("y2", y2)}
}

func attribute(name string, value any) g.Node { return g.Attr(name, fmt.Sprint(value)) }
