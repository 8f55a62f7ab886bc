# Installs Palisade on the hosts of the group palisade, makes them one fleet, upgrades them, and applies the fleet's configuration.
# It skips unreachable hosts, reports them as failed, and forms no new fleet while there are any. See docs/getting-started/install.md.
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
      tags: [always]

    - name: Go on with the other hosts
      ansible.builtin.meta: end_host
      when: palisade_ping is unreachable
  roles: [palisade]

- name: The fleet's configuration
  hosts: palisade
  become: "{{ ansible_user | default('') != 'root' }}"
  gather_facts: false
  tags: [config]
  tasks:
    - name: Apply the file
      ansible.builtin.import_role:
        name: palisade
        tasks_from: config
      when: palisade_config | length > 0 and palisade_ping is not unreachable

- name: Hosts that were left out
  tags: [always]
  hosts: palisade
  gather_facts: false
  tasks:
    - name: Fail for a host that could not be reached
      ansible.builtin.fail:
        msg: This host could not be reached. The others are done; run the playbook again when it is back.
      when: palisade_ping is unreachable
