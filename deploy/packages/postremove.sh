#!/bin/sh
# The data directory holds the replica's keys and may be the only copy of its region's data, so
# not even a purge deletes it.
set -e

case "$1" in
remove | purge | 0)
	[ ! -d /run/systemd/system ] || systemctl daemon-reload || true
	rmdir /var/lib/federator 2>/dev/null || [ ! -d /var/lib/federator ] ||
		echo "The data in /var/lib/federator and the user federator were kept."
	;;
esac
