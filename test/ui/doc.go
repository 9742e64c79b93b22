// Package ui tests the web page in headless Chromium, against real agents, and with axe for
// accessibility. Run it with "make e2e SUITE=ui".
// It also takes screenshots, and measures what the page costs.
package ui
