# Installs Palisade on the hosts of the group palisade, makes them one fleet, and upgrades them. See docs/start.md.
#
#   ansible-playbook -i INVENTORY palisade.yml -e palisade_package=/path/to/palisade_1.2.3_amd64.deb
- name: Palisade
  hosts: palisade
  become: "{{ ansible_user | default('') != 'root' }}"
  serial: 1 # only one agent restarts at a time, and a node that is not well afterwards ends the run
  gather_facts: false
  pre_tasks:
    - name: Try to reach the host
      ansible.builtin.ping:
      ignore_unreachable: true
      register: palisade_ping

    - name: Go on with the other hosts
      ansible.builtin.meta: end_host
      when: palisade_ping is unreachable
  roles: [palisade]

- name: Hosts that were left out
  hosts: palisade
  gather_facts: false
  tasks:
    - name: Fail for a host that could not be reached
      ansible.builtin.fail:
        msg: This host could not be reached. The others are done; run the playbook again when it is back.
      when: palisade_ping is unreachable
