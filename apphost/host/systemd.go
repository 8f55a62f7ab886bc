package host

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
)

const (
	unitName   = "palisade-host.service"
	unitFile   = "/etc/systemd/system/" + unitName
	defaultDir = "/var/lib/palisade-host"
)

// unitText is the systemd unit of the service. It is in the binary instead of a package, so that a machine needs only the binary.
const unitText = `[Unit]
Description=Palisade: apps that a fleet runs on this machine
Wants=network-online.target
# nftables.service removes all rules when it starts.
After=network-online.target nftables.service
StartLimitIntervalSec=0

[Service]
ExecStart="%s" host run
# It ends by itself once this machine has left its fleet.
Restart=on-failure
RestartSec=2
# Apps are processes of their own. They go on while the service is restarted or upgraded.
KillMode=process

[Install]
WantedBy=multi-user.target
`

// install has systemd run the service, now and after each boot. A host in another folder than defaultDir is a trial, and gets no
// service.
func install(ctx context.Context, d dir) error {
	if d != defaultDir {
		return errors.New("--state names another folder than " + defaultDir)
	}
	if _, err := os.Stat("/run/systemd/system"); err != nil {
		return errors.New("systemd does not run here")
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	escape := strings.NewReplacer("%", "%%", `\`, `\\`, `"`, `\"`)
	if err := os.WriteFile(unitFile, fmt.Appendf(nil, unitText, escape.Replace(self)), 0o644); err != nil {
		return err
	}
	for _, args := range [][]string{{"daemon-reload"}, {"enable", "--quiet", "--now", unitName}} {
		if out, err := exec.CommandContext(ctx, "systemctl", args...).CombinedOutput(); err != nil {
			return fmt.Errorf("systemctl %s: %s (%w)", args[0], strings.TrimSpace(string(out)), err)
		}
	}
	return nil
}

// uninstall undoes install. The service has ended by itself before.
func uninstall(ctx context.Context, d dir) error {
	if _, err := os.Stat(unitFile); d != defaultDir || errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if out, err := exec.CommandContext(ctx, "systemctl", "disable", "--quiet", unitName).CombinedOutput(); err != nil {
		return fmt.Errorf("systemctl disable: %s (%w)", strings.TrimSpace(string(out)), err)
	}
	return os.Remove(unitFile)
}
