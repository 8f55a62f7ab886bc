package demo

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/deploy/fleet"
)

// privileged reports whether this process is root with the capabilities that a fleet needs. Root in a container usually lacks them.
func privileged() bool {
	const needed = 1<<unix.CAP_SYS_ADMIN | 1<<unix.CAP_NET_ADMIN
	var sets [2]unix.CapUserData
	err := unix.Capget(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &sets[0])
	return err == nil && os.Geteuid() == 0 && sets[0].Effective&needed == needed
}

// checkNamespaces tries the steps of building a fleet that AppArmor, seccomp or a container's mounts may forbid despite the capabilities.
func checkNamespaces(ctx context.Context) error {
	if len(fleet.Missing(fleet.GuestsNetns)) > 0 {
		return nil // fleet.Up names the missing programs
	}
	const steps = "mount -t sysfs none /sys; ip link set lo up; echo 1 > /proc/sys/net/ipv4/ip_forward"
	out, err := exec.CommandContext(ctx, "unshare", "--net", "--mount", "sh", "-ec", steps).CombinedOutput()
	if err != nil && ctx.Err() == nil {
		line, _, _ := strings.Cut(string(out), "\n")
		return forbidden(errors.New(line))
	}
	return ctx.Err()
}

// forbidden explains why the demo can't have its namespaces, and how to proceed.
func forbidden(cause error) error {
	const container = "start the container with --privileged, or run make demo in a checkout, which emulates a VM"
	if os.Geteuid() == 0 && !Rootless() || User() == "root" {
		return fmt.Errorf("the demo needs network namespaces, and root may not set them up here, as in a container without the "+
			"capabilities SYS_ADMIN and NET_ADMIN: %s (%w)", container, cause)
	}
	for _, s := range []struct{ name, forbids, allows string }{
		{"user.max_user_namespaces", "0", "10000"},
		{"kernel.unprivileged_userns_clone", "0", "1"},
		{"kernel.apparmor_restrict_unprivileged_userns", "1", "0"},
	} {
		value, _ := os.ReadFile("/proc/sys/" + strings.ReplaceAll(s.name, ".", "/"))
		if strings.TrimSpace(string(value)) == s.forbids {
			return fmt.Errorf("without root, the demo needs a user namespace, which this system forbids: run the demo as root, or first "+
				"run \"sudo sysctl %s=%s\"", s.name, s.allows)
		}
	}
	return fmt.Errorf("without root, the demo needs a user namespace with networks of its own, which this system forbids: run the demo "+
		"as root; if this is a container, %s (%w)", container, cause)
}
