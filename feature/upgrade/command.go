package upgrade

import (
	"context"
	"fmt"
	"net/http"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/console"
)

type commands struct {
	Upgrade upgradeCmd `cmd:"" help:"Show the progress of an upgrade of the fleet, and make it final."`
}

type upgradeCmd struct {
	Show   showCmd   `cmd:"" default:"1" help:"Show the progress of an upgrade of the fleet."`
	Finish finishCmd `cmd:"" help:"Make an upgrade final: the fleet uses the new functions, and no node can go back to the earlier version."`
}

type showCmd struct{}

func (*showCmd) Run(ctx context.Context, t console.Terminal) error {
	return console.Show(ctx, t, "/v1/upgrade", nil, func(u *wire.Upgrade) error { return printState(t, u) })
}

type finishCmd struct {
	After string `placeholder:"TIME" help:"Do not make it final now. Instead, make this and later upgrades final automatically, this long after the last node was upgraded: for example 14d, or never. Default: 7d."`
}

func (c *finishCmd) Run(ctx context.Context, t console.Terminal) error {
	method, path, body := http.MethodPost, "/v1/upgrade/finish", any(nil)
	if c.After != "" {
		method, path, body = http.MethodPut, "/v1/upgrade", wire.UpgradeTimer{FinishAfter: c.After}
	}
	var u wire.Upgrade
	if err := t.Send(ctx, method, path, body, &u); err != nil {
		return err
	}
	if t.JSON() {
		return t.PrintJSON(u)
	}
	return printState(t, &u)
}

func printState(t console.Terminal, u *wire.Upgrade) error {
	text := u.Text() + "\n"
	if u.State == wire.UpgradeFinal && u.FinishAfter != wire.FinishNever {
		text += fmt.Sprintf("Later upgrades become final automatically when all nodes have had the new version for %s.\n", u.FinishAfter)
	}
	if u.State == wire.UpgradeRolling && u.Format < fsm.Floor {
		text += fmt.Sprintf("The upgrade must go through %s: upgrade these nodes to %[1]s first, or retire them. "+
			"Until then, most changes are refused.\n", fsm.FloorRelease)
	}
	if len(u.Lost) > 0 {
		text += "The earlier version does not know these, so going back would stop them:\n  " + strings.Join(u.Lost, "\n  ") + "\n"
	}
	if len(u.Changes) > 0 {
		text += "When the upgrade is final, these change:\n  " + strings.Join(u.Changes, "\n  ") + "\n"
	}
	return t.PrintText(text)
}
