// Package browser checks the page that every node serves, in Chromium, against a fleet of real agents with guests whose
// packets are counted.
package browser

import (
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/test/chromium"
	"github.com/palisade/palisade/test/rig"
)

// password is that of every user of the tests.
const password = "correct horse battery staple"

var shared = rig.NewShared(func() fleet.Options {
	return fleet.Options{Config: "[sense]\ncounters = \"tc\"\n"}
})

// browser is the Chromium that all tests share. Each tab has its own window there, and shares no cookies with others.
var browser struct {
	sync.Once
	*chromium.Browser
	err error
}

func TestMain(m *testing.M) {
	code := shared.Main(m)
	if browser.Browser != nil {
		if err := browser.Close(); err != nil {
			fmt.Fprintln(os.Stderr, "the browser did not end:", err)
			code = max(code, 1)
		}
	}
	os.Exit(code)
}

var makeUsers sync.Once

// lab returns the shared fleet once it is ready and blocks nothing. The fleet has a user for each scope, named after the scope.
func lab(t *testing.T) *rig.Rig {
	t.Helper()
	testenv.Take(t, testenv.Browser)
	l := shared.Get(t)
	makeUsers.Do(func() {
		for _, scope := range []string{"admin", "operator", "viewer"} {
			body := map[string]string{"scope": scope, "password": password}
			if err := l.Call(t.Context(), "node-1", "PUT", "/v1/users/"+scope, body, nil); err != nil {
				t.Fatal(err)
			}
		}
	})
	return l
}

// axe returns the source of axe-core, which checks whether a page is accessible. npm installs it together with the tools that build the
// page.
func axe(t *testing.T) string {
	t.Helper()
	b, err := os.ReadFile(filepath.Join("..", "..", "web", "ui", "node_modules", "axe-core", "axe.min.js"))
	if err != nil {
		t.Fatal(fmt.Errorf("axe-core is not there; `make web` brings it: %w", err))
	}
	return string(b)
}
