// Package testenv lets test programs share a machine. It gives each program namespaces of its own, limits how many costly tests run at the
// same time, and keeps the evidence of tests that fail.
package testenv

import (
	_ "embed"
	"fmt"
	"os"
	"syscall"
)

//go:embed isolate.sh
var isolateScript string

// machineNetwork returns the path of the machine's network namespace, or "" if this program is not isolated.
func machineNetwork() string { return os.Getenv("PALISADE_MACHINE_NETWORK") }

// Isolate starts this program again through isolate.sh. It returns only if the program is isolated already, or lacks the privileges. Call
// it at the start of main or TestMain.
func Isolate() {
	if machineNetwork() != "" || lackForRoot() != "" {
		return
	}
	err := syscall.Exec("/bin/sh", append([]string{"sh", "-c", isolateScript, "isolate.sh"}, os.Args...), os.Environ())
	fmt.Fprintln(os.Stderr, "start the program in namespaces of its own:", err)
	os.Exit(1)
}

// Online returns a command line that runs argv in the machine's network, for programs that download modules or packages.
func Online(argv ...string) []string {
	if machineNetwork() == "" {
		return argv
	}
	return append([]string{"nsenter", "--net=" + machineNetwork()}, argv...)
}
