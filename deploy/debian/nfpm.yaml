# The packages for Debian and for RHEL. build.sh replaces ${...}, and puts the files that it has built into ${ROOT}.
name: palisade
arch: ${ARCH}
platform: linux
version: ${PACKAGE_VERSION}
version_schema: none
section: admin
priority: optional
maintainer: The Palisade authors <maintainers@palisade.invalid>
homepage: https://github.com/palisade/palisade
license: Apache-2.0
description: |
  blocks virtual machines and addresses on every node of a fleet
  Every node runs an agent. The agents agree through Raft on where each virtual
  machine runs and what is blocked. Each one enforces all blocks in its own
  kernel with nftables, even if it can't reach the others.
recommends:
  - nftables
mtime: ${MTIME}
contents:
  - src: ${ROOT}/palisade
    dst: /usr/bin/palisade
    file_info: {mode: 0755}
  - src: palisade.service
    dst: ${UNITS}/palisade.service
    file_info: {mode: 0644}
  - src: palisade-boot.service
    dst: ${UNITS}/palisade-boot.service
    file_info: {mode: 0644}
  - src: palisade-wait.service
    dst: ${UNITS}/palisade-wait.service
    file_info: {mode: 0644}
  - src: palisade-pins.service
    dst: ${UNITS}/palisade-pins.service
    file_info: {mode: 0644}
  - src: palisade-incus.socket
    dst: ${UNITS}/palisade-incus.socket
    file_info: {mode: 0644}
  - src: palisade-incus.service
    dst: ${UNITS}/palisade-incus.service
    file_info: {mode: 0644}
  - src: palisade-openvz.socket
    dst: ${UNITS}/palisade-openvz.socket
    file_info: {mode: 0644}
  - src: palisade-openvz@.service
    dst: ${UNITS}/palisade-openvz@.service
    file_info: {mode: 0644}
  - src: palisade-openvz-events.socket
    dst: ${UNITS}/palisade-openvz-events.socket
    file_info: {mode: 0644}
  - src: palisade-openvz-events@.service
    dst: ${UNITS}/palisade-openvz-events@.service
    file_info: {mode: 0644}
  - src: palisade-kernel-log.socket
    dst: ${UNITS}/palisade-kernel-log.socket
    file_info: {mode: 0644}
  - src: palisade-kernel-log@.service
    dst: ${UNITS}/palisade-kernel-log@.service
    file_info: {mode: 0644}
  - src: ${ROOT}/libvirt-hook
    dst: /usr/bin/palisade-libvirt-hook
    file_info: {mode: 0755}
  - src: libvirt-hook
    dst: /etc/libvirt/hooks/qemu.d/palisade
    type: config|noreplace
    file_info: {mode: 0755}
  - dst: /usr/lib/palisade
    type: dir
    packager: deb
    file_info: {mode: 0755}
  - src: nft
    dst: /usr/lib/palisade/nft
    packager: deb
    file_info: {mode: 0755}
  - src: nftables-dropin.conf
    dst: /usr/lib/palisade/nftables-dropin.conf
    packager: deb
    file_info: {mode: 0644}
  - src: nftables-generator
    dst: /lib/systemd/system-generators/palisade-nftables
    packager: deb
    file_info: {mode: 0755}
  - src: palisade.sysusers
    dst: /usr/lib/sysusers.d/palisade.conf
    file_info: {mode: 0644}
  - src: palisade.tmpfiles
    dst: /usr/lib/tmpfiles.d/palisade.conf
    file_info: {mode: 0644}
  - dst: /etc/palisade
    type: dir
    file_info: {mode: 0750, group: "${GROUP}"}
  - src: palisade.toml
    dst: /etc/palisade/palisade.toml
    type: config|noreplace
    file_info: {mode: 0640, group: "${GROUP}"}
  - src: ${ROOT}/palisade.bash
    dst: /usr/share/bash-completion/completions/palisade
    file_info: {mode: 0644}
  - src: ${ROOT}/palisade.zsh
    dst: ${ZSH}/_palisade
    file_info: {mode: 0644}
  - src: ${ROOT}/palisade.fish
    dst: /usr/share/fish/vendor_completions.d/palisade.fish
    file_info: {mode: 0644}
  - dst: /usr/share/palisade
    type: dir
    file_info: {mode: 0755}
  - dst: /usr/share/palisade/fail2ban
    type: dir
    file_info: {mode: 0755}
  - src: ../fail2ban/palisade.conf
    dst: /usr/share/palisade/fail2ban/palisade.conf
    file_info: {mode: 0644}
  - src: ${ROOT}/palisade.1.gz
    dst: /usr/share/man/man1/palisade.1.gz
    file_info: {mode: 0644}
  - src: copyright
    dst: /usr/share/doc/palisade/copyright
    packager: deb
    file_info: {mode: 0644}
  - src: ../../LICENSE
    dst: /usr/share/licenses/palisade/LICENSE
    type: license
    packager: rpm
    file_info: {mode: 0644}
  - src: ../rpm/palisade.preset
    dst: /usr/lib/systemd/system-preset/50-palisade.preset
    packager: rpm
    file_info: {mode: 0644}
  - dst: /var/lib/palisade
    type: dir
    packager: rpm
    file_info: {mode: 0700, owner: palisade, group: palisade}
  - src: ${ROOT}/sbom.cdx.json
    dst: /usr/share/doc/palisade/sbom.cdx.json
    file_info: {mode: 0644}
  - src: ${ROOT}/THIRD-PARTY-LICENSES
    dst: /usr/share/doc/palisade/THIRD-PARTY-LICENSES
    file_info: {mode: 0644}
  - src: ${ROOT}/docs
    dst: /usr/share/doc/palisade/docs
    type: tree
overrides:
  deb:
    depends:
      - systemd (>= 239)
    scripts:
      postinstall: postinst
      preremove: prerm
      postremove: postrm
  rpm:
    depends:
      - systemd >= 239
    scripts:
      preinstall: ../rpm/pre
      postinstall: ../rpm/post
      preremove: ../rpm/preun
      postremove: ../rpm/postun
deb:
  compression: ${COMPRESSION}
rpm:
  summary: Blocks virtual machines and addresses on every node of a fleet
  group: System Environment/Daemons
  compression: zstd
  buildhost: localhost
