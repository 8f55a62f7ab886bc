package main

import (
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
)

// supportRoutes returns the routes in testdata/support.txt, and checks that the guide has their headings.
func supportRoutes(t *testing.T) map[string]bool {
	t.Helper()
	list, err := os.ReadFile("testdata/support.txt")
	if err != nil {
		t.Fatal(err)
	}
	guide, err := os.ReadFile("../../docs/guides/support.md")
	if err != nil {
		t.Fatal(err)
	}
	routes := map[string]bool{}
	for line := range strings.Lines(string(list)) {
		switch line = strings.TrimSpace(line); {
		case line == "", line[0] == '#':
		case line[0] != '[':
			routes[strings.Join(strings.Fields(line), " ")] = true
		case !strings.Contains(string(guide), "# "+strings.Trim(line, "[]")+"\n"):
			t.Errorf("the support guide has no heading %s", line)
		}
	}
	return routes
}

// TestSupportHasOnlyTheRoutesOfItsGuide sends a request to every route of the API with the role support. A new route for viewers admits
// that role, so it fails this test until somebody lists it, or gives it api.ScopeInfrastructure.
func TestSupportHasOnlyTheRoutesOfItsGuide(t *testing.T) {
	f, tokens := walkedFleet(t)
	s, err := httpapi.New(withFeatures(t, api.Options{Backend: f, AskTimeout: time.Second}))
	if err != nil {
		t.Fatal(err)
	}
	needed := supportRoutes(t)
	for path, methods := range readDocument(t).Paths {
		for method := range methods {
			method = strings.ToUpper(method)
			route := method + " " + path
			admits := func(token string) bool { // an unknown parameter is refused after the role was checked, so nothing changes
				status := ask(t, s, method, sample(path)+"?no-such-parameter=1", token).Code
				return status != http.StatusForbidden && status != http.StatusUnauthorized
			}
			switch open, admitted := admits("not-a-token"), admits(tokens[fsm.ScopeSupport]); {
			case admitted && !open && !needed[route]:
				t.Errorf("%s admits the role support, but no ticket in testdata/support.txt needs it", route)
			case !admitted && needed[route]:
				t.Errorf("%s refuses the role support, although the guide needs it", route)
			}
			delete(needed, route)
		}
	}
	for route := range needed {
		t.Errorf("testdata/support.txt has %s, which does not exist", route)
	}
}
