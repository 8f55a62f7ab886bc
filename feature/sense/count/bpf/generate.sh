#!/bin/sh
# Compiles count.c with the system's clang. Each major version of clang gives other bytes, so count.sum records the compiler and the
# checksums of the committed files. With another compiler, count.o is replaced only if one of these files has changed.
set -eu
cd "$(dirname "$0")"
if ! command -v clang > /dev/null || ! command -v llvm-strip > /dev/null; then
	echo "feature/sense/count: count.c needs clang and llvm-strip (Debian packages: clang llvm libc6-dev)" >&2
	exit 1
fi
compile() { # OUTPUT
	# With 32-bit registers (v3), clang writes halves of stack slots that had pointers or 64-bit numbers before. The kernel of Debian 12
	# refuses that from a process without CAP_PERFMON, such as the agent.
	clang -target bpf -mcpu=v2 -O2 -g -Wall -Wextra -Werror -fno-ident -fdebug-compilation-dir=. \
		-idirafter "/usr/include/$(uname -m)-linux-gnu" -c count.c -o "$1"
}
compiler="# clang $(clang -dumpversion | cut -d. -f1)"
if ! grep -sqx "$compiler" count.sum && sha256sum --check --status count.sum; then
	compile /dev/null
	exit
fi
compile count.o
llvm-strip -g count.o
{ echo "$compiler" && sha256sum ./*.[cho]; } > count.sum
