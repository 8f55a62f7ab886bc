// Command palisade is the agent of a virtualization node and the command line of the fleet.
package main

import (
	"context"
	"fmt"
	"io"
	"log" //nolint:depguard // to give it back, see main
	"os"
	"os/signal"
	"runtime"
	"slices"
	"syscall"

	"github.com/alecthomas/kong"

	"github.com/palisade/palisade/cmd/palisade/internal/apicmd"
	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/cmd/palisade/internal/demo"
	"github.com/palisade/palisade/cmd/palisade/internal/help"
	"github.com/palisade/palisade/cmd/palisade/internal/machine"
	"github.com/palisade/palisade/cmd/palisade/internal/merge"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/console"
)

func versionText(version string) string {
	return fmt.Sprintf("palisade %s (%s)", version, runtime.Version())
}

// VersionCmd is the command "palisade version".
type VersionCmd struct{}

func (c *VersionCmd) Run(_ context.Context, t console.Terminal) error {
	if t.JSON() {
		return t.PrintJSON(map[string]string{"version": buildVersion(), "go": runtime.Version()})
	}
	return t.PrintText(versionText(buildVersion()) + "\n")
}

// rootCmd is the grammar of the command line.
type rootCmd struct {
	cli.Globals

	Agent     machine.AgentCmd    `cmd:"" help:"Run the agent of this node. For its logs: journalctl -u palisade."`
	Boot      machine.BootCmd     `cmd:"" help:"Load this node's saved blocks, lists and other restrictions, before the network starts."`
	Block     apicmd.BlockCmd     `cmd:"" help:"Block VMs, addresses, accounts and lists, now or later; list and lift blocks."`
	Unblock   apicmd.UnblockCmd   `cmd:"" several:"" help:"Unblock (unsuspend, unban) a VM, an address or an account: now, at a time, or for a while."`
	Schedule  apicmd.ScheduleCmd  `cmd:"" list:"at" help:"List the blocks that will start or end automatically, soonest first."`
	VM        apicmd.VMCmd        `cmd:"" name:"vm" help:"Show and declare VMs."`
	Account   apicmd.AccountCmd   `cmd:"" help:"Show and set customers' accounts, their own pages, and the tokens for their apps."`
	List      apicmd.ListCmd      `cmd:"" help:"Show, put and change lists of prefixes."`
	Protected apicmd.ProtectedCmd `cmd:"" help:"Show and set protected prefixes and VMs, which can never be blocked."`
	Settings  apicmd.SettingsCmd  `cmd:"" help:"Show and set the fleet's settings."`
	Config    apicmd.ConfigCmd    `cmd:"" help:"Keep the fleet's configuration in one file: export, compare and apply it."`
	Token     apicmd.TokenCmd     `cmd:"" help:"Show, create and delete API tokens."`
	User      apicmd.UserCmd      `cmd:"" help:"Show, create, change and delete the users that log in with a password."`
	Session   apicmd.SessionCmd   `cmd:"" help:"Show and end logins."`
	Node      NodeCmd             `cmd:"" help:"Show the nodes of the fleet."`
	Explain   apicmd.ExplainCmd   `cmd:"" help:"Say what happens to a packet and why, or which blocks apply to a VM."`
	Audit     apicmd.AuditCmd     `cmd:"" help:"Show, export and verify the audit log, which records every change."`
	Events    apicmd.EventsCmd    `cmd:"" help:"Follow all changes as they happen."`
	Status    apicmd.StatusCmd    `cmd:"" help:"Show the status of this node, and of the fleet as it sees it."`
	Debug     apicmd.DebugCmd     `cmd:"" help:"Find out what is wrong with a node."`

	Exemption apicmd.ExemptionCmd `cmd:"" help:"Let a VM, an account or an address through, despite the blocks for one cause."`

	Init      machine.InitCmd      `cmd:"" help:"Form a new fleet, with this node as its first."`
	Join      machine.JoinCmd      `cmd:"" help:"Join this node to a fleet."`
	Check     machine.CheckCmd     `cmd:"" help:"Check this machine: addresses, ports, kernel, hypervisor, clock, firewalls."`
	Uninstall machine.UninstallCmd `cmd:"" help:"Leave the fleet and remove Palisade from this node, after saying what will be unblocked."`
	Merge     merge.Commands       `cmd:"" help:"Carry the customers of a fleet over to another one."`
	JoinToken apicmd.JoinTokenCmd  `cmd:"" help:"Show, create and delete tokens that admit nodes."`
	Keys      apicmd.KeysCmd       `cmd:"" help:"Show and rotate the fleet's keys: all of them, the certificate authority, or the gossip key."`

	Backup  apicmd.BackupCmd   `cmd:"" help:"Make, schedule and check backups."`
	Restore machine.RestoreCmd `cmd:"" help:"Restore a fleet from a backup, on this node."`
	Recover machine.RecoverCmd `cmd:"" help:"Restart the fleet from this node alone, after the quorum was permanently lost."`
	Settle  apicmd.SettleCmd   `cmd:"" help:"After a recovery: allow nodes to remove blocks and other restrictions that only they still have."`

	Hook machine.HookCmd `cmd:"" help:"Commands that other programs of this node call."`

	Demo demo.Commands `cmd:"" help:"A fleet on this one machine: nodes, agents and VMs."`

	kong.Plugins // commands that features add

	Version    VersionCmd    `cmd:"" help:"Print the version, as --version does."`
	Completion CompletionCmd `cmd:"" help:"Print a script that completes commands in a shell."`
	Man        ManCmd        `cmd:"" help:"Print the manual page."`

	ShowVersion kong.VersionFlag `name:"version" hidden:"" help:"Print the version."`
}

