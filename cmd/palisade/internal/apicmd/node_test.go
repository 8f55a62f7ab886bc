package apicmd

import (
	"testing"

	"github.com/palisade/palisade/httpapi/wire"
)

// TestEventsNameWhatChanged checks that the text of an event names the object, token, user or session that changed.
func TestEventsNameWhatChanged(t *testing.T) {
	for want, e := range map[string]wire.Event{
		"incident 20261221-205306-5f6c2cb3 by node:node-1": {Actor: "node:node-1",
			Object: &wire.Object{Kind: "incident", ID: "20261221-205306-5f6c2cb3"}},
		"billing by user:ann":            {Actor: "user:ann", Token: &wire.Token{Name: "billing"}},
		"ann by unix:0":                  {Actor: "unix:0", User: &wire.User{Name: "ann"}},
		"ann from 192.0.2.7 by user:ann": {Actor: "user:ann", Session: &wire.Session{User: "ann", From: "192.0.2.7"}},
		"feed with 2 entries by unix:0":  {Actor: "unix:0", List: &wire.List{Name: "feed", Size: 2}},
		"by unix:0":                      {Actor: "unix:0", Settings: &wire.Settings{}},
	} {
		if got := eventText(&e); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
