package lists

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/fanout"
)

// handoverTimeout is how long a new leader waits for what other nodes know of feeds.
const handoverTimeout = time.Second

// pastLoad is what a node knows of a feed that it has loaded as the leader.
type pastLoad struct {
	Source         string    // hash of the list's source
	Ask            time.Time // when the source may be asked again
	Revision       uint64    // of the list after the last successful load, 0 if there was none
	ETag, Modified string
	Note           string // what was left out when the list was last loaded
	OnlyAllows     bool   // see feed
	Status         Status
	Failed         bool
}

// askPastLoads asks a node for the feeds that it has loaded as the leader, by list.
const askPastLoads fsm.Question[struct{}, map[string]pastLoad] = "list_past_loads"

func hashOf(s fsm.ListSource) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%#v", s))
	return hex.EncodeToString(sum[:])
}

// PastLoads answers askPastLoads. It leaves out feeds that are files, because each node has its own files.
func (l *loader) PastLoads(context.Context, struct{}) *map[string]pastLoad {
	l.mu.Lock()
	defer l.mu.Unlock()
	out := map[string]pastLoad{}
	for name, f := range l.feeds {
		if f.ask.IsZero() || strings.HasPrefix(f.source.URL, "file:") {
			continue
		}
		past := pastLoad{Source: hashOf(f.source), Ask: f.ask, Revision: f.revision, Note: f.note, Status: f.status, Failed: f.failed}
		if f.waiting == nil { // waiting content is only in the memory of this node, so the next leader must load it again
			past.ETag, past.Modified, past.OnlyAllows = f.etag, f.modified, f.onlyAllows
		}
		out[name] = past
	}
	return &out
}

// takeOver prepares this node for its term as the leader. It asks all nodes what they know of feeds from their own terms, so that no server
// is asked again too early: providers lock out clients that ask too often.
func (l *loader) takeOver(ctx context.Context) {
	feeds, view := map[string]*feed{}, l.node.View()
	// A feed that only a silent node has loaded is loaded early once. Waiting for that node could leave the list stale for ever.
	answers, _ := fanout.Ask(ctx, fanout.Members(view, l.node.Ask, l.node.Distance.Call(handoverTimeout)), askPastLoads, struct{}{})
	for _, loads := range answers {
		for name, past := range *loads.Answer {
			list, _, known := view.List(name)
			changed := !known || past.Source != hashOf(list.Source) || past.Revision != 0 && past.Revision != list.Revision
			if f := feeds[name]; changed || f != nil && f.ask.After(past.Ask) {
				continue
			}
			feeds[name] = &feed{
				source: list.Source, due: past.Ask, ask: past.Ask, revision: past.Revision, etag: past.ETag, modified: past.Modified,
				note: past.Note, status: past.Status, failed: past.Failed, onlyAllows: past.OnlyAllows,
			}
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.feeds, l.uses, l.resigned = feeds, nil, false
}
