// Package tools is the folder of what builds and publishes a release: image builds the container image, and packages the archives
// and the deb and rpm files. It is a module of its own, which also pins the generators and the linter, so that the program does
// not depend on them. The scripts flags, generate and publish serve the Makefile.
package tools
