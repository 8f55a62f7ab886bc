# Installs Palisade on the hosts of the group palisade, makes them one fleet, and upgrades them. See docs/start.md.
#
#   ansible-playbook -i INVENTORY palisade.yml -e palisade_package=/path/to/palisade_1.2.3_amd64.deb
- name: Palisade
  hosts: palisade
  become: "{{ ansible_user | default('') != 'root' }}"
  serial: 1 # the fleet keeps its quorum, and a node that is not well afterwards ends the run
  any_errors_fatal: true
  gather_facts: false
  roles: [palisade]
