// Picture takes the manual's pictures of the web page. make pictures starts a demo for it, runs it, and removes the demo:
//
//	picture DEMO_DIR IMAGES_DIR
//
// It changes the demo, and leaves one node cut off.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/internal/util/loop"
	"github.com/palisade/palisade/test/chromium"
)

const (
	// patience is how long one step may take.
	patience = 2 * time.Minute
	// plotSpan is the period that the plots of traffic show.
	plotSpan = 2 * time.Minute
	// spammer is the VM that sends spam in the demo's sample data, and spammerAccount is its owner.
	spammer, spammerAccount = "guest5", "web-agency"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "picture:", err)
		os.Exit(1)
	}
}

func run(args []string) (err error) {
	if len(args) != 2 {
		return errors.New("usage: picture DEMO_DIR IMAGES_DIR")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	f, err := fleet.Load(args[0])
	if err != nil {
		return err
	}
	d := demo{f}
	chat, err := d.serveChat(ctx)
	if err != nil {
		return err
	}
	defer chat.Close()
	password, err := d.setUp(ctx, chat.Addr())
	if err != nil {
		return err
	}
	browser, err := chromium.Start(ctx, patience, nil)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, browser.Close()) }()
	c := camera{base: f.Nodes()[0].API, dir: args[1]}
	if err := c.login(browser.Page, "demo", password); err != nil {
		return err
	}
	return takeAll(browser.Page, d, c)
}

// takeAll follows the spammer's incident from the proposal to the block, and then cuts a node off.
func takeAll(ctx context.Context, d demo, c camera) error {
	vm, err := d.Guest(spammer)
	if err != nil {
		return err
	}
	incident, err := d.spamIncident(ctx)
	if err != nil {
		return err
	}
	const proposed = "[data-need=proposal]"
	const lastMinutes, mail = "[data-traffic] input[name$=range]", "[data-traffic] input[value=mail]"
	loop.Sleep(ctx, plotSpan) // fills the plots
	err = c.take(ctx,
		picture{name: "incident", path: "/incidents/" + incident, shows: "figure canvas"},
		picture{name: "proposal", path: "/vms/" + vm.VM, click: []string{lastMinutes}, shows: proposed},
		picture{name: "app", path: "/apps/hello", shows: "main pre"},
		picture{name: "block-dialog", path: "/vms/" + d.Guests()[0].VM, click: []string{"main .btn.main"}, shows: "[data-preview=ready]"},
		picture{name: "traffic", path: "/traffic", shows: "tr[data-vm] polyline"},
		picture{name: "overview-phone", path: "/", shows: proposed, phone: true},
		picture{name: "overview", path: "/", shows: "[data-fleet-traffic] canvas"},
	)
	if err != nil {
		return err
	}

	if err := d.work(ctx, incident); err != nil {
		return err
	}
	customerPage, err := d.customerPage(ctx, spammerAccount)
	if err != nil {
		return err
	}
	loop.Sleep(ctx, plotSpan/6) // gives the block's bar some length
	err = c.take(ctx,
		picture{name: "vm-incident", path: "/vms/" + vm.VM, click: []string{lastMinutes, mail}, shows: "[data-lane=ban] a"},
		picture{name: "messages", path: "/messages", shows: "[data-message=sent]"},
		picture{name: "timeline", path: "/timeline", shows: "[data-moment]", height: 560},
		picture{name: "customer", path: customerPage, shows: "h1", phone: true},
	)
	if err != nil {
		return err
	}

	if err := d.CutNode(ctx, d.Nodes()[0].Name); err != nil {
		return err
	}
	return c.take(ctx, picture{name: "no-quorum", path: "/", shows: "[data-banner=quorum]", unhealthy: true})
}
