package sense

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
	"unicode"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/actors"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/language"
	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/text"
)

type incidentShowCmd struct {
	ID string `arg:"" names:"incident" help:"Id of the incident, as in palisade incident ls."`
}

func (c *incidentShowCmd) Run(ctx context.Context, t console.Terminal) error {
	return console.Show(ctx, t, "/v1/incidents/"+url.PathEscape(c.ID), nil, func(found *Detailed) error {
		if found.VM != "" && len(found.ActiveBlocks) > 0 {
			defer WarnOfAttempts(ctx, t, url.Values{"vm": {found.VM}})()
		}
		return t.PrintText(found.text(language.IncidentNameOn(t, found.Kind, incident.KindOf(found.Kind).Name)))
	})
}

type incidentExportCmd struct {
	ID string `arg:"" names:"incident" help:"Id of the incident, as in palisade incident ls."`
	To string `arg:"" optional:"" placeholder:"FOLDER" help:"A folder that does not exist yet; incident-ID if it is missing."`
}

func (c *incidentExportCmd) Run(ctx context.Context, t console.Terminal) error {
	found := &Detailed{}
	if err := t.Get(ctx, "/v1/incidents/"+url.PathEscape(c.ID), nil, found); err != nil {
		return err
	}
	dir := cmp.Or(c.To, "incident-"+found.ID)
	if err := os.Mkdir(dir, 0o700); err != nil {
		return fmt.Errorf("the incident needs a new folder: %w", err)
	}
	data, err := json.MarshalIndent(found, "", "  ")
	if err != nil {
		return err
	}
	text := found.text(language.IncidentName(language.English, found.Kind))
	if missing := exportPackets(ctx, t, found, filepath.Join(dir, "packets.pcap")); missing != nil {
		text += fmt.Sprintf("\nThe packets are missing here: %v\n", missing)
		t.Note("without packets: %v\n", missing)
	}
	err = errors.Join(os.WriteFile(filepath.Join(dir, "summary.txt"), []byte(text), 0o600),
		os.WriteFile(filepath.Join(dir, "incident.json"), append(data, '\n'), 0o600))
	if err != nil {
		return err
	}
	t.Note("the incident is in %s\n", dir)
	return nil
}

func exportPackets(ctx context.Context, t console.Terminal, found *Detailed, path string) error {
	if found.Seen == nil || found.Seen.Bytes == 0 {
		return errors.New("none were kept")
	}
	file, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	err = errors.Join(t.Download(ctx, "/v1/incidents/"+url.PathEscape(found.ID)+"/packets", file), file.Close())
	if err != nil { // an incomplete file is useless
		return errors.Join(err, os.Remove(path))
	}
	return nil
}

