package machine

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"

	"github.com/palisade/palisade/agent"
	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/internal/inventory/incus"
	"github.com/palisade/palisade/internal/linux/hook"
)

// HookCmd has the commands that other programs of the node call.
type HookCmd struct {
	Libvirt  HookLibvirtCmd  `cmd:"" help:"Called by libvirt: let a VM migrate here only if this node's kernel has all blocks that apply to it."`
	Start    HookStartCmd    `cmd:"" hidden:"" help:"Called by libvirt's hook: give a starting VM its saved blocks while the agent is down."`
	Incus    HookIncusCmd    `cmd:"" hidden:"" help:"Called by systemd: let the agent list the instances of Incus or LXD, and nothing else."`
	Wait     HookWaitCmd     `cmd:"" hidden:"" help:"Called by systemd: delay the hypervisor at boot until the agent can block VMs."`
	Nftables HookNftablesCmd `cmd:"" hidden:"" help:"Called by nftables.service: print nft's command as a script that spares Palisade's tables."`
}

// HookIncusCmd is the program of palisade-incus.service. Its standard input is the listening socket.
type HookIncusCmd struct{}

// Run implements the command.
func (*HookIncusCmd) Run(ctx context.Context) error {
	l, err := net.FileListener(os.Stdin)
	if err != nil {
		return cli.Usagef("this command needs a socket from systemd: systemctl enable --now palisade-incus.socket")
	}
	return incus.Relay(ctx, l)
}

// HookLibvirtCmd is libvirt's hook for QEMU guests. It has a single flag, because libvirt sets the arguments.
type HookLibvirtCmd struct {
	Config    string `default:"/etc/palisade/palisade.toml" placeholder:"FILE" help:"Config file of the agent (default ${default})."`
	Guest     string `arg:"" help:"Name of the domain."`
	Operation string `arg:"" help:"What libvirt does: prepare, start, started, stopped, release, migrate, restore, reconnect, attach."`
	Sub       string `arg:"" optional:"" help:"begin, end, or -."`
	Extra     string `arg:"" optional:"" help:"Unused."`
}

// Run implements the command.
func (c *HookLibvirtCmd) Run(ctx context.Context, g *cli.Globals) error {
	err := hook.Call{Config: c.Config, Guest: c.Guest, Operation: c.Operation, Sub: c.Sub}.Decide(ctx, g.Stdin)
	if err == nil {
		return nil
	}
	return errors.New(err.Error()) // only the text, so that the exit code is always 1
}

// HookStartCmd reads the XML of a domain from standard input.
type HookStartCmd struct {
	Config string `required:"" placeholder:"FILE" help:"Config file of the agent."`
}

// Run implements the command.
func (c *HookStartCmd) Run(ctx context.Context, g *cli.Globals) error {
	cfg, _ := agent.BootConfig(c.Config, g.Build.Features()...) // a mistake in the config may be why the agent is down
	domain, err := io.ReadAll(g.Stdin)
	if err != nil {
		return err
	}
	return agent.StartOffline(ctx, cfg, string(domain), slog.New(slog.NewTextHandler(g.Stderr, nil)))
}

// HookFirst runs libvirt's hook before the parser of the command line is created, because creating the parser takes longer than the agent's
// answer. It leaves arguments that it does not understand to the parser.
func HookFirst(ctx context.Context, args []string, stdin io.Reader, stderr io.Writer) (code int, done bool) {
	if len(args) < 2 || args[0] != "hook" || args[1] != "libvirt" {
		return 0, false
	}
	call, ok := hook.Parse(args[2:])
	if !ok {
		return 0, false
	}
	return call.Exit(ctx, stdin, stderr), true
}