const description = `Palisade blocks VMs and addresses on every node of a fleet, in the kernel.

Exit codes: 0 done; 1 another error; 2 wrong usage; 3 refused by the fleet; 4 no quorum, or the node cannot be reached; 5 outcome unknown (a retry with the same --key is safe); 6 committed, but not confirmed on every live node in time; 7 committed, but not yet in force for a VM that the block is on; 8 the fleet differs from the file (config diff).`

func main() {
	log.SetOutput(os.Stderr) // a package that raft-wal imports has taken over the standard logger
	log.SetFlags(log.LstdFlags)
	os.Exit(mainCode())
}

func mainCode() int {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop) // a second signal ends the process at once
	if code, done := machine.HookFirst(ctx, os.Args[1:], os.Stdin, os.Stderr); done {
		return code
	}
	return run(ctx, os.Args[1:], os.Stdout, os.Stderr)
}

// exit is the exit code with which kong ends the program after it has printed help. It is passed to run by a panic.
type exit int

// run parses and runs one command line and returns the exit code.
func run(ctx context.Context, args []string, stdout, stderr io.Writer) (code int) {
	defer func() {
		if r := recover(); r != nil {
			e, ok := r.(exit)
			if !ok {
				panic(r) //nolint:forbidigo // it was none of ours
			}
			code = int(e)
		}
	}()
	var c rootCmd
	c.Stdin, c.Stdout, c.Stderr = os.Stdin, stdout, stderr
	parser, err := parserFor(&c, args, stdout, stderr)
	if err != nil {
		fmt.Fprintln(stderr, "palisade:", err)
		return cli.ExitOther
	}
	if err := cli.CheckEncoding(args); err != nil {
		return c.Fail(stderr, err)
	}
	if len(args) == 0 {
		help.Overview(stdout)
		return cli.ExitUsage
	}
	if slices.Equal(args, []string{"help", "--all"}) || slices.Equal(args, []string{"--help", "--all"}) {
		help.All(stdout, parser.Model.Node)
		return cli.ExitOK
	}
	kctx, err := c.Parse(parser, args)
	if err != nil {
		if args, err = c.find(ctx, parser, args, err); err != nil {
			return c.Fail(stderr, err)
		}
		return run(ctx, args, stdout, stderr)
	}
	if err := c.RunCommand(ctx, kctx, apicmd.ResolveArguments); err != nil {
		return c.Fail(stderr, machine.WithExitCode(err))
	}
	return cli.ExitOK
}

func newParser(c *rootCmd, stdout, stderr io.Writer, options ...kong.Option) (*kong.Kong, error) {
	if err := c.addCommands(features()); err != nil {
		return nil, err
	}
	c.Build = cli.Build{Version: buildVersion(), Features: features}
	return kong.New(c, slices.Concat(options, []kong.Option{
		kong.Name("palisade"),
		kong.Description(description),
		kong.Vars{"kinds": wire.Kinds, "version": versionText(c.Build.Version)},
		kong.Writers(stdout, stderr),
		kong.Exit(func(code int) { panic(exit(code)) }), //nolint:forbidigo // kong goes on if this returns; run recovers it
	}, c.ParserOptions())...)
}
