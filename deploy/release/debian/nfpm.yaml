# The Debian package. Source paths refer to the staging directory that deploy/release/dist.sh prepares.
name: waggle
version: ${VERSION}
arch: ${ARCH}
section: net
maintainer: waggle maintainers
description: Message broker on PostgreSQL
license: Apache-2.0
recommends: [ca-certificates]
suggests: [postgresql]
contents:
  - {src: files/waggle, dst: /usr/bin/waggle}
  - {src: debian/waggle.service, dst: /usr/lib/systemd/system/waggle.service}
  - {src: files/completions/waggle.bash, dst: /usr/share/bash-completion/completions/waggle}
  - {src: files/completions/waggle.zsh, dst: /usr/share/zsh/vendor-completions/_waggle}
  - {src: files/completions/waggle.fish, dst: /usr/share/fish/vendor_completions.d/waggle.fish}
  - {src: files/LICENSE, dst: /usr/share/doc/waggle/copyright}
  - {src: files/CHANGELOG.md, dst: /usr/share/doc/waggle/CHANGELOG.md}
  - src: files/systemd/waggle.env
    dst: /etc/waggle/waggle.env
    type: config|noreplace
    file_info: {mode: 0600}
scripts:
  postinstall: debian/postinst
  preremove: debian/prerm
