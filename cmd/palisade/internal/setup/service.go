package setup

import (
	"context"
	"fmt"
	"os"
	"os/exec"
)

// ConfigOfService is the config file that the package's service reads.
const ConfigOfService = "/etc/palisade/palisade.toml"

// StartService starts the agent if it is installed as a systemd service that reads this config, and reports whether it is. A running agent
// is not restarted.
func StartService(ctx context.Context, config string) (bool, error) {
	return runService(ctx, config, "start")
}

// RestartService is like StartService, but also makes a running agent read its config again.
func RestartService(ctx context.Context, config string) (bool, error) {
	return runService(ctx, config, "restart")
}

// IsService reports whether the agent is installed as a systemd service that reads this config.
func IsService(ctx context.Context, config string) bool {
	if _, err := os.Stat("/run/systemd/system"); err != nil || config != ConfigOfService {
		return false
	}
	return exec.CommandContext(ctx, "systemctl", "cat", "palisade.service").Run() == nil
}

func runService(ctx context.Context, config, verb string) (bool, error) {
	if !IsService(ctx, config) {
		return false, nil
	}
	if out, err := exec.CommandContext(ctx, "systemctl", verb, "palisade.service").CombinedOutput(); err != nil {
		return false, fmt.Errorf("start the agent: %w: %s", err, out)
	}
	return true, nil
}
