#!/bin/sh
# The go command starts its compiler and linker through this script (see goenv.sh). They get a low priority, because tests that run at the
# same time have timeouts. They also collect garbage less often, which the tests themselves must not inherit.
GOGC=400 exec nice "$@"
