# All hosts are asked, so that a reinstalled first node joins the others instead of forming a second fleet. If one can't be reached, the
# run ends here.
- name: Look for a member
  ansible.builtin.stat:
    path: /var/lib/palisade/identity/fleet.json
  delegate_to: "{{ item }}"
  loop: "{{ palisade_hosts }}"
  register: palisade_identities

- name: Collect the members and the flags
  ansible.builtin.set_fact:
    palisade_members: "{{ palisade_identities.results | selectattr('stat.exists') | map(attribute='item') | list }}"
    palisade_flags: >-
      {{ (['--id', palisade_id] if palisade_id else []) + (['--address', palisade_address] if palisade_address else []) +
         (['--zone', palisade_zone] if palisade_zone else []) + (['--watch-only'] if palisade_watch_only | bool else []) }}

- name: Form the fleet
  when: not palisade_members
  block:
    - name: Run palisade init
      ansible.builtin.command:
        argv: "{{ ['palisade', 'init'] + palisade_flags }}"
      changed_when: true

    - name: Delete the admin token that init has printed, because Ansible's log may have it
      ansible.builtin.command: palisade token rm init
      changed_when: true

- name: Join the fleet
  when: palisade_members | length > 0
  block:
    - name: Create a join token
      ansible.builtin.command: palisade join-token create --ttl 5m
      delegate_to: "{{ palisade_members | first | default(inventory_hostname) }}"
      register: palisade_token
      changed_when: true
      no_log: true

    - name: Run palisade join
      ansible.builtin.command:
        argv: "{{ ['palisade', 'join', '-'] + palisade_flags }}"
        stdin: "{{ palisade_token.stdout }}"
      changed_when: true
