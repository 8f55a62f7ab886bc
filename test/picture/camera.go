package main

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"net/url"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// picture describes one file of the manual.
type picture struct {
	name      string
	path      string   // on the node's web page, or a whole URL
	click     []string // selectors of the elements to click first
	shows     string   // selector of an element that the picture must have
	height    int64    // of a desktop's window, if not 900
	phone     bool
	unhealthy bool // the page may report problems
}

// camera takes pictures of one node's web page, in the browser of the context that its methods get.
type camera struct {
	base string // URL of the node
	dir  string
}

func (c camera) login(ctx context.Context, user, password string) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	err := chromedp.Run(ctx,
		chromedp.Navigate(c.base),
		chromedp.SendKeys("#user", user, chromedp.ByQuery),
		chromedp.SendKeys("#password", password+kb.Enter, chromedp.ByQuery),
		chromedp.WaitReady("[data-node]", chromedp.ByQuery),
	)
	if err != nil {
		return fmt.Errorf("log in: %w", err)
	}
	return nil
}

func (c camera) take(ctx context.Context, pictures ...picture) error {
	for _, p := range pictures {
		file := filepath.Join(c.dir, p.name+".png")
		png, err := c.capture(ctx, p)
		if err != nil {
			return fmt.Errorf("%s: wait for %s on %s: %w", file, p.shows, p.path, err)
		}
		// With a palette, the file has a third of the size.
		shrink := exec.CommandContext(ctx, "pngquant", "--nofs", "--strip", "--force", "--output", file, "-")
		shrink.Stdin = bytes.NewReader(png)
		if out, err := shrink.CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w: %s", file, err, out)
		}
		fmt.Println(file)
	}
	return nil
}

// capture loads the page anew for each picture, so that no toast or dialog is left from the previous one.
func (c camera) capture(ctx context.Context, p picture) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	address := p.path
	if u, err := url.Parse(address); err != nil || !u.IsAbs() {
		address = c.base + p.path
	}
	viewport := chromedp.EmulateViewport(1440, cmp.Or(p.height, 900))
	if p.phone {
		viewport = chromedp.EmulateViewport(390, 844, chromedp.EmulateMobile)
	}
	actions := chromedp.Tasks{viewport, chromedp.Navigate(address)}
	for _, selector := range p.click {
		actions = append(actions,
			chromedp.WaitReady(selector, chromedp.ByQuery),
			chromedp.Evaluate(fmt.Sprintf("document.querySelector(%q).click()", selector), nil))
	}
	unwanted := "[aria-busy=true], p.wait"
	if !p.unhealthy {
		unwanted += ", [data-banner], [data-link]:not(.ok)"
	}
	ready := fmt.Sprintf("!!document.querySelector(%q) && !document.querySelector(%q)", p.shows, unwanted)
	wait := chromedp.Poll(ready, nil, chromedp.WithPollingInterval(200*time.Millisecond), chromedp.WithPollingTimeout(0))
	var png []byte
	err := chromedp.Run(ctx, actions, wait,
		chromedp.Evaluate("document.activeElement.blur()", nil),
		chromedp.Sleep(3*time.Second), // the page draws long lists and plots gradually, and does not say when it has finished
		wait,
		chromedp.CaptureScreenshot(&png),
	)
	return png, err
}
