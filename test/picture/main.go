// Picture retakes the README's screenshot from a running demo. It reads the password of the user demo from standard input:
//
//	go run ./test/picture https://127.0.0.1:18441 docs/images/overview.png
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/palisade/palisade/test/chromium"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "picture:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) != 2 {
		return errors.New("usage: picture URL FILE, with the password on standard input")
	}
	var password string
	if _, err := fmt.Scanln(&password); err != nil {
		return fmt.Errorf("read the password: %w", err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	browser, err := chromium.Start(ctx, time.Minute, nil)
	if err != nil {
		return err
	}
	viewport := chromedp.EmulateViewport(1440, 1000)
	if strings.HasSuffix(args[1], "-phone.png") {
		viewport = chromedp.EmulateViewport(360, 800, chromedp.EmulateMobile)
	}
	var png []byte
	err = chromedp.Run(browser.Page,
		viewport,
		chromedp.Navigate(args[0]),
		chromedp.SendKeys("#user", "demo", chromedp.ByQuery),
		chromedp.SendKeys("#password", password+kb.Enter, chromedp.ByQuery),
		chromedp.WaitVisible("[data-vm]", chromedp.ByQuery),
		chromedp.Sleep(10*time.Second), // lets the live figures fill in
		chromedp.CaptureScreenshot(&png),
	)
	if err := errors.Join(err, browser.Close()); err != nil {
		return fmt.Errorf("log in and capture the overview: %w", err)
	}
	return os.WriteFile(args[1], png, 0o600)
}
