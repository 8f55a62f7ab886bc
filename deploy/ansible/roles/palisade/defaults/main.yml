# palisade_package, which has no default, is the .deb or .rpm on the machine that runs Ansible.

# These count only when a machine becomes a node. Empty values are found as "palisade init" and "palisade join" do it.
palisade_id: ""
palisade_address: ""
palisade_zone: ""
palisade_watch_only: false

# The hosts of one fleet.
palisade_hosts: "{{ groups['palisade'] }}"

# Restart libvirtd or virtqemud once, so that it finds Palisade's hook. VMs keep running, but a migration in progress may fail.
palisade_restart_libvirt: true

# The fleet's configuration file on the machine that runs Ansible; see docs/guides/configuration.md. Empty: none is applied.
palisade_config: ""
# Its secrets: files that are copied beside it, and the values of variables. Both can be in Ansible Vault.
palisade_config_files: []
palisade_config_env: {}
# The flags of "palisade config apply".
palisade_config_prune: false
palisade_config_overwrite: false
palisade_config_force: false
