// Package servers runs nginx, PostgreSQL and Java from the samples of docs/servers.md, none of them as
// root, while their certificates are renewed and the root is replaced: make e2e-servers.
package servers
