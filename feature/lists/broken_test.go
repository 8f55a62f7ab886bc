package lists

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

// hosts returns a list of n single addresses.
func hosts(n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, "198.18.%d.%d\n", i>>8, i&255)
	}
	return b.String()
}

const errorPage = "<html>\n<body>\nplease log in from 192.0.2.1\n</body>\n"

// TestABrokenFileIsRefused: most entries of a blocked list must stay.
func TestABrokenFileIsRefused(t *testing.T) {
	const held, open = true, false
	for name, c := range map[string]struct {
		held          bool
		before, after string
		share         uint32 // 0: the default
		refusal       string // "": the content is accepted
	}{
		"no output":                  {held, hosts(500), "", 0, "has 500 entries, and the new content has no entry"},
		"comments alone":             {held, hosts(500), "\n; merged into another\n; EOF\n", 0, `line 2: "merged into another"`},
		"an error page":              {held, hosts(500), errorPage, 0, "line 1: "},
		"an error page, nobody held": {open, hosts(500), errorPage, 0, "4 of 4 entries"},
		"mostly unreadable":          {held, "192.0.2.1", "192.0.2.1\n192.0.2.2\nx\ny\nz\n", 0, "3 of 5 entries"},
		"one third of a download":    {held, hosts(500), hosts(166), 0, "has 166 entries, the last on line 166: less than 50 %"},
		"one of 500":                 {held, hosts(500), "192.0.2.1", 0, "has 1 entry, "},
		"below the settings":         {held, hosts(500), hosts(449), 90, "less than 90 %"},
		"one below half":             {held, hosts(500), hosts(249), 0, "less than 50 %"},

		"networks as addresses": {held, "192.0.2.0/24\n198.51.100.0/24\n", "192.0.2.0\n198.51.100.0\n", 0, "only 0 % of the addresses"},

		"half":                       {held, hosts(500), hosts(250), 0, ""},
		"by the settings":            {held, hosts(500), hosts(50), 10, ""},
		"others, as many":            {held, "192.0.2.1\n192.0.2.2", "192.0.2.3\n192.0.2.4", 0, ""},
		"the networks around":        {held, hosts(500), "198.18.0.0/23", 0, ""},
		"some bad lines":             {held, hosts(500), hosts(400) + "x\ny\n", 0, ""},
		"the same":                   {held, "192.0.2.1", "192.0.2.1\nx\ny\n", 0, ""},
		"it was empty":               {held, "", "", 0, ""},
		"nobody held":                {open, hosts(500), "", 0, ""},
		"nobody held, mostly broken": {open, hosts(500), "192.0.2.1\nx\ny\n", 0, ""},
	} {
		t.Run(name, func(t *testing.T) {
			s := fsmtest.New(t)
			if c.share != 0 {
				settings := fsm.DefaultSettings()
				settings.MinListShare = c.share
				s.Apply(fsm.PutSettings{Settings: settings})
			}
			before, _ := parse(t, c.before)
			for op := range fsm.UploadOps("up", "feed", "", before) {
				s.Apply(op)
			}
			s.Apply(fsm.CommitList{Upload: "up"})
			if c.held { // a block that has not started yet counts as well
				s.Apply(fsm.AddBlock{Target: fsm.Target{List: "feed"}, StartsAt: time.Now().Add(time.Hour)})
			}
			after, text := parse(t, c.after)
			refused := broken(s.View(), "feed", after, text).refusal()
			switch {
			case c.refusal == "":
				if refused != nil {
					t.Errorf("refused: %s", refused)
				}
			case refused == nil:
				t.Error("the content is accepted")
			case !strings.Contains(refused.Detail, c.refusal) || !strings.Contains(refused.Detail, "--force"):
				t.Errorf("the refusal lacks %q, or does not name --force: %s", c.refusal, refused.Detail)
			}
		})
	}
}
