#!/bin/sh
# Lists the instances of LXD for the exec driver, with ids that are made of names.
set -e
list=$(HOME=/run/home lxc list --all-projects --format json)
here=$(HOME=/run/home lxc query /1.0 | jq -r .environment.server_name) # a cluster lists the instances of all members
printf '%s' "$list" | jq -c --arg here "$here" '.[] | select(.location == "none" or .location == $here) | .expanded_config as $config | {
  id: ("incus-" + .project + "-" + .name), name: .name, kind: (if .type == "container" then "lxc" else "kvm" end),
  phase: (if .status == "Stopped" then "stopped" else "running" end),
  nics: [.expanded_devices | to_entries[] | select(.value.type == "nic") |
    {mac: (.value.hwaddr // $config["volatile." + .key + ".hwaddr"]),
     tap: ($config["volatile." + .key + ".host_name"] // "none")}]}'
echo '{"end": true}'
