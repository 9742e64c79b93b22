# The deb and rpm packages. "make packages" fills in the variables; see tools/packages.
name: federator
arch: ${ARCH}
version: ${VERSION}
section: net
maintainer: The federator authors
homepage: https://github.com/federator/federator
license: Apache-2.0
description: |
  multi-cluster service discovery, traffic management and workload identity
  federator serves locality-aware DNS and xDS for services in several Kubernetes
  clusters and on plain machines, and issues their SPIFFE certificates.
contents:
  - {src: "${PREFIX}/bin/federator", dst: /usr/bin/federator, expand: true}
  - {src: "${PREFIX}/lib/systemd/system/federator.service", dst: /usr/lib/systemd/system/federator.service, expand: true}
  - {src: "${PREFIX}/lib/systemd/system/federator-register.service", dst: /usr/lib/systemd/system/federator-register.service, expand: true}
  - {src: "${PREFIX}/lib/systemd/system/federator-ingress.service", dst: /usr/lib/systemd/system/federator-ingress.service, expand: true}
  - {src: "${PREFIX}/lib/systemd/system/federator-ingress-svid.service", dst: /usr/lib/systemd/system/federator-ingress-svid.service, expand: true}
  - {src: sysusers.conf, dst: /usr/lib/sysusers.d/federator.conf, file_info: {mode: 0644}}
  - {src: "${PREFIX}/share/man/man1/*", dst: /usr/share/man/man1/, expand: true}
  - {src: "${PREFIX}/share/bash-completion/completions/federator", dst: /usr/share/bash-completion/completions/federator, expand: true}
  - {src: "${PREFIX}/share/fish/vendor_completions.d/federator.fish", dst: /usr/share/fish/vendor_completions.d/federator.fish, expand: true}
  - {src: "${PREFIX}/share/zsh/site-functions/_federator", dst: /usr/share/zsh/vendor-completions/_federator, expand: true, packager: deb}
  - {src: "${PREFIX}/share/zsh/site-functions/_federator", dst: /usr/share/zsh/site-functions/_federator, expand: true, packager: rpm}
  - {src: "${PREFIX}/share/doc/federator/LICENSE", dst: /usr/share/doc/federator/copyright, expand: true, packager: deb}
  - {src: "${PREFIX}/share/doc/federator/LICENSE", dst: /usr/share/licenses/federator/LICENSE, expand: true, packager: rpm}
  - {dst: /etc/federator, type: dir, file_info: {mode: 0755}}
  - {dst: /etc/federator/register.d, type: dir, file_info: {mode: 0755}}
  - {src: config.yaml, dst: /etc/federator/config.yaml, type: config|noreplace, file_info: {mode: 0644}}
scripts:
  postinstall: postinstall.sh
  preremove: preremove.sh
  postremove: postremove.sh
overrides:
  deb: {depends: [passwd]}
  rpm: {depends: [/usr/sbin/useradd]}
rpm:
  buildhost: localhost
