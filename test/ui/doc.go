// Package ui tests the web page in headless Chromium, against real agents. Run it with
// "make e2e-ui". It also takes the README's screenshot, and measures what the page costs.
package ui
