package live

import (
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
)

// AskContacts asks a node for the hosts that have called it.
const AskContacts fsm.Question[Query, map[string]Contact] = "app_hosts"

// Query narrows AskContacts.
type Query struct {
	// Places has the hosts to send, each with the places whose reports are needed. nil asks for everything.
	Places map[string][]string `json:"places,omitzero"`
}

// queryFor returns the query for the hosts and places of a catalog.
func queryFor(c *state.Catalog) Query {
	const maxIDs = fsm.MaxQuestionBytes / 128 // ids have less than 32 bytes, and a place may also name a host that was removed
	if len(c.Hosts)+len(c.Places) > maxIDs {
		return Query{}
	}
	q := Query{Places: map[string][]string{}}
	for id := range c.Hosts {
		q.Places[id] = nil
	}
	for id, p := range c.Places {
		q.Places[p.Host] = append(q.Places[p.Host], id)
	}
	return q
}

// only returns the contact without the reports about other places.
func (c Contact) only(places []string) Contact {
	c.Places, c.Since, c.Started = pick(c.Places, places), pick(c.Since, places), pick(c.Started, places)
	return c
}

func pick[V any](all map[string]V, keys []string) map[string]V {
	if all == nil {
		return nil
	}
	picked := map[string]V{}
	for _, key := range keys {
		if v, ok := all[key]; ok {
			picked[key] = v
		}
	}
	return picked
}
