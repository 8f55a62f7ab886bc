# All hosts are asked, so that a reinstalled first node joins the others instead of forming a second fleet.
- name: Look for a member
  ansible.builtin.stat:
    path: /var/lib/palisade/identity/fleet.json
  delegate_to: "{{ item }}"
  loop: "{{ palisade_hosts }}"
  ignore_unreachable: true
  register: palisade_identities

- name: Collect the members and the flags
  ansible.builtin.set_fact:
    palisade_members: >-
      {{ palisade_identities.results | selectattr('stat', 'defined') | selectattr('stat.exists') | map(attribute='item') | list }}
    palisade_unreachable: "{{ palisade_identities.results | rejectattr('stat', 'defined') | map(attribute='item') | list }}"
    palisade_flags: >-
      {{ (['--id', palisade_id] if palisade_id else []) + (['--address', palisade_address] if palisade_address else []) +
         (['--zone', palisade_zone] if palisade_zone else []) + (['--watch-only'] if palisade_watch_only | bool else []) }}

- name: Form the fleet
  when: not palisade_members
  block:
    - name: Refuse to form what may be a second fleet
      ansible.builtin.fail:
        msg: "No member was found, but these hosts can't be reached and may be members: {{ palisade_unreachable | join(', ') }}"
      when: palisade_unreachable | length > 0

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
    - name: Look for a member that has a quorum
      ansible.builtin.command: palisade status -o json
      delegate_to: "{{ item }}"
      loop: "{{ palisade_members[:5] }}"
      register: palisade_states
      changed_when: false
      failed_when: false

    - name: Create a join token
      ansible.builtin.command: palisade join-token create --ttl 5m
      delegate_to: >-
        {{ (palisade_states.results | default([]) | selectattr('stdout', 'search', '"quorum": true') | map(attribute='item') | list +
            palisade_members + [inventory_hostname]) | first }}
      register: palisade_token
      changed_when: true
      no_log: true

    - name: Run palisade join
      ansible.builtin.command:
        argv: "{{ ['palisade', 'join', '-'] + palisade_flags }}"
        stdin: "{{ palisade_token.stdout }}"
      register: palisade_join
      changed_when: true
      failed_when: false  # no_log would hide the reason, so the next task fails instead
      no_log: true  # or Ansible writes the token to the node's journal

    - name: Report why the join has failed
      ansible.builtin.fail:
        msg: "{{ palisade_join.stderr | default(palisade_join.msg, true) }}"
      when: palisade_join.rc | default(1) != 0
