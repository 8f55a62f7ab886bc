#!/bin/bash
# restrict.sh COMMAND...: runs a command as root in an ordinary container does: with Docker's default capabilities, and without the right
# to create user namespaces. The kernel refuses those to a process in a chroot. Run it through enter.sh.
set -eu
mount --rbind / /mnt
capabilities=-all,+chown,+dac_override,+fowner,+fsetid,+kill,+setgid,+setuid,+setpcap,+net_bind_service,+net_raw,+sys_chroot,+mknod
exec chroot /mnt setpriv --bounding-set=$capabilities,+audit_write,+setfcap "$@"
