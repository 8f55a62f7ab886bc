package host

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/apphost/lender"
	"github.com/palisade/palisade/internal/util/console"
)

type statusCmd struct{ folder }

// ownerStatus is the result of host status: the service's status file, plus the limits and disk usage that the command reads itself.
type ownerStatus struct {
	Status

	Limits   ownerSettings `json:"limits"`
	Reserved hostapi.Offer `json:"reserved"` // by the assigned apps
	Disk     diskUse       `json:"disk"`
	Leaving  bool          `json:"leaving"`
	WaitsFor []string      `json:"waits_for,omitempty"` // see hostapi.Departure
	Sending  []string      `json:"sending,omitempty"`   // apps whose volumes are being saved or moved
}

func (d dir) status(ctx context.Context) (s ownerStatus, _ error) {
	m, err := d.membership()
	if err != nil {
		return s, err
	}
	b, err := os.ReadFile(d.file(statusFile))
	if errors.Is(err, os.ErrNotExist) {
		return s, errors.New("the service of this machine has not run yet: systemctl start palisade-host")
	}
	if err != nil {
		return s, err
	}
	if err := json.Unmarshal(b, &s.Status); err != nil {
		return s, err
	}
	if s.Limits, err = d.ownerSettings(); err != nil {
		return s, err
	}
	s.Month.add(0)
	if m.Role != hostapi.RoleFront {
		s.Now.Terms = s.Limits.Terms(m.Offer, s.Month.Bytes) // the service may not have seen a change yet
		s.Limits.Offer = s.Now.Terms.Offer
	}
	var want hostapi.Assignments
	if b, err := os.ReadFile(d.file("assignments.json")); err == nil && json.Unmarshal(b, &want) == nil {
		s.Reserved, s.Leaving = lender.Needs(want.Backs), want.Leaving
	}
	for _, b := range want.Backs {
		if b.Folders != nil {
			b.Volume = &b.Folders.Volume
		}
		if b.Volume != nil && b.Volume.Save != "" {
			s.Sending = append(s.Sending, b.App)
		}
	}
	s.Disk = d.diskUse()
	if s.Fleet != "" { // the fleet does not answer, and asking it would only delay the rest
		return s, nil
	}
	client := hostapi.New(m.Access)
	if u, err := client.Usage(ctx); err == nil {
		s.Usage = &u
	}
	if s.Leaving {
		departure, _ := client.Departure(ctx) // the status is useful without it
		s.WaitsFor = departure.WaitsFor
	}
	return s, nil
}

func (c *statusCmd) Run(ctx context.Context, t console.Terminal) error {
	s, err := dir(c.State).status(ctx)
	if err != nil {
		return err
	}
	if t.JSON() {
		return t.PrintJSON(s)
	}
	t.Note("%s", s.notes())
	rows := make([][]string, 0, len(s.Now.Places))
	for _, p := range s.Now.Places {
		u := p.Used
		rows = append(rows, []string{
			p.ID, s.Apps[p.ID], string(p.State), fmt.Sprintf("%.0f s", u.CPU), Size(u.Memory).String(), Size(s.Disk.Places[p.ID]).String(),
			Size(u.Sent).String(), p.Reason,
		})
	}
	if err := t.PrintTable([]string{"PLACE", "APP", "STATE", "CPU TIME", "MEMORY", "DISK", "SENT", "REASON"}, rows); err != nil {
		return err
	}
	if err := s.printUsage(t); err != nil || s.Role == hostapi.RoleFront {
		return err
	}
	t.Note("\nWhat you lend (\"palisade host limit\" changes it):\n")
	for _, row := range s.limitRows() { // as notes, because scripts would take a further table for rows of the previous one
		t.Note("%s\n", strings.TrimSpace(fmt.Sprintf("%-20s%-12s%s", row[0], row[1], row[2])))
	}
	return nil
}

// notes returns a line for each unusual condition of this machine.
func (s *ownerStatus) notes() (text string) {
	if age := time.Since(s.At); age > 3*hostapi.ReportEvery {
		text += fmt.Sprintf("The service of this machine has not reported for %s: see systemctl status palisade-host\n", age.Round(time.Second))
	}
	if s.Fleet != "" {
		text += fmt.Sprintf("The fleet can't be reached, and apps go on: %s\n", s.Fleet)
	}
	switch paused := s.Now.Terms.Paused; {
	case paused == "":
	case s.Limits.Paused:
		text += "This machine is paused, and takes no apps until \"palisade host resume\".\n"
	default:
		text += fmt.Sprintf("This machine is paused, because %s.\n", paused)
	}
	if len(s.Sending) > 0 {
		text += fmt.Sprintf("It is sending the volumes of these apps to the fleet, which a pause does not stop: %s\n",
			strings.Join(s.Sending, ", "))
	}
	if refused := s.Now.Terms.Refused; len(refused) > 0 {
		text += fmt.Sprintf("It refuses these apps: %s\n", strings.Join(refused, ", "))
	}
	if s.Leaving {
		text += "This machine is leaving the fleet.\n" + waitingText(s.WaitsFor)
	}
	return text
}

func (s *ownerStatus) printUsage(t console.Terminal) error {
	if s.Usage == nil || len(s.Usage.Apps) == 0 {
		return nil
	}
	t.Note("\nIn %s (UTC), by the fleet's records:\n", s.Usage.Month)
	var rows [][]string
	for _, a := range s.Usage.Apps {
		rows = append(rows, append([]string{a.App}, UsageTexts(a.Usage)...))
	}
	return t.PrintTable([]string{"APP", "CORE-HOURS", "GIB-HOURS", "SENT"}, rows)
}

func (s *ownerStatus) limitRows() [][]string {
	offer, d := s.Limits.Offer, s.Disk
	return [][]string{
		{"RESOURCE", "TAKEN", "LIMIT"},
		{"cores", cores(s.Reserved.CPU), cores(offer.CPU)},
		{"memory", Size(s.Reserved.Memory).String(), Size(offer.Memory).String()},
		{"disk", Size(d.total()).String(), Size(offer.Disk).String()},
		{"disk: apps", Size(d.Apps).String(), ""},
		{"disk: volumes", Size(d.Volumes).String(), ""},
		{"disk: images", Size(d.Images).String(), ""},
		{"traffic this month", Size(s.Month.Bytes).String(), limitText(s.Limits.Month)},
		{"upload a second", "", limitText(s.Limits.Upload)},
	}
}

// UsageTexts returns core-hours, GiB-hours of memory and what was sent, for a table.
func UsageTexts(u hostapi.Usage) []string {
	return []string{fmt.Sprintf("%.2f", u.CoreHours), fmt.Sprintf("%.2f", u.MemoryHours), Size(u.Sent).String()}
}
