package timeline

import (
	"cmp"
	"context"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/internal/state/language"
	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/text"
	"github.com/palisade/palisade/internal/util/when"
)

type commands struct {
	History historyCmd `cmd:"" several:"" list:"" help:"Show what happened to a VM, an account or an address, including blocks that are over."`
}

type historyCmd struct {
	Subject string        `arg:"" help:"VM, account, address or prefix; a customer's name or e-mail address; or a user or token, for what they did."`
	Since   when.PastFlag `default:"7d" placeholder:"TIME" help:"Begin at this time: 30d (ago), yesterday or 2026-01-31 08:00."`
}

func (c *historyCmd) Run(ctx context.Context, t console.Terminal) error {
	all, err := c.read(ctx, t)
	if err != nil {
		return err
	}
	if t.JSON() {
		return t.PrintJSON(all)
	}
	rows := make([][]string, 0, len(all.Items))
	for _, m := range slices.Backward(all.Items) {
		rows = append(rows, []string{text.Time(m.At), m.eventText(), cmp.Or(m.Block, m.Incident), m.targetText(), m.details(), m.Actor})
	}
	if err := t.PrintTable([]string{"AT", "EVENT", "ID", "TARGET", "DETAILS", "BY"}, rows); err != nil {
		return err
	}
	if len(rows) == 0 {
		t.Note("nothing is recorded about %q since %s; check the spelling, or give an earlier --since\n", c.Subject, text.Time(c.Since.Time))
	}
	if all.Incomplete {
		t.Note("note: this node's audit log lacks records of that time; another node may have them\n")
	}
	return nil
}

// read returns all pages as one.
func (c *historyCmd) read(ctx context.Context, t console.Terminal) (Timeline, error) {
	query := url.Values{"search": {c.Subject}, "since": {c.Since.UTC().Format(time.RFC3339)}, "limit": {"1000"}}
	var all Timeline
	if err := t.Get(ctx, timelinePath, query, &all); err != nil {
		return all, err
	}
	for all.Next != nil {
		query.Set("cursor", *all.Next)
		var page Timeline
		if err := t.Get(ctx, timelinePath, query, &page); err != nil {
			return all, err
		}
		all.Items, all.Next, all.Incomplete = append(all.Items, page.Items...), page.Next, all.Incomplete || page.Incomplete
	}
	return all, nil
}

// eventText returns the moment's type in words, such as "block lifted" or "exemption began".
func (m *Moment) eventText() string {
	words := map[string]string{
		"block_set": "block added", "block_agreed": "block scheduled", "vm_new": "VM appeared", "vm_moved": "VM migrated", "vm_lost": "VM lost",
		"vm_gone": "VM gone", "owner": "owner changed", "quota_added": "quota extended", "fixed": "customer fixed it", "dns": "DNS changed",
	}
	event := strings.TrimSpace(cmp.Or(words[m.Type], strings.ReplaceAll(m.Type, "_", " ")) + " " + m.Event)
	if m.Effect != nil && m.Effect.Protects {
		return strings.Replace(event, "block ", "protection ", 1)
	}
	return event
}

func (m *Moment) targetText() string {
	switch t := m.Target; {
	case t == nil || t.VM != "":
		return cmp.Or(m.Name, m.VM)
	case t.ToVM != "":
		return "traffic to " + cmp.Or(m.Name, m.VM)
	case t.ToAccount != "":
		return "traffic to account " + t.ToAccount
	case t.Account != "":
		return "account " + t.Account
	case t.List != "":
		return "list " + t.List
	}
	return m.Target.String()
}

// details lists the fields that the moment has, except those with a column of their own.
func (m *Moment) details() string {
	kind := cmp.Or(m.What, m.Kind)
	if strings.HasPrefix(m.Type, "incident_") {
		kind = language.IncidentName(language.English, kind)
	}
	var parts []string
	for _, field := range [][2]string{
		{"", kind}, {"reason ", m.Reason}, {"policy ", m.Policy}, {"from ", cmp.Or(m.Before, m.Former, m.From)}, {"to ", m.Owner},
		{"on ", m.Node}, {"", m.Address}, {"", m.Text}, {"note: ", cmp.Or(m.UnblockNote, m.Note)},
	} {
		if field[1] != "" {
			parts = append(parts, field[0]+field[1])
		}
	}
	return strings.Join(parts, ", ")
}
