# Defines the Debian package. .ci/dist runs nfpm in a directory that contains the files listed here.
name: triagemq
version: ${VERSION}
arch: ${ARCH}
section: net
priority: optional
maintainer: TriageMQ <triagemq@users.noreply.github.com>
license: Apache-2.0
description: |
  clustered message broker for background jobs
  TriageMQ provides replicated work queues with retries, and works with
  existing RabbitMQ clients. This package contains the server, its command-line
  tools and a systemd service.
depends: [passwd, tzdata]
recommends: [ca-certificates]
suggests: [bash-completion]

contents:
  - {src: triagemq, dst: /usr/bin/triagemq, file_info: {mode: 0755}}
  - {src: triagemq.service, dst: /usr/lib/systemd/system/triagemq.service, file_info: {mode: 0644}}
  - {src: 30-triagemq.conf, dst: /usr/lib/sysctl.d/30-triagemq.conf, file_info: {mode: 0644}}
  - {dst: /etc/triagemq, type: dir, file_info: {mode: 0750}}
  - {src: triagemq.toml, dst: /etc/triagemq/triagemq.toml, type: config, file_info: {mode: 0640}}
  - {src: man/*.gz, dst: /usr/share/man/man1/, file_info: {mode: 0644}}
  - {src: completion.bash, dst: /usr/share/bash-completion/completions/triagemq, file_info: {mode: 0644}}
  - {src: completion.zsh, dst: /usr/share/zsh/vendor-completions/_triagemq, file_info: {mode: 0644}}
  - {src: completion.fish, dst: /usr/share/fish/vendor_completions.d/triagemq.fish, file_info: {mode: 0644}}
  - {src: LICENSES, dst: /usr/share/doc/triagemq/copyright, file_info: {mode: 0644}}
  - {src: changelog.gz, dst: /usr/share/doc/triagemq/changelog.gz, file_info: {mode: 0644}}

scripts:
  postinstall: postinst
  preremove: prerm
  postremove: postrm

deb:
  compression: xz
