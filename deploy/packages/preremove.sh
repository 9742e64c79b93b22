#!/bin/sh
# Stops the services when the package is removed, but not when it is upgraded.
set -e

case "$1" in
remove | 0)
	[ ! -d /run/systemd/system ] || systemctl disable --now federator-ingress.service federator-ingress-svid.service \
		federator-register.service federator.service || true
	;;
esac
