// Package chromium starts Debian's Chromium, for tests and measurements of the nodes' web page.
package chromium

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/target"
	"github.com/chromedp/chromedp"
)

// Browser is a running Chromium with one empty page. It has its own profile, so it shares no cookies with others, as if on another machine.
type Browser struct {
	// Page is the context in which chromedp runs actions. It has no deadline, because that would apply to the browser, too.
	Page context.Context //nolint:containedctx // chromedp keeps the page in a context

	end, stop context.CancelFunc
	profile   string
}

// Start starts a browser, which must be ready within wait, and is killed when the context ends. listen receives the events of its page. It
// may be nil, and must not block.
//
// It runs chromium-headless-shell if that is installed. It has the same rendering engine, and opens windows with much less CPU time.
func Start(ctx context.Context, wait time.Duration, listen func(any)) (*Browser, error) {
	const shell = "/usr/lib/chromium/chromium-headless-shell" // the script in /usr/bin does not pass signals on
	if _, err := os.Stat(shell); err != nil {
		return StartFull(ctx, wait, listen)
	}
	return start(ctx, shell, wait, listen)
}

// StartFull is like Start, but always runs the full browser, so that benchmarks measure what users get.
func StartFull(ctx context.Context, wait time.Duration, listen func(any)) (*Browser, error) {
	return start(ctx, "chromium", wait, listen)
}

func start(ctx context.Context, program string, wait time.Duration, listen func(any)) (*Browser, error) {
	binary, err := exec.LookPath(program)
	if err != nil {
		return nil, fmt.Errorf("chromium is not installed; deploy/install-deps.sh test (or bench) does that: %w", err)
	}
	profile, err := os.MkdirTemp("", "palisade-browser-")
	if err != nil {
		return nil, err
	}
	alloc, stop := chromedp.NewExecAllocator(ctx, append(chromedp.DefaultExecAllocatorOptions[:],
		chromedp.ExecPath(binary), chromedp.UserDataDir(profile), chromedp.NoSandbox, // Chromium's sandbox refuses root, which the tests need
		chromedp.CombinedOutput(io.Discard), // read to the end, so that writing never fails
		chromedp.IgnoreCertErrors,           // the browser does not trust the fleet's authority
		chromedp.Flag("lang", "en-US"), chromedp.WSURLReadTimeout(wait),
	)...)
	page, end := chromedp.NewContext(alloc)
	b := &Browser{Page: page, end: end, stop: stop, profile: profile}
	if listen != nil {
		chromedp.ListenTarget(page, listen)
	}
	if err := launch(page); err != nil {
		return nil, errors.Join(fmt.Errorf("start chromium: %w", err), b.Close())
	}
	return b, nil
}

// Window opens an empty page in its own window, which shares no cookies and no cache with other windows of this browser, as if on another
// machine. That is much faster than another Start. listen is as for Start. The caller closes the window with end.
func (b *Browser) Window(listen func(any)) (page context.Context, end func() error, err error) {
	all := cdp.WithExecutor(b.Page, chromedp.FromContext(b.Page).Browser)
	profile, err := target.CreateBrowserContext().Do(all)
	if err != nil {
		return nil, nil, fmt.Errorf("make a profile in chromium: %w", err)
	}
	id, err := target.CreateTarget("about:blank").WithBrowserContextID(profile).WithNewWindow(true).Do(all)
	if err != nil {
		return nil, nil, errors.Join(fmt.Errorf("open a window of chromium: %w", err), target.DisposeBrowserContext(profile).Do(all))
	}
	page, cancel := chromedp.NewContext(b.Page, chromedp.WithTargetID(id))
	end = func() error {
		cancel()
		limited, stop := context.WithTimeout(all, time.Minute)
		defer stop()
		return target.DisposeBrowserContext(profile).Do(limited) // also closes the window
	}
	if listen != nil {
		chromedp.ListenTarget(page, listen)
	}
	if err := chromedp.Run(page); err != nil {
		return nil, nil, errors.Join(fmt.Errorf("attach to a window of chromium: %w", err), end())
	}
	return page, end, nil
}

// launch starts the browser of a context. The kernel kills the browser when the thread that started it ends, so that none is left when this
// process is killed. Go ends threads that were in a namespace, so launch reserves one thread for the browser until the context ends.
func launch(page context.Context) error {
	started := make(chan error, 1)
	go func() {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		err := chromedp.Run(page)
		started <- err
		if err == nil {
			<-page.Done()
		}
	}()
	return <-started
}

// Close ends the browser and removes its profile. It waits for both. It waits at most a minute for the removal, because some processes of
// the browser still write there for a moment.
func (b *Browser) Close() error {
	_ = chromedp.Cancel(b.Page) // closes the browser, and waits for it
	b.end()
	b.stop()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(20 * time.Millisecond) {
		err := os.RemoveAll(b.profile)
		if err == nil || time.Now().After(deadline) {
			return err
		}
	}
}
