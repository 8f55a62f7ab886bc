package supervisor

import (
	"fmt"
	"strings"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/text"
)

// checks returns the proxies of the feature's problem checks. The watchdog calls them in order on one goroutine. The first runs them all,
// so that a feature costs one supervised call per round.
func (f *Feature) checks() (all []feature.Problem) {
	results := make([]string, len(f.shape.Problems))
	refresh := func(now time.Time) {
		latest, err := try(f, callback{name: "a problem check"}, func(p *feature.Parts) (texts []string) {
			for _, check := range p.Problems {
				texts = append(texts, check.Look(now))
			}
			return texts
		})
		if err == nil {
			copy(results, latest)
		} else if f.current.Load().scope.Off() != "" { // a check that only hangs keeps its last result
			clear(results)
		}
	}
	for n, check := range f.shape.Problems {
		check.Look = func(now time.Time) string {
			if n == 0 {
				refresh(now)
			}
			return results[n]
		}
		all = append(all, check)
	}
	return all
}

// Problems returns the checks that report features which do not work. They must be called once a second, because they advance deadlines.
func Problems(features []*Feature) []feature.Problem {
	return []feature.Problem{{
		Code: "feature_failed", Severity: fsm.Warning, Look: describe(features, "restarted after a failure", (*Feature).failed),
		Advice: "This is a bug: report it with the stack from this node's log. The feature starts again from its stored state.",
	}, {
		Code: "feature_quarantined", Severity: fsm.Critical, Look: describe(features, "quarantined", (*Feature).quarantined),
		Advice: "Report the stack from this node's log, and delete what triggers the failure. The feature is tried again every 15 minutes.",
	}, {
		Code: "feature_stuck", Severity: fsm.Warning, Look: describe(features, "making no progress", (*Feature).stuck),
		Advice: "Check this node's disk and load. If the problem stays, save a debug bundle for a bug report, and restart the agent.",
	}, {
		Code: "feature_disabled", Severity: fsm.Warning, Look: describe(features, "turned off", (*Feature).disabled),
		Advice: "While this node leads, the whole fleet lacks their work. Remove them from node.disabled_features, and restart the agent.",
	}}
}

// describe returns a check that names all features for which detail returns a text. It shows the first few of these texts.
func describe(features []*Feature, state string, detail func(*Feature) string) func(time.Time) string {
	const maxDetails = 3
	return func(time.Time) string {
		var names []string
		for _, f := range features {
			switch d := detail(f); {
			case d == "":
			case len(names) < maxDetails:
				names = append(names, fmt.Sprintf("%s (%.200s)", f.def.Name, text.OneLine(d, ' ')))
			default:
				names = append(names, f.def.Name)
			}
		}
		if len(names) == 0 {
			return ""
		}
		return "features " + state + ": " + strings.Join(names, ", ")
	}
}

func (f *Feature) failed() string {
	if h := f.past(); h.last != nil && time.Since(h.lastAt) < healthyAfter && !h.quarantined {
		return h.last.Error()
	}
	return ""
}

// quarantined keeps the problem open during the first minute of a new attempt, so that a lasting failure causes one notification.
func (f *Feature) quarantined() string {
	if h := f.past(); h.quarantined && time.Since(h.restartAt) < time.Minute {
		return h.last.Error()
	}
	return ""
}

func (f *Feature) stuck() string {
	if scope := f.current.Load().scope; scope.Err() == nil {
		return strings.Join(scope.Tick(), ", ")
	}
	return ""
}

func (f *Feature) disabled() string {
	if f.opts.Disabled {
		return "by the config"
	}
	return ""
}
