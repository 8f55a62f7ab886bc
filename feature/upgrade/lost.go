package upgrade

import (
	"slices"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/text"
)

// novelty is a kind of object, or a use of its fields, that was introduced with a command format.
type novelty struct {
	format uint32
	kind   string // of the objects
	what   string
	has    func(*fields) bool // nil: all objects of the kind
}

// fields are the parts of objects by which novelties are recognized.
type fields struct {
	Channel string `json:"channel"`
	Days    string `json:"days"`
	Steps   []struct {
		Kind string `json:"kind"`
	} `json:"steps"`
}

func (f *fields) hasNewSteps() bool {
	for _, s := range f.Steps {
		if !slices.Contains([]string{"drop", "reject", "limit", "ports", "redirect", "sources", "synproxy"}, s.Kind) {
			return true
		}
	}
	return false
}

// novelties lists what may be set before an upgrade is final although the earlier version ignores it. A release with a new format adds
// its own.
func novelties() []novelty {
	return []novelty{
		{6, "app", "apps", nil},
		{6, "link", "links of VMs to their home segments", nil},
		{6, "upstream", "routes for blocks", nil},
		{6, fsm.ObjectPassive, "watch only and bypass, so that all blocks come into force", nil},
		{6, "recipe", "recipes", nil},
		{6, "network", "shared and private networks", nil},
		{6, "notify-recipient", "chats", func(f *fields) bool { return f.Channel == "chat" }},
		{6, "notify-rule", "the days of rules", func(f *fields) bool { return f.Days != "" }},
		{6, "policy", "policies with new kinds of steps", (*fields).hasNewSteps},
	}
}

// lost describes what would stop working if all nodes went back to the release with the fleet's present format.
func lost(view *fsm.View) (lines []string) {
	const named = 5
	for _, n := range novelties() {
		if n.format <= view.Format() {
			continue
		}
		var ids []string
		for o := range view.Objects(n.kind) {
			if f, _ := feature.ReadObject[fields](o); n.has == nil || n.has(&f) {
				ids = append(ids, o.ID)
			}
		}
		if len(ids) > 0 {
			lines = append(lines, n.what+": "+text.FirstFew(ids, named, ", "))
		}
	}
	return lines
}
