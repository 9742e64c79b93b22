#!/bin/sh
# dpkg passes "configure" and the previous version. rpm passes the number of installed versions.
set -e

if ! getent passwd federator >/dev/null; then
	getent group federator >/dev/null || groupadd --system federator
	useradd --system --gid federator --home-dir /var/lib/federator --no-create-home \
		--shell /usr/sbin/nologin --comment "federator agent" federator
fi
if ! getent passwd federator-register >/dev/null; then
	getent group federator-register >/dev/null || groupadd --system federator-register
	useradd --system --gid federator-register --home-dir /var/lib/federator-register --no-create-home \
		--shell /usr/sbin/nologin --comment "federator service registration" federator-register
fi
if ! getent passwd federator-ingress >/dev/null; then
	getent group federator-ingress >/dev/null || groupadd --system federator-ingress
	useradd --system --gid federator-ingress --home-dir /var/lib/federator-ingress --no-create-home \
		--shell /usr/sbin/nologin --comment "federator ingress gateway" federator-ingress
fi
[ -d /var/lib/federator ] || install -d -o federator -g federator -m 0700 /var/lib/federator
[ ! -d /run/systemd/system ] || systemctl daemon-reload || true

case "$1:${2:+upgrade}" in
configure: | 1:)
	echo 'To try federator, run "federator dev". To set up a replica, run "federator init" or'
	echo '"federator join" as the user federator, and then "systemctl enable --now federator".'
	;;
configure:upgrade | 2:)
	# Unattended upgrades could otherwise restart all replicas of a region at once.
	echo 'A running agent was not restarted. Run "systemctl restart federator" on one replica at a'
	echo 'time, the leader last, and "federator check" after each.'
	;;
esac
