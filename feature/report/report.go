// Package report takes in abuse reports, checks them against what the nodes have counted, and keeps one incident, a case, for each VM and
// kind of abuse. See docs/guides/reports.md and DESIGN.md.
package report

import (
	"fmt"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/internal/stored"
	"github.com/palisade/palisade/feature/report/internal/parse"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/filestore"
	"github.com/palisade/palisade/internal/node/nodereport"
)

// config is the section [report] of the config file.
type config struct {
	// MaxBytes limits the reports that have come to this node. Their originals may take as much again.
	MaxBytes int64 `toml:"max_bytes"`
}

// Validate implements feature.Config.
func (c *config) Validate() error {
	if c.MaxBytes < 1<<20 {
		return fmt.Errorf("max_bytes: %d is less than 1 MiB", c.MaxBytes)
	}
	return nil
}

// New returns the feature.
func New() feature.Feature { return newFeature(parse.ReadIsolated) }

func newFeature(read parser) feature.Feature {
	cfg := &config{MaxBytes: 256 << 20}
	return feature.Feature{Name: "report", Config: cfg, Commands: &commands{}, New: func(n feature.Node) feature.Parts {
		reports := newStore(&n, cfg.MaxBytes)
		reports.registerMetrics(n.Metrics)
		all := &cases{node: n}
		d := newDesk(n, reports, read)
		answers := map[string]fsm.Answerer{}
		add := func(topic string, answer fsm.Answerer) { answers[topic] = answer }
		add(askFile.By(all.File))
		stored.Serve(answers, reports.files, askList, d.List)
		stored.Serve(answers, reports.files, askOne, d.One)
		add(askOriginal.By(d.Original))
		add(askDecide.By(d.Decide))
		return feature.Parts{
			Loops:    []feature.Loop{{Name: "expiry", Run: d.expire}},
			Leading:  []feature.Loop{{Name: "cases", Run: (&watcher{cases: all}).Run}},
			Answers:  answers,
			Reported: nodereport.Contribution{Sections: []nodereport.Section{all.section}},
			Stores:   []*filestore.Store{reports.files, d.originals.files},
			Routes:   d.routes(),
			Problems: reports.problems(),
		}
	}}
}
