package billing

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/text"
)

// The exit codes of "billing report" mean the same as those of "block sync".
const (
	exitUsage       = 2
	exitRefused     = 3
	exitUnconfirmed = 6
	exitNotEnforced = 7
)

// mostLines is how many lines of one sort the command prints.
const mostLines = 20

type exitError struct {
	code int
	text string
}

func (e exitError) Error() string { return e.text }

// CommandExitCode returns the exit code.
func (e exitError) CommandExitCode() int { return e.code }

// reportResult is the part of the answer to a report that the command shows.
type reportResult struct {
	wire.SyncResult
	Services []struct {
		ID       string `json:"id"`
		VM       string `json:"vm"`
		NewOwner string `json:"new_owner"`
		Outdated bool   `json:"outdated"`
		Problem  string `json:"problem"`
		Urgent   bool   `json:"urgent"`
	} `json:"services"`
	Vanished []string `json:"vanished"`
	Warnings []string `json:"warnings"`
	Replaced []string `json:"replaced"`
}

// text says what the report has done, or would do.
func (r *reportResult) text(queriedAt time.Time) string {
	var notes, refused, problems, owners, blocks []string
	for _, title := range r.Titles {
		notes = append(notes, "skipped as a title: "+title)
	}
	if len(r.IgnoredColumns) > 0 {
		notes = append(notes, "ignored columns: "+strings.Join(r.IgnoredColumns, ", "))
	}
	var outdated []string
	for _, s := range r.Services {
		service := "service " + cmp.Or(s.ID, "without an id")
		switch {
		case s.Urgent:
			refused = append(refused, service+" is refused: "+s.Problem)
		case s.Problem != "":
			problems = append(problems, service+": "+s.Problem)
		case s.Outdated:
			outdated = append(outdated, s.ID)
		}
		if s.NewOwner != "" {
			owners = append(owners, fmt.Sprintf("%s gets the owner %s", s.VM, s.NewOwner))
		}
	}
	if len(outdated) > 0 {
		notes = append(notes, fmt.Sprintf("ignored, because the fleet has a state from after %s: services %s", text.Time(queriedAt),
			text.FirstFew(outdated, mostLines, ", ")))
	}
	for _, actor := range r.Replaced {
		notes = append(notes, "this billing system replaces "+actor+", which has reported the same services, and takes over its blocks")
	}
	if len(r.Vanished) > 0 {
		notes = append(notes, "ended, because they have no row: services "+text.FirstFew(r.Vanished, mostLines, ", "))
	}
	for _, result := range r.Results {
		if result.Block != nil {
			blocks = append(blocks, blockLine(result.Block))
			if result.Block.Warning != "" {
				problems = append(problems, "warning: "+result.Block.Warning)
			}
		}
	}
	for _, vm := range r.StillBlocked {
		if len(vm.By) > 0 || vm.OtherReasons {
			blocks = append(blocks, cmp.Or(vm.Name, vm.VM)+" stays blocked by other blocks")
		}
	}
	summary := fmt.Sprintf("%d blocked, %d lifted, %d changed, %d as before, %d refused\n", r.Blocked, r.Lifted, r.Changed, r.Kept, r.Refused)
	if r.DryRun {
		summary = "dry run, nothing was changed: " + summary
	}
	return firstLines(notes) + firstLines(refused) + firstLines(problems) + firstLines(owners) + firstLines(blocks) + summary
}

func blockLine(b *wire.Block) string {
	line := b.ID + "  " + b.Target.VM
	if b.Target.Account != "" {
		line += "account " + b.Target.Account
	}
	if b.VMName != "" {
		line += " (" + b.VMName + ")"
	}
	switch b.State {
	case "active":
		return line + " " + b.Kind
	case "pending":
		return line + " " + b.Kind + " from " + text.Time(b.StartsAt)
	}
	return line + " is lifted"
}

func firstLines(lines []string) string {
	var out strings.Builder
	for _, line := range lines[:min(len(lines), mostLines)] {
		out.WriteString(text.OneLine(line, '?') + "\n")
	}
	if more := len(lines) - mostLines; more > 0 {
		fmt.Fprintf(&out, "and %d more; -o json shows all\n", more)
	}
	return out.String()
}

// failure returns an error if a debtor may be online, or a paying customer blocked. The last of its causes decides the exit code.
func (r *reportResult) failure() error {
	var code int
	var causes []string
	add := func(exit int, format string, args ...any) {
		code, causes = exit, append(causes, fmt.Sprintf(format, args...))
	}
	if len(r.Unconfirmed) > 0 {
		add(exitUnconfirmed, "committed, but not confirmed in time by every live node: %s", strings.Join(r.Unconfirmed, ", "))
	}
	for _, vm := range r.StillBlocked {
		if vm.Why != "" {
			add(exitNotEnforced, "%s may still be cut off: it runs on %s; %s", cmp.Or(vm.Name, vm.VM), vm.Node, vm.Why)
		}
	}
	for _, vm := range r.NotCutOff {
		add(exitNotEnforced, "%s is NOT cut off yet: it runs on %s; %s", cmp.Or(vm.Name, vm.VM), vm.Node, vm.Why)
	}
	flags := strings.NewReplacer("allow_lifting", "--allow-lifting", "set_owners", "--set-owners")
	for _, warning := range r.Warnings {
		add(exitRefused, "%s", flags.Replace(warning))
	}
	if r.Refused > 0 {
		add(exitRefused, "%d of the services refused; the others are not affected", r.Refused)
	}
	if causes == nil {
		return nil
	}
	return exitError{code, strings.TrimSuffix(firstLines(causes), "\n")}
}