// text describes an incident for people.
func (d *Detailed) text(kindName string) string {
	kind := incident.KindOf(d.Kind)
	lasted := "goes on"
	if d.Ended != nil {
		lasted = fmt.Sprintf("%s, for %v", text.Time(*d.Ended), d.Ended.Sub(d.Began).Round(time.Second))
	}
	var out strings.Builder
	w := tabwriter.NewWriter(&out, 0, 0, 2, ' ', 0)
	line := func(what, format string, args ...any) {
		fmt.Fprintf(w, "%s\t%s\n", what, text.OneLine(fmt.Sprintf(format, args...), unicode.ReplacementChar)) // customers choose names
	}
	line("incident", "%s", d.ID)
	line("kind", "%s (%s)", kindName, d.Kind)
	if d.VM != "" {
		line("VM", "%s (%s) on %s", d.Whom(), d.VM, d.Node)
	}
	if d.Network != "" {
		line("network", "%s", d.Network)
		d.describeVictims(line)
	}
	if d.Owner != "" {
		line("owner", "%s", d.Owner)
	}
	if d.OwnerNow != "" {
		line("now of", "%s", d.OwnerNow)
	}
	line("began", "%s", text.Time(d.Began))
	line("ended", "%s", lasted)
	if why := d.EndReason.Text(); why != "" {
		line("because", "%s", why)
	}
	if d.Ended != nil && len(d.ActiveBlocks) > 0 {
		line("still blocked", "by %s", strings.Join(d.ActiveBlocks, ", "))
	} else if d.Ended != nil && len(d.Blocks) > 0 {
		line("still blocked", "no")
	}
	if d.Case != nil {
		line("check", "%s", actors.InText(d.CheckText()))
		if source := incident.AddressSourceText(d.Case.AddressSource); source != "" {
			line("source", "%s", source)
		}
		line("reports", "palisade report ls --case %s", d.ID)
	} else {
		line("peak", "%s %s; from %s on it is an incident", incident.Figure(d.Peak), kind.Unit, incident.Figure(d.Ceiling))
	}
	if d.PeakMayBeLow {
		line("", "the VM was blocked, or its rate is still rising, so its real rate may be higher")
	}
	if e := d.Expected; e != nil {
		line("expected", "%s; marked by %s on %s", expectedText(d.Kind, e), e.By, text.Time(e.At))
	}
	if d.Course != nil {
		highest := max(1, slices.Max(append([]float64{0}, d.Course.Values...)))
		line("course", "%s  one value for %d s", curve(d.Course.Values, highest), d.Course.Every)
		if d.Course.Passed != nil {
			line("got through", "%s", curve(d.Course.Passed, highest))
		}
	}
	for _, b := range d.Blocks {
		label := "blocked"
		if b.Kind == string(fsm.Gate) { // filters are not listed here
			label = "gated"
		}
		line(label, "%s, %s by %s, since %s: %s", b.Block, b.Kind, b.By, text.Time(b.Since), b.Reason)
	}
	if len(d.Blocks) == 0 && d.Network == "" {
		line("blocked", "%s", yesNo(d.Blocked && incident.IsQuota(d.Kind)))
	}
	if d.OnTrial {
		line("on trial", "the customer says that it is fixed; to block it again now: palisade response start %s", d.ID)
	}
	switch {
	case d.Ended != nil, d.Blocked:
	case d.Gated:
		line("now", "%s", d.GateEffect.Text(d.Kind))
	case d.Restriction != nil:
		line("not stopped", "it is only %s", d.Restriction.Text())
	}
	if !incident.IsQuota(d.Kind) && (d.Network == "" || d.Seen != nil || d.Ended == nil) && d.Case == nil {
		d.Seen.describe(line)
	}
	for i, l := range d.Log {
		if i == len(d.Log)/2 && d.LogCut {
			line("log", "… lines were left out")
		}
		line("log", "%s %s of %s: %s", l.At.Local().Format(time.TimeOnly), l.From, l.Node, l.Text)
	}
	if d.LogProblem != "" {
		line("log", "%s", d.LogProblem)
	}
	_ = w.Flush() // never fails, because it writes into memory
	return out.String()
}

func yesNo(yes bool) string {
	if yes {
		return "yes"
	}
	return "no"
}

func (s *Seen) describe(line func(what, format string, args ...any)) {
	if s == nil {
		line("packets", "not looked at yet")
		return
	}
	if s.Summary != nil {
		sampled := ""
		if s.OneOf > 1 {
			sampled = fmt.Sprintf(" one of %d,", s.OneOf)
		}
		line("packets", "%d looked at on %s,%s %d bytes long on average", s.Packets, s.Node, sampled, s.Length)
		line("from", "%s", shares(s.Sources, s.AllSources))
		line("to", "%s", shares(s.Destinations, s.AllTargets))
		line("from ports", "%s", shares(s.FromPorts, 0))
		line("to ports", "%s", shares(s.ToPorts, 0))
	}
	if s.Problem != "" {
		line("packets", "%s", s.Problem)
	}
}

// shares lists the main addresses or ports with their shares. all is how many different ones there are, or 0 if that is not known.
func shares(list []incident.Share, all int) string {
	var out []string
	for _, s := range list {
		text := fmt.Sprintf("%s %d %%", s.Of, s.Percent)
		if s.Proven {
			text += " (not forged)"
		}
		out = append(out, text)
	}
	if all > len(list) {
		out = append(out, fmt.Sprintf("%d different ones in all", all))
	}
	if len(out) == 0 {
		return "many, none of them stands out"
	}
	return strings.Join(out, ", ")
}

// curve draws values as a line of block characters. The tallest block stands for highest, a space for an unknown value.
func curve(values []float64, highest float64) string {
	blocks := []rune("▁▂▃▄▅▆▇█")
	var out strings.Builder
	for _, v := range values {
		if v < 0 {
			out.WriteRune(' ')
			continue
		}
		out.WriteRune(blocks[int(v/highest*float64(len(blocks)-1))])
	}
	return out.String()
}
