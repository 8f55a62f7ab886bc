package apps

import (
	"bytes"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/assign"
	"github.com/palisade/palisade/feature/apps/internal/imagetest"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/language"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// TestAnAppRunsOnLentMachines tests the fleet's side: two machines join, an app is uploaded and placed, and its account is blocked.
func TestAnAppRunsOnLentMachines(t *testing.T) {
	b := newBed(t)
	b.start(b.catalogs.Run)
	b.start(b.scheduler.Run)
	front := b.join(apitypes.Invitation{Role: "front", Address: netip.MustParseAddr("203.0.113.5")})
	back := b.join(apitypes.Invitation{Role: "back"})

	stored := call[apitypes.StoredImage](b, "POST", "/v1/app-images", imagetest.Archive(t, "hello"), 200)
	if stored.Arch != "amd64" || !slices.Equal(stored.Ports, []uint16{8080}) {
		t.Errorf("the image is %+v", stored)
	}
	account := "acct-42"
	call[apitypes.AppStatus](b, "PUT", "/v1/apps/shop", apitypes.AppRequest{Image: stored.Digest, Account: &account,
		Environment: map[string]string{"PASSWORD": "s3cret"}}, 200)
	var status apitypes.AppStatus
	show := func() apitypes.AppStatus {
		status = call[apitypes.AppStatus](b, "GET", "/v1/apps/shop", nil, 200)
		return status
	}
	wait.Until(t, "the app runs, and its hosts have each other's keys", func() bool {
		for _, m := range []*machine{front, back} {
			if _, revision := splitRevision(m.want.Revision); assign.ForHost(b.catalogs.Now(), m.id).Revision != revision {
				m.follow()
			}
			m.tell()
		}
		sites, replicas := front.want.Fronts, back.want.Backs
		return show().State == "running" && len(sites) > 0 && len(sites[0].Backs) > 0 && len(replicas) > 0 && len(replicas[0].Fronts) > 0
	})
	if len(status.Addresses) != 1 || status.Addresses[0] != "http://203.0.113.5:8001/" || status.Reason != "" {
		t.Errorf("the app is %+v", status)
	}

	if to := b.admitted("new", "back").Fronts; !slices.Equal(to, []netip.Addr{netip.MustParseAddr("203.0.113.5")}) {
		t.Errorf("a new back is told to measure its connection to the fronts %v, want 203.0.113.5 alone", to)
	}
	own := back.want.Backs[0]
	if e, err := back.open(own.ID, own.Environment); err != nil || e["PASSWORD"] != "s3cret" {
		t.Error("the host can't decrypt the environment of its app:", e, err)
	}
	for o := range state.Apps.Objects(b.View()) {
		if strings.Contains(o.Data, "s3cret") {
			t.Error("the state has the secret:", o.Data)
		}
	}
	var file bytes.Buffer
	if err := back.Image(t.Context(), own.Image, &file); err != nil || int64(file.Len()) != stored.Size {
		t.Error("the host can't fetch the image of its app:", err)
	}
	site := front.want.Fronts[0]
	if site.Backs[0].Port != 8080 || site.Backs[0].Key != back.keys[own.ID] || own.Fronts[0].Key != front.keys[site.ID] ||
		own.Fronts[0].Endpoint != netip.AddrPortFrom(netip.MustParseAddr("203.0.113.5"), site.Tunnel) ||
		!own.Addresses[0].Contains(site.Addresses[0].Addr()) {
		t.Errorf("front and back do not fit each other: %+v, %+v", site, own)
	}

	call[any](b, "PUT", "/v1/apps/shop/domains/www.example.org", nil, 409) // the fleet has no domain
	b.Apply(fsm.AddBlock{Target: fsm.Target{Account: account}, Terms: fsm.Terms{Kind: fsm.Gate}, Reason: "attacked"})
	if block := state.ReadAll(b.View()).Stopped[account]; block != nil {
		t.Errorf("a gate on an account must protect its VMs only, but it stops the account's app, with the reason %s", block.Reason)
	}
	b.Apply(fsm.AddBlock{Target: fsm.Target{Account: account}, Terms: fsm.Terms{Kind: fsm.Redirect}, Reason: "maintenance"})
	for tag, title := range map[string]string{"en": "Down for maintenance", "de": "Wartungsarbeiten"} {
		b.Apply(language.Sites.Put(language.SiteID, language.Site{Language: tag}, nil))
		wait.Until(t, "visitors read "+title, func() bool { return b.catalogs.Now().Pages[account].Title == title })
	}
	b.Apply(fsm.AddBlock{Target: fsm.Target{Account: account}, Terms: fsm.Terms{Kind: fsm.Drop, Direction: fsm.Both}, Reason: "unpaid"})
	if back.follow(); len(back.want.Backs) != 1 || !back.want.Backs[0].Suspended || show().State != "blocked" {
		t.Errorf("a blocked account's app is %+v on its host, and %+v; it must be suspended, and keep its disk", back.want.Backs, status)
	}
	if front.follow(); front.want.Fronts[0].Suspended == nil {
		t.Error("the front has no page for a blocked account's visitors")
	}
	call[any](b, "DELETE", "/v1/apps/shop", nil, 204)
	call[any](b, "GET", "/v1/apps/shop", nil, 404)
	b.later(2 * time.Minute) // its hosts do not report that it has ended
	wait.Until(t, "its places are deleted", func() bool { return len(b.catalogs.Now().Places) == 0 })
}

// TestAnEmptyEnvironmentRemovesAllVariables, and one that is missing in the request keeps them.
func TestAnEmptyEnvironmentRemovesAllVariables(t *testing.T) {
	b := newBed(t)
	b.join(apitypes.Invitation{Role: "front", Address: netip.MustParseAddr("203.0.113.5")})
	b.join(apitypes.Invitation{Role: "back"})
	request := apitypes.AppRequest{Image: call[apitypes.StoredImage](b, "POST", "/v1/app-images", imagetest.Archive(t, "hello"), 200).Digest}
	for _, c := range []struct {
		environment map[string]string
		want        int
	}{{map[string]string{"A": "b"}, 1}, {nil, 1}, {map[string]string{}, 0}} {
		request.Environment = c.environment
		call[apitypes.AppStatus](b, "PUT", "/v1/apps/shop", request, 200)
		if a, _ := state.Apps.Get(b.View(), "shop"); len(a.Variables) != c.want {
			t.Errorf("after %v: the app has the variables %q", c.environment, a.Variables)
		}
	}
}

// TestAHostIsRemovedAtOnceOnlyIfAskedTo: a second "host rm" does not end apps that no other host has taken over.
func TestAHostIsRemovedAtOnceOnlyIfAskedTo(t *testing.T) {
	b := newBed(t)
	id := b.join(apitypes.Invitation{Role: "back"}).id
	for range 2 {
		call[any](b, "DELETE", "/v1/hosts/"+id, nil, 204)
	}
	if h, known := state.Hosts.Get(b.View(), id); !known || h.State != state.Leaving {
		t.Errorf("the host is %q, want %q", h.State, state.Leaving)
	}
	call[any](b, "DELETE", "/v1/hosts/"+id+"?now=true", nil, 204)
	if _, known := state.Hosts.Object(b.View(), id); known {
		t.Error("the host is still there")
	}
}

// TestAnAppIsShownAfterItsFrontWasRemoved: the place on that front exists until another front takes over.
func TestAnAppIsShownAfterItsFrontWasRemoved(t *testing.T) {
	b := newBed(t)
	front, back := b.join(apitypes.Invitation{Role: "front", Address: netip.MustParseAddr("203.0.113.5")}),
		b.join(apitypes.Invitation{Role: "back"})
	stored := call[apitypes.StoredImage](b, "POST", "/v1/app-images", imagetest.Archive(t, "hello"), 200)
	call[apitypes.AppStatus](b, "PUT", "/v1/apps/shop", apitypes.AppRequest{Image: stored.Digest}, 200)
	b.start(b.catalogs.Run)
	b.plan1(front, back)
	if a := call[apitypes.AppStatus](b, "GET", "/v1/apps/shop", nil, 200); len(a.Addresses) != 1 {
		t.Fatalf("the app is %+v", a)
	}
	call[any](b, "DELETE", "/v1/hosts/"+front.id+"?now=true", nil, 204)
	if a := call[apitypes.AppStatus](b, "GET", "/v1/apps/shop", nil, 200); len(a.Addresses) > 0 {
		t.Errorf("without a front, the app is %+v", a)
	}
}

// TestNoAppTakesThePortOfHTTPS: fronts need port 443 for the host names of all apps.
func TestNoAppTakesThePortOfHTTPS(t *testing.T) {
	b := newBed(t)
	app := apitypes.AppRequest{Image: call[apitypes.StoredImage](b, "POST", "/v1/app-images", imagetest.Archive(t, "hello"), 200).Digest,
		Listen: 443}
	call[apitypes.AppStatus](b, "PUT", "/v1/apps/old", app, 200)
	b.Apply(state.WebSettings.Put(state.WebID, state.Web{Domain: "apps.example.net"}, nil))
	call[any](b, "PUT", "/v1/apps/new", app, 422)
	call[apitypes.AppStatus](b, "PUT", "/v1/apps/old", apitypes.AppRequest{Backs: 2}, 200)
}

// TestAHostReachesItsOwnAssignmentsAlone: whatever a host sends, it can't read or change the assignments of others.
func TestAHostReachesItsOwnAssignmentsAlone(t *testing.T) {
	b := newBed(t)
	b.start(b.catalogs.Run)
	one, two, front := b.join(apitypes.Invitation{Role: "back"}), b.join(apitypes.Invitation{Role: "back"}),
		b.join(apitypes.Invitation{Role: "front"})
	stored := call[apitypes.StoredImage](b, "POST", "/v1/app-images", imagetest.Archive(t, "hello"), 200)
	call[apitypes.AppStatus](b, "PUT", "/v1/apps/shop", apitypes.AppRequest{Image: stored.Digest}, 200)
	if b.plan1(one, two, front); len(one.want.Backs) == 0 {
		one, two = two, one
	}
	own := one.want.Backs[0]

	if a, err := two.Assignments(t.Context(), ""); err != nil || len(a.Backs)+len(a.Fronts) != 0 {
		t.Errorf("another host sees %+v, %v", a, err)
	}
	if err := two.Image(t.Context(), own.Image, &bytes.Buffer{}); code(err) != wire.CodeNotFound {
		t.Error("another host asks for the image:", err)
	}
	forged := two.place(own.ID)
	forged.Key, forged.State, forged.Reason, forged.Log = hostapi.Key{7}, hostapi.Failed, "forged", []hostapi.Line{{Number: 9,
		Time: time.Now(), Text: "forged"}}
	if err := two.Report(t.Context(), hostapi.Report{Level: hostapi.Level, Places: []hostapi.Place{forged}}); err != nil {
		t.Fatal(err) // no error is expected, because a host may still report a place that was removed a moment ago
	}
	if p := state.ReadAll(b.View()).Places[own.ID]; p.Key != one.keys[own.ID] {
		t.Error("another host changes the key of a tunnel")
	}
	shown := call[apitypes.AppStatus](b, "GET", "/v1/apps/shop", nil, 200)
	if lines := call[apitypes.AppLines](b, "GET", "/v1/apps/shop/logs", nil, 200); len(lines.Items) != 0 ||
		strings.Contains(fmt.Sprint(shown), "forged") {
		t.Errorf("another host's words are shown: %+v, %+v", shown, lines)
	}

	// A host with the key of another host's tunnel would receive its packets.
	call[apitypes.AppStatus](b, "PUT", "/v1/apps/blog", apitypes.AppRequest{Image: stored.Digest, Backs: 2}, 200)
	b.plan1(one, two, front)
	i := slices.IndexFunc(two.want.Backs, func(p hostapi.Back) bool { return p.App == "blog" })
	if i < 0 {
		t.Fatalf("the second host has %+v", two.want.Backs)
	}
	stolen := two.place(two.want.Backs[i].ID)
	stolen.Key = one.keys[own.ID]
	b.later(keyPause)
	if err := two.Report(t.Context(), hostapi.Report{Level: hostapi.Level, Places: []hostapi.Place{stolen}}); err != nil {
		t.Fatal(err)
	}
	if p := state.ReadAll(b.View()).Places[stolen.ID]; p.Key == stolen.Key {
		t.Error("a host has the key of another's tunnel")
	}

	// A node with an old state does not undo newer assignments.
	if _, err := two.Assignments(t.Context(), fmt.Sprintf("%d.x", b.View().Index()+1)); code(err) != wire.CodeNotReady {
		t.Error("a node that is behind answers:", err)
	}

	// A key gives access only to the routes for its role.
	token := b.invite(apitypes.Invitation{Role: "back"})
	access := hostapi.Access{Nodes: token.Nodes, Pins: []hostapi.Hash{token.Pin}, Token: token.Secret}
	if _, err := hostapi.New(access).Assignments(t.Context(), ""); code(err) != wire.CodeUnauthorized {
		t.Error("a join token asks for assignments:", err)
	}
	request := hostapi.JoinRequest{Token: hostapi.SecretHash(one.secret), Key: hostapi.Key{1}, Arch: "amd64",
		Offer: hostapi.Offer{CPU: 1, Memory: 1 << 30, Disk: 1 << 30}}
	if _, err := hostapi.Join(t.Context(), token, request); code(err) != wire.CodeInvalid {
		t.Error("a host joins with the key of another:", err)
	}
	b.later(2 * tokenLife)
	request.Token = hostapi.Hash{1}
	if _, err := hostapi.Join(t.Context(), token, request); code(err) != wire.CodeUnauthorized ||
		!strings.Contains(err.Error(), "its hour is over") {
		t.Error("a host joins too late:", err)
	}
	call[any](b, "DELETE", "/v1/hosts/"+one.id+"?now=true", nil, 204)
	if _, err := one.Assignments(t.Context(), ""); code(err) != wire.CodeUnauthorized {
		t.Error("a host that was removed:", err)
	}
}

// plan1 plans until a new app has its places, and lets the hosts follow the plan.
func (b *bed) plan1(hosts ...*machine) {
	b.t.Helper()
	for range 2 { // the first plan gives an app its network, and the second one its places
		if _, err := b.scheduler.Plan(b.t.Context(), b.now()); err != nil {
			b.t.Fatal(err)
		}
	}
	for _, m := range hosts {
		b.awaitCatalog() // with the keys that the hosts before have reported
		m.follow()
	}
}

// awaitCatalog waits until the cache has the present state.
func (b *bed) awaitCatalog() {
	b.t.Helper()
	index := b.View().Index()
	wait.Until(b.t, "the catalog is new", func() bool { return b.catalogs.Index() >= index })
}

func code(err error) wire.Code {
	if p, ok := errors.AsType[*wire.Problem](err); ok {
		return p.Code
	}
	return ""
}
