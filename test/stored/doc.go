// Package stored tests that today's code opens the data directories, import caches and backups that every release has
// written. README.md says how the fixtures are made.
package stored
