#!/bin/sh
# Stops the agent when the package is removed, but not when it is upgraded.
set -e

case "$1" in
remove | 0) [ ! -d /run/systemd/system ] || systemctl disable --now federator.service || true ;;
esac
