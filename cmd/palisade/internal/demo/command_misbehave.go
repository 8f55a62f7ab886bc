package demo

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/wire"
)

// demoMisbehaveCmd makes a guest of the demo send mail or scan ports, so that an incident begins. All packets go to another guest of the
// demo.
type demoMisbehaveCmd struct {
	demoState
	VM  string        `arg:"" name:"vm" help:"Id or name of the VM."`
	As  string        `enum:"mail,scan" default:"mail" help:"mail: begin connections to a mail server, as a hacked VM does. scan: try one port after the other."`
	For time.Duration `default:"1m" help:"How long."`
}

func (c *demoMisbehaveCmd) Run(ctx context.Context, g *cli.Globals) error {
	f, err := c.load()
	if err != nil {
		return err
	}
	guests := f.Status().Guests
	named := func(v fleet.GuestStatus) bool { return v.VM == c.VM || v.Name == c.VM }
	victim := slices.IndexFunc(guests, func(v fleet.GuestStatus) bool { return !named(v) && len(v.Addresses) > 0 })
	switch {
	case !slices.ContainsFunc(guests, named):
		return fmt.Errorf("the demo has no VM %s", c.VM)
	case victim < 0:
		return fmt.Errorf("%s is the only VM of the demo, so it has no other VM to connect to", c.VM)
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	cmd, err := f.Command(ctx, c.VM, self, "demo", "connect", c.As, guests[victim].Addresses[0], c.For.String())
	if err != nil {
		return err
	}
	if blocked, err := isBlocked(ctx, f, c.VM); err != nil {
		return err
	} else if blocked {
		g.Note("%s is blocked: what it sends is dropped, and may not become an incident (palisade vm show %[1]s)\n", c.VM)
	}
	if blocked, err := isBlocked(ctx, f, guests[victim].Name); err != nil {
		return err
	} else if blocked {
		g.Note("%s, to which the packets go, is blocked and will not answer\n", guests[victim].Name)
	}
	g.Note("%s misbehaves for %v; look at: palisade incident ls\n", c.VM, c.For)
	cmd.Stderr = g.Stderr
	if err := cmd.Run(); err != nil && ctx.Err() == nil {
		return err
	}
	return nil
}

// isBlocked reports whether a guest is blocked. It asks the node on which the guest runs.
func isBlocked(ctx context.Context, f *fleet.Fleet, guest string) (bool, error) {
	v, err := f.Guest(guest)
	if err != nil {
		return false, err
	}
	var vm wire.VM
	err = f.Call(ctx, v.Node, http.MethodGet, "/v1/vms/"+v.VM, nil, &vm)
	return vm.Blocked, err
}

// demoConnectCmd runs in the guest that misbehaves, and begins the connections.
type demoConnectCmd struct {
	Kind string        `arg:""`
	To   netip.Addr    `arg:""`
	For  time.Duration `arg:""`
}

func (c *demoConnectCmd) Run(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, c.For)
	defer cancel()
	const mailPort, firstPort, ports = 25, 1000, 30_000
	pause, port := TrafficPause(20*time.Millisecond), mailPort
	for i := 0; ctx.Err() == nil; i++ {
		if c.Kind == "scan" {
			pause, port = time.Millisecond, firstPort+i%ports
		}
		d := net.Dialer{Timeout: 100 * time.Millisecond}
		if conn, err := d.DialContext(ctx, "tcp", netip.AddrPortFrom(c.To, uint16(port)).String()); err == nil {
			_ = conn.Close()
		}
		time.Sleep(pause)
	}
	return nil
}
