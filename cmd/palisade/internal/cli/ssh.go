package cli

import (
	"fmt"
	"os"
	"strings"
)

// sshClient returns the address from which the user is logged in by ssh, "" if the login is not by ssh. sudo removes the variable that has
// the address, so the parent processes are searched for it, too.
func sshClient() string { return sshClientOf(os.Getpid()) }

func sshClientOf(pid int) string {
	const maxParents = 20
	for n := 0; pid > 1 && n < maxParents; n++ {
		environment, _ := os.ReadFile(fmt.Sprintf("/proc/%d/environ", pid))
		for variable := range strings.SplitSeq(string(environment), "\x00") {
			if connection, found := strings.CutPrefix(variable, "SSH_CONNECTION="); found {
				address, _, _ := strings.Cut(connection, " ")
				return address
			}
		}
		pid = parentOf(pid)
	}
	return ""
}

// parentOf returns the parent of a process, 0 if there is none.
func parentOf(pid int) (parent int) {
	stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	behind := string(stat)[strings.LastIndexByte(string(stat), ')')+1:] // the program's name may contain spaces and brackets itself
	var state string
	_, _ = fmt.Sscan(behind, &state, &parent)
	return parent
}
