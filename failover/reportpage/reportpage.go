// Package reportpage holds what the HTML reports of drills and rollouts share.
package reportpage

import _ "embed" // for the style

// Style defines the HTML template "style", which is a complete style element.
//
//go:embed style.html
var Style string
