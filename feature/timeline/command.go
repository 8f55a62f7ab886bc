package timeline

import (
	"cmp"
	"context"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/palisade/palisade/httpapi/wire"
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
		rows = append(rows, []string{text.Time(m.At), eventText(&m), cmp.Or(m.Block, m.Incident), targetText(&m), details(&m), m.Actor})
	}
	if err := t.PrintTable([]string{"AT", "EVENT", "ID", "TARGET", "DETAILS", "BY"}, rows); err != nil {
		return err
	}
	if len(rows) == 0 {
		t.Note("nothing is recorded about %q since %s; check the spelling, or give an earlier --since\n", c.Subject, text.Time(c.Since.Time))
	}
	for _, gap := range all.ListGaps {
		advice := ""
		if gap.TooMany {
			advice = "; ask for fewer addresses"
		}
		t.Note("note: it is not known what list %s had from %s to %s%s\n", gap.List, text.Time(gap.From), text.Time(gap.Until), advice)
	}
	if all.Incomplete {
		t.Note("note: this node's audit log lacks records of that time; another node may have them\n")
	}
	return nil
}

// read returns all pages as one.
func (c *historyCmd) read(ctx context.Context, t console.Terminal) (wire.Timeline, error) {
	query := url.Values{"search": {c.Subject}, "since": {c.Since.UTC().Format(time.RFC3339)}, "limit": {"1000"}}
	var all wire.Timeline
	if err := t.Get(ctx, timelinePath, query, &all); err != nil {
		return all, err
	}
	for all.Next != nil {
		query.Set("cursor", *all.Next)
		var page wire.Timeline
		if err := t.Get(ctx, timelinePath, query, &page); err != nil {
			return all, err
		}
		all.Append(page)
	}
	return all, nil
}

// eventText returns the moment's type in words, such as "block lifted" or "exemption began".
func eventText(m *wire.Moment) string {
	words := map[string]string{
		"block_set": "block added", "block_agreed": "block scheduled", "vm_new": "VM appeared", "vm_moved": "VM migrated", "vm_lost": "VM lost",
		"vm_gone": "VM gone", "owner": "owner changed", "quota_added": "quota extended", "fixed": "customer fixed it", "dns": "DNS changed",
		"list_entered": "entered list", "list_left": "left list", "list_had": "already in list",
	}
	event := strings.TrimSpace(cmp.Or(words[m.Type], strings.ReplaceAll(m.Type, "_", " ")) + " " + m.Event)
	if m.Effect != nil && m.Effect.Protects {
		return strings.Replace(event, "block ", "protection ", 1)
	}
	return event
}

func targetText(m *wire.Moment) string {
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
func details(m *wire.Moment) string {
	if strings.HasPrefix(m.Type, "list_") {
		return listDetails(m)
	}
	kind := cmp.Or(m.What, m.Kind)
	if m.Effect != nil && m.What != "" {
		kind = withAllSenders(kind, cmp.Or(m.Effect.From, m.Effect.ExceptFrom)) //nolint:forbidigo // the senders are only printed
	}
	var until string
	switch {
	case !m.Until.IsZero():
		until = text.Time(m.Until)
	case m.Exemption != nil && m.Event != "ended" && !m.Exemption.EndsAt.IsZero():
		until = text.Time(m.Exemption.EndsAt)
	}
	if strings.HasPrefix(m.Type, "incident_") {
		kind = language.IncidentName(language.English, kind)
	}
	var parts []string
	for _, field := range [][2]string{
		{"", kind}, {"reason ", m.Reason}, {"policy ", m.Policy}, {"from ", cmp.Or(m.Before, m.Former, m.From)}, {"to ", m.Owner},
		{"on ", m.Node}, {"", m.Address}, {"", m.Text}, {"until ", until}, {"note: ", cmp.Or(m.UnblockNote, m.Note)},
	} {
		if field[1] != "" {
			parts = append(parts, field[0]+field[1])
		}
	}
	return strings.Join(parts, ", ")
}

// withAllSenders replaces the first few senders at the end of an effect's text by all. The one that was asked for may be the last.
func withAllSenders(effect string, senders *wire.Peers) string {
	if senders == nil || senders.List != "" {
		return effect
	}
	return strings.TrimSuffix(effect, senders.String()) + strings.Join(senders.Prefixes, ", ")
}

func listDetails(m *wire.Moment) string {
	s := strings.Join(m.Addresses, ", ")
	if m.MoreAddresses > 0 {
		s += " and " + strconv.Itoa(m.MoreAddresses) + " more"
	}
	if m.Entry != "" {
		s += ", as part of " + m.Entry
	}
	if !m.Began.IsZero() && m.At.Sub(m.Began) >= leastGap {
		s += ", at some time since " + text.Time(m.Began)
	}
	return s
}
