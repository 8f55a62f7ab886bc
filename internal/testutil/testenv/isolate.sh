#!/bin/sh
# Runs a test program, as root, with a network, mounts and process ids of its own: isolate.sh PROGRAM [ARGUMENT...]
#
# So its ports and the names of its network namespaces can't collide with those of another program. However it ends, the kernel ends all
# processes that it has started, and removes its namespaces and mounts.
#
# The program also gets a session of its own, as each agent does. Many kernels divide the CPU between sessions first (autogroup in
# sched(7)), so all tests and compilers together would otherwise get as much as one agent.
mkdir -p /run/netns /run/palisade-tests/private || exit
export PALISADE_MACHINE_NETWORK=/run/palisade-tests/private/network
exec setpriv --pdeathsig KILL unshare --mount --pid --fork --kill-child --mount-proc sh -ec '
	mount -t tmpfs none /run/netns
	mount -t tmpfs none /run/palisade-tests/private
	touch "$PALISADE_MACHINE_NETWORK"
	mount --bind /proc/self/ns/net "$PALISADE_MACHINE_NETWORK"
	# This shell stays as process 1: it reaps orphans, and gets the signals of the terminal.
	trap "exit 130" INT TERM
	env --default-signal setsid unshare --net sh -c "ip link set lo up && exec \"\$@\"" - "$@" &
	wait $!
' - "$@"
