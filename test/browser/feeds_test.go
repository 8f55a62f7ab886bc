package browser

import (
	"net"
	"net/http"
	"testing"
	"testing/fstest"

	"github.com/chromedp/chromedp/kb"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/internal/testutil/nstest"
	"github.com/palisade/palisade/internal/testutil/wait"
	"github.com/palisade/palisade/test/rig"
)

// serveFeeds starts a server of feeds outside the fleet, and returns its URL.
func serveFeeds(t *testing.T, l *rig.Rig) string {
	t.Helper()
	var listener net.Listener
	outside, _ := l.Ends(t, fleet.Outside)
	if err := (nstest.NS{Name: outside.Netns}).Do(func() (err error) {
		listener, err = net.Listen("tcp", net.JoinHostPort(l.OutsideAddresses()[0].String(), "0"))
		return err
	}); err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: http.FileServerFS(fstest.MapFS{
		"feed.txt": {Data: []byte("198.18.0.0/15\n203.0.113.7\n")},
		"country.json": {Data: []byte(`{"country": "Iceland", "countryCode": "IS", "delegationStatus": ["allocated", "assigned"],
			"prefixes": {"ipv4": ["192.0.2.0/25", "6.0.0.0/7", "192.0.2.192/26"], "ipv6": ["2001:db8:15::/48"]}}`)},
	})}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { _ = server.Close() })
	return "http://" + listener.Addr().String()
}

// blockFeed adds a feed with more addresses than an ordinary block may have, and lets one of them in.
func (b *tab) blockFeed(l *rig.Rig, feeds string) {
	b.click("Blocks")
	b.click("Lists")
	b.click("Add a feed")
	b.write("#feed-name", "attackers")
	b.write("#feed-url", feeds+"/feed.txt"+kb.Enter)
	b.until("the feed is loaded and blocked", says("h1", "attackers blocked")+" && "+says("main", "198.18.0.0/15")+" && "+
		says("[data-list-block]", "VMs can connect to them"))
	b.click("Add or remove")
	b.until("it warns of the next load", says("dialog", "undoes this"))
	b.write("#p-add", "198.51.100.7, 198.51.100.9 # from a report")
	b.confirm("Save")
	b.until("the addresses are added", noDialog+" && "+says("[data-prefixes]", "198.51.100.9"))
	b.write("#search", "203.0.113.7"+kb.Enter)
	b.click("Allow for 30 minutes")
	b.confirm("Save")
	b.until("the address is allowed", noDialog+" && "+says("[data-exemptions]", "203.0.113.7"))
	blocked := state(b.t, l, blocks(b.t, l, "active")[0])
	if blocked.Reason != "attack" || blocked.Direction != "out" {
		b.t.Errorf("the exemption does not cover the feed's block: %+v", blocked)
	}
	if !blocked.NewOnly {
		b.t.Errorf("the feed's block also cuts the VMs' own connections: %+v", blocked)
	}
	b.visit("/timeline?search=198.51.100.9")
	b.until("Activity says when the address was added", says("main", "198.51.100.9 entered the list attackers. Block "+blocked.ID))
}

// blockCountry previews a country's feed at a wrong URL, cancels, reloads during a preview, and then blocks the right one.
func (b *tab) blockCountry(l *rig.Rig, feeds string) {
	preview := func(file, outcome string) {
		b.replace("#country-url", feeds+file+kb.Enter)
		b.until("the preview says "+outcome, says("[data-loaded]", outcome))
	}
	pick := func() {
		b.click("Block a country")
		b.until("the dialog is open", `document.querySelector('#country')`)
		b.choose("#country", "is")
		b.until("the picker fills the form", hasValue("#country-name", "country-is")+
			` && document.querySelector('#country-url').value.endsWith('/country/is/aggregated.json')`)
	}
	nothingLeft := func(after string) {
		wait.Until(b.t, "the list is gone after "+after, func() (gone bool) {
			b.js(`fetch('/v1/lists').then((r) => r.json()).then((lists) => lists.items.length === 1)`, &gone)
			return gone
		})
	}
	b.click("Blocks")
	b.click("Lists")
	pick()
	preview("/missing.json", "404 Not Found")
	b.click("Cancel")
	nothingLeft("Cancel")
	pick()
	b.until("it warns of certificates", says("dialog", "certificate renewals"))
	preview("/missing.json", "404 Not Found")
	b.go_("/lists")
	nothingLeft("a reload")

	pick()
	preview("/missing.json", "404 Not Found")
	preview("/country.json", "Prefixes to block: 3.")
	b.until("it names what is left out", says("[data-loaded]", "6.0.0.0/7"))
	b.checkLayout("country")
	if active := blocks(b.t, l, "active"); len(active) != 1 {
		b.t.Errorf("the preview has added a block: %v", active)
	}
	b.press(kb.Enter)
	b.until("a filter uses the list", says("h1", "country-is used by a filter")+" && "+says("main", "2001:db8:15::/48"))
	list, err := l.Clients["node-1"].List(b.t.Context(), "country-is")
	if err != nil || len(list.Blocks) != 1 {
		b.t.Fatalf("the country has no block: %+v, %v", list, err)
	}
	if block := state(b.t, l, list.Blocks[0]); !block.NewOnly || !block.Target.AllVMs {
		b.t.Errorf("the block is not for new connections to all VMs: %+v", block)
	}

	b.visit("/lists")
	pick()
	b.pick("One VM or account")
	b.write("#block-target", "guest2")
	b.clickOn("#target-0 .hit")
	preview("/country.json", "Prefixes to block: 3.")
	b.press(kb.Enter)
	b.until("the list serves one customer too", noDialog+" && "+says("main .facts", "traffic to"))
}

// chooseNewOnly previews a full block and a new-only block on the open list, and then checks how the list's existing block is shown.
func (b *tab) chooseNewOnly() {
	b.clickOn("main .title .btn.main")
	b.until("a feed is offered with new-only", `document.querySelector('#b-new-only')?.checked`)
	b.clickOn("#b-new-only")
	b.until("a full block warns of the replies", says("dialog [data-warning]", "replies are dropped"))
	b.clickOn("#b-new-only")
	b.until("the warning is gone", says("[data-summary]", "VMs can connect to them")+
		` && document.querySelector('[data-preview=ready]')`+
		` && !document.querySelector('dialog [data-warning], dialog [data-refused=invalid]')`)
	b.checkLayout("new-only")
	b.click("Cancel")
	b.click("Blocks")
	b.until("the list of blocks names the option", says("main table", "VMs can connect to them"))
	b.checkLayout("new-only-blocks")
}
