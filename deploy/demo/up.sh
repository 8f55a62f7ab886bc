#!/bin/sh
# up.sh BIN DIR: what make demo does. It finds out how the demo can run here before it compiles anything.
set -eu
bin=$1 dir=$2
probe=internal/testutil/testenv/namespaces.sh
if $probe || unshare --map-root-user $probe 2> /dev/null; then
	deploy/install-deps.sh netns
	if [ -f "$bin/palisade" ] && [ ! -L "$bin/palisade" ]; then # from make build, and it must stay optimized
		make --no-print-directory build
	else
		make --no-print-directory build-dev
		ln -sf dev/palisade "$bin/palisade"
	fi
	exec "$bin/palisade" demo up --sample --state "$dir"
fi

echo "Network namespaces are not allowed here, as in most containers. So the demo will run in a VM that QEMU emulates."
echo "Its agents, rules and packets are real, but slower. It needs two free CPU cores and 2 GB of memory."
if ! kernel=$(deploy/demo/kernel.sh); then
	echo "The emulated VM can't run here, for the reason above. The demo needs none as root on a Linux machine, or in a container that" >&2
	echo "was started with --privileged." >&2
	exit 1
fi
make --no-print-directory build build-emulate # under emulation, the agents need the optimized build
exec .cache/emulate up "$dir" "$kernel" "$bin/palisade"
