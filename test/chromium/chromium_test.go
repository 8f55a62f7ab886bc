package chromium

import (
	"context"
	"errors"
	"os"
	"runtime"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// TestSlowABrowserOutlivesTheThreadThatStartsIt: the tests of the fleet end threads that were in other namespaces, and must not end the
// browser.
func TestSlowABrowserOutlivesTheThreadThatStartsIt(t *testing.T) {
	testenv.Take(t, testenv.Browser)
	var browser *Browser
	var err error
	done := make(chan struct{})
	var start func()
	start = func() {
		runtime.LockOSThread()
		if unix.Gettid() == os.Getpid() { // the first thread of a process never ends: keep it busy, so that the next attempt gets another one
			go start()
			<-done
			runtime.UnlockOSThread()
			return
		}
		browser, err = Start(context.Background(), wait.Patience, nil)
		close(done) // the thread ends with the goroutine
	}
	go start()
	if <-done; err != nil {
		t.Fatal(err)
	}
	for end := time.Now().Add(2 * time.Second); time.Now().Before(end); {
		if err = chromedp.Run(browser.Page, chromedp.Evaluate("1", new(int))); err != nil {
			break
		}
	}
	if err := errors.Join(err, browser.Close()); err != nil {
		t.Error(err)
	}
}
