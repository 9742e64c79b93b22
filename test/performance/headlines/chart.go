package main

import (
	"fmt"
	"strings"
)

const chartTitle = "A region goes dark: federator and Consul 1.7.3"

// The layout of the chart, in pixels.
const (
	longestBar = 190
	firstBar   = 58
	barSpacing = 26
)

// chartRows are the systems, from the top.
var chartRows = []struct{ label, column, colour string }{
	{"federator", ownColumn, "#1a6fd4"},
	{"Consul, tuned", tunedColumn, "#8c959f"},
	{"Consul, defaults", consulColumn, "#8c959f"},
}

// chart draws the failover beside Consul. It has its own background, so that it is legible on a dark page too.
func chart(p *page) string {
	var svg strings.Builder
	svg.WriteString(`<svg xmlns="http://www.w3.org/2000/svg" width="660" height="144" font-family="sans-serif" font-size="13" fill="#1f2328">` + "\n")
	svg.WriteString(`<rect width="660" height="144" rx="6" fill="#ffffff"/>` + "\n")
	fmt.Fprintf(&svg, `<text x="12" y="22" font-weight="bold">%s</text>`+"\n", chartTitle)
	for i, row := range chartRows {
		fmt.Fprintf(&svg, `<text x="12" y="%d">%s</text>`+"\n", firstBar+i*barSpacing+13, row.label)
	}
	drawBars(&svg, p, 135, "Calls succeed again after", recoveryRow)
	drawBars(&svg, p, 400, "Failed calls, at 20 a second", failedCallsRow)
	return svg.String() + "</svg>\n"
}

// drawBars draws one row of the table on a linear scale, starting at x.
func drawBars(svg *strings.Builder, p *page, x int, title, row string) {
	var figures []figure
	largest := 1.0
	for _, system := range chartRows {
		f := median(p, row, system.column)
		figures = append(figures, f)
		largest = max(largest, f.magnitude())
	}
	fmt.Fprintf(svg, `<text x="%d" y="%d">%s</text>`+"\n", x, firstBar-10, title)
	for i, f := range figures {
		y := firstBar + i*barSpacing
		width := max(1, int(longestBar*f.magnitude()/largest+0.5))
		fmt.Fprintf(svg, `<rect x="%d" y="%d" width="%d" height="18" fill="%s"/>`+"\n", x, y, width, chartRows[i].colour)
		fmt.Fprintf(svg, `<text x="%d" y="%d">%s</text>`+"\n", x+width+6, y+13, f)
	}
}

// magnitude makes the figures of one row comparable, although the table has times below a second in milliseconds.
func (f figure) magnitude() float64 {
	if f.unit == "ms" {
		return f.value / 1000
	}
	return f.value
}
