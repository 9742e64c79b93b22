// Package packages installs, upgrades and removes the deb package in a minimal Debian system.
// Run it with "make e2e SUITE=packages".
package packages
