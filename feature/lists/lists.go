// Package lists has the API of lists of prefixes, and fills lists from feeds: the leader fetches each feed at its interval and replaces the
// content of its list. The lists, with the URLs of their feeds, are part of the replicated state, and blocks on them are enforced like all
// blocks; see docs/guides/lists.md.
package lists

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/nodereport"
	"github.com/palisade/palisade/internal/state/sharedconfig"
)

// Config is the section [lists] of the config file.
type Config struct {
	// Dir is the directory of files that feeds can have as their source. Files elsewhere are not read.
	Dir string `toml:"dir"`
}

const defaultDir = "/var/lib/palisade/lists"

// Validate implements feature.Config.
func (c *Config) Validate() error {
	c.Dir = cmp.Or(c.Dir, defaultDir)
	if !filepath.IsAbs(c.Dir) {
		return fmt.Errorf("dir: %q is not an absolute path", c.Dir)
	}
	return nil
}

// SharedKeys implements sharedconfig.Section. Any node may have to read the files, whose paths are in the replicated state.
func (c *Config) SharedKeys() sharedconfig.Keys {
	if dir := filepath.Clean(c.Dir); dir != defaultDir {
		return sharedconfig.Keys{"lists.dir": sharedconfig.Digest([]string{dir})}
	}
	return nil
}

// New returns the feature.
func New() feature.Feature {
	cfg := &Config{Dir: defaultDir}
	return feature.Feature{Name: "lists", Config: cfg, New: func(n feature.Node) feature.Parts {
		l := newLoader(n, cfg.Dir)
		topic, answer := askStatuses.By(func(context.Context, struct{}) *map[string]Status {
			statuses := l.Statuses()
			return &statuses
		})
		past, answerPast := askPastLoads.By(l.PastLoads)
		listedLoop, listed := listedVMs(&n)
		bothWaysLoop, bothWays := feedsUsedBothWays(&n)
		servers, answerServers := askServers.By(func(context.Context, struct{}) *[]server { return l.servers.current.Load() })
		return feature.Parts{
			Loops:    []feature.Loop{{Name: "servers", Run: l.servers.run}},
			Reported: nodereport.Contribution{Sections: []nodereport.Section{serversSection()}},
			Leading:  []feature.Loop{{Name: "feeds", Run: l.Run}, listedLoop, bothWaysLoop},
			Answers:  map[string]fsm.Answerer{topic: answer, past: answerPast, servers: answerServers},
			Problems: []feature.Problem{{
				Code: "list_source_failing", Severity: fsm.Warning, Advice: "The list keeps its last content. Read the error in palisade list show, then fix the feed or set another with palisade list source.",
				Look: func(time.Time) string { return l.Problem() },
			}, {
				Code: "server_blocked", Severity: fsm.Warning, Look: l.servers.problem,
				Advice: "This node needs that server. Lift the block, or protect the address with palisade protected add.",
			}, listed, bothWays},
			Routes: routes(maxContentBytes),
			Screen: l.screen, Screened: []string{feature.ScreenedFeeds},
		}
	}}
}

// Status is the outcome of the last load of a feed.
type Status struct {
	CheckedAt time.Time
	Error     string // why the list was not loaded, or what was left out; "" if everything was loaded
}

// askStatuses asks the leader for the status of each feed, by list. Other nodes do not know it.
const askStatuses fsm.Question[struct{}, map[string]Status] = "list_sources"
