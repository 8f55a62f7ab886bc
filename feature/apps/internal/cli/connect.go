package cli

import (
	"context"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/loop"
)

var linkForm = regexp.MustCompile(`^(?:([^=]+)=)?([^=@]+)(?:@([0-9.]+))?:([0-9]+)$`)

// parseLinks reads arguments of the form [NAME=]VM[@ADDRESS]:PORT.
func parseLinks(given ...string) (all []apitypes.LinkRequest, _ error) {
	for _, text := range given {
		wrong := fmt.Errorf("%q is not a port of a VM or a worker; write db1:5432, or db=db1@192.168.0.20:5432 with a host name and an address", text)
		parts := linkForm.FindStringSubmatch(text)
		if parts == nil {
			return nil, wrong
		}
		port, err := strconv.ParseUint(parts[4], 10, 16)
		address, badAddress := netip.ParseAddr(parts[3])
		if err != nil || port == 0 || badAddress != nil && parts[3] != "" {
			return nil, wrong
		}
		all = append(all, apitypes.LinkRequest{Name: parts[1], VM: parts[2], Address: address, Port: uint16(port)})
	}
	return all, nil
}

type connectCmd struct {
	Name string        `arg:"" help:"App."`
	Port string        `arg:"" name:"vm-port" help:"A port of a VM or a worker, such as db1:5432. In full: NAME=VM@ADDRESS:PORT, with the host name for the app and one of the VM's addresses."`
	Wait time.Duration `default:"1m" help:"How long to wait until the private connection works; 0 does not wait."`
}

func (c *connectCmd) Run(ctx context.Context, t console.Terminal) error {
	asked, err := parseLinks(c.Port)
	if err != nil {
		return err
	}
	if err := t.Put(ctx, appPath(c.Name), apitypes.AppRequest{Link: asked}, nil); err != nil || c.Wait == 0 {
		return err
	}
	for end := time.Now().Add(c.Wait); loop.Sleep(ctx, askEvery); {
		var status apitypes.AppStatus
		if err := t.Get(ctx, appPath(c.Name), nil, &status); err != nil {
			return err
		}
		l := apitypes.AppLink{Reason: "the app does not have it"}
		if i := slices.IndexFunc(status.Links, func(l apitypes.AppLink) bool { return l.Name == asked[0].HostName() }); i >= 0 {
			l = status.Links[i]
		}
		switch {
		case l.State == "ready" && t.JSON():
			return t.PrintJSON(l)
		case l.State == "ready" && l.Worker != "":
			return t.PrintText(fmt.Sprintf("%s reaches the worker %s at %s:%d.\n", c.Name, l.Worker, l.Name, asked[0].Port))
		case l.State == "ready":
			return t.PrintText(fmt.Sprintf("%s reaches %s:%d. The VM sees it come from %s.\n", c.Name, l.Name, asked[0].Port, l.From))
		case l.State == "blocked" || time.Now().After(end):
			return fmt.Errorf("the private connection is stored, but does not work now: %s", l.Reason)
		}
	}
	return ctx.Err()
}

type disconnectCmd struct {
	Name string `arg:"" help:"App."`
	Link string `arg:"" help:"Host name of the private connection, as app show lists it."`
}

func (c *disconnectCmd) Run(ctx context.Context, t console.Terminal) error {
	return t.Put(ctx, appPath(c.Name), apitypes.AppRequest{Unlink: []string{c.Link}}, nil)
}

func showLinks(t console.Terminal, links []apitypes.AppLink) error {
	if len(links) == 0 {
		return nil
	}
	var rows [][]string
	for _, l := range links {
		target, from := l.VM, ""
		if l.Worker != "" {
			target = apitypes.WorkerPrefix + l.Worker
		}
		if l.From.IsValid() {
			from = l.From.String()
		}
		rows = append(rows, []string{l.Name, target, l.Address.String(), strings.Trim(fmt.Sprint(l.Ports), "[]"), from, l.State, l.Reason})
	}
	if err := t.PrintText("\n"); err != nil {
		return err
	}
	return t.PrintTable([]string{"LINK", "VM", "ADDRESS", "PORTS", "FROM", "STATE", "REASON"}, rows)
}
