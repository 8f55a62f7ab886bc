- name: Install or upgrade the package
  ansible.builtin.import_tasks: install.yml

- name: Find out whether this machine is a node
  ansible.builtin.stat:
    path: /var/lib/palisade/identity/fleet.json
  register: palisade_identity

- name: Make it one
  ansible.builtin.include_tasks: join.yml
  when: not palisade_identity.stat.exists

- name: Start the agent
  ansible.builtin.systemd:
    name: palisade
    state: started

- name: Wait until the node is well
  ansible.builtin.command: palisade status --wait
  changed_when: false
