package main

import (
	"encoding/csv"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/cmd/palisade/internal/clitest"
	"github.com/palisade/palisade/cmd/palisade/internal/help"
	"github.com/palisade/palisade/internal/testutil/promisetest"
)

func commandName(n *kong.Node) string { return strings.TrimPrefix(help.PathOf(n), "palisade ") }

// checkRule fails for each command that breaks a rule and is not excepted, and for each exception that is not needed. exceptions has
// commands, separated by commas, by the reason. The demo imitates other programs, and is not checked.
func checkRule(t *testing.T, advice string, exceptions map[string]string, breaks func(*kong.Node) bool) {
	t.Helper()
	excepted := map[string]bool{}
	for _, commands := range exceptions {
		for name := range strings.SplitSeq(commands, ", ") {
			excepted[name] = true
		}
	}
	for _, n := range newGrammar(t).parser.Model.Leaves(true) {
		name := commandName(n)
		if strings.HasPrefix(name, "demo ") || !breaks(n) {
			continue
		}
		if !excepted[name] {
			t.Errorf("palisade %s: %s (see DESIGN.md), or add an exception with its reason", name, advice)
		}
		delete(excepted, name)
	}
	for name := range excepted {
		t.Errorf("palisade %s needs no exception", name)
	}
}

func TestGrammarCommandsTakeSeveralTargets(t *testing.T) {
	checkRule(t, `give it the tag "several"`, map[string]string{
		"the argument is a value, not a target": "account limit, quota count, quota waive, upstream limit, watch-only, settle, completion, " +
			"join, check, host join, hook libvirt",
		"it reads or prints a secret for one holder": "token create, token rotate, user add, user passwd, account url, account token create",
		"it defines one object": "list source, policy set, notify channels set, notify recipients set, notify rules set, app connect, " +
			"language export, report assign, policy edit, notify recipients edit, notify rules edit",
		"an optional argument follows":                 "vm home, app rollback, incident export, list edit, notify channels edit, quota edit",
		"a stray word must not delete customers' data": "app stop, app rm, app transfer, app volume restore, host rm",
		"the quorum must be checked between nodes":     "node retire",
		"the output does not say whose it is":          "block receipts, quota changes, quota history, account token ls, app quota, app logs",
		"without the argument it shows all":            "traffic, health, cores",
		"two addresses could be the ends of a packet":  "explain",
	}, func(n *kong.Node) bool {
		return len(n.Positional) > 0 && !n.Tag.Has("several") &&
			!slices.ContainsFunc(n.Positional, func(arg *kong.Positional) bool { return arg.IsSlice() || arg.Name == "file" })
	})
}

func TestGrammarNamesStandForIDs(t *testing.T) {
	takesID := regexp.MustCompile(`(?i)\bids? of (a |the )?blocks?\b|this block|a name that only one|a unique name`)
	checkRule(t, `give its argument the tag "names"`, map[string]string{
		"an address is a target of its own":  "block add, protected add",
		"it chooses among the blocks itself": "block lift, unblock",
		"a block on all VMs has no name":     "block except",
	}, func(n *kong.Node) bool {
		return slices.ContainsFunc(n.Positional, func(arg *kong.Positional) bool {
			return (arg.Name == "vm" || arg.Name == "block" || takesID.MatchString(arg.Help)) && cli.NamesHelp(arg.Tag.Get("names")) == ""
		})
	})
}

func TestGrammarOneFileIsPositional(t *testing.T) {
	checkRule(t, `give its file's flag the tag "positional"`, map[string]string{
		"people would give an address, a token or a node there, not the config": "init, join, check, uninstall, node bypass",
		"libvirt dictates its arguments":                                        "hook libvirt",
		"its argument is a VM":                                                  "traffic",
		"a password typed in its place would end up in the shell's history":     "user add, user passwd",
		"people would give an image there, not a file of variables":             "app run, app update",
	}, func(n *kong.Node) bool {
		files := slices.DeleteFunc(slices.Clone(n.Flags), func(f *kong.Flag) bool { return f.PlaceHolder != "FILE" })
		return len(files) == 1 && !slices.ContainsFunc(n.Positional, func(arg *kong.Positional) bool {
			return arg.Name == "file" || arg.Name+"-file" == files[0].Name
		})
	})
}

func TestGrammarHasTheWordsOfThePage(t *testing.T) {
	for old, word := range map[string]string{"owner": "account", "until": "ends"} {
		checkRule(t, "--"+word+" must mean --"+old, nil, func(n *kong.Node) bool {
			return cli.FlagNamed(n, old) != nil && cli.FlagNamed(n, word) != cli.FlagNamed(n, old)
		})
	}
}

// TestGrammarOfLists runs every list against an API whose answers are empty.
func TestGrammarOfLists(t *testing.T) {
	checkRule(t, `give it the tag "list"`, nil, func(n *kong.Node) bool {
		return (n.Name == "ls" || strings.HasPrefix(n.Help, "List ") || cli.FlagNamed(n, "csv") != nil) && !n.Tag.Has("list")
	})
	socket := clitest.ServeSocket(t, func(w http.ResponseWriter, r *http.Request) {
		body := "{}"
		if strings.HasSuffix(r.URL.Path, ".csv") {
			body = "vm,period_start\n"
		}
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write([]byte(body))
	})
	output := func(n *kong.Node, flags string) string {
		args := strings.Fields(commandName(n) + " " + flags)
		if len(n.Positional) > 0 && n.Positional[0].Required {
			args = append(args, "b1")
		}
		var stdout, stderr strings.Builder
		if run(t.Context(), append(args, "--socket", socket), &stdout, &stderr) != cli.ExitOK {
			t.Errorf("palisade %q: %s", args, stderr.String())
		}
		return stdout.String()
	}
	var columns []string
	timeColumn := regexp.MustCompile(`(^|_)(at|time$|since|until|began|created|received|decided|loaded|expires|starts?|ends|last|heard)(_|$)`)
	checkRule(t, `name its times in the tag "list"`, map[string]string{
		"--month selects the time":                "invoice",
		"it has only the present periods":         "quota ls",
		"a node that is left out would look fine": "block receipts",
	}, func(n *kong.Node) bool {
		if !n.Tag.Has("list") {
			return false
		}
		records, err := csv.NewReader(strings.NewReader(output(n, "-o csv"))).ReadAll()
		if err != nil || len(records) == 0 || len(records[0]) < 2 {
			t.Errorf("palisade %s -o csv prints %q: %v", commandName(n), records, err)
			return false
		}
		for i, name := range records[0] {
			columns = append(columns, fmt.Sprintf("palisade %s: column %02d is %s", commandName(n), i+1, name))
		}
		if cli.FlagNamed(n, "since") != nil {
			output(n, "--since 2d") // fails if the items lack a time that the tag names
			return false
		}
		return slices.ContainsFunc(records[0], timeColumn.MatchString)
	})
	promisetest.Keep(t, "testdata/promised-columns.txt", columns, *update) // so a new column comes last, or only on a terminal
}

func TestHintsAreRelated(t *testing.T) {
	g := newGrammar(t)
	for line, want := range map[string]string{
		"vm restart web": "", "vm add web": "", "restart web": "", "open web": "", "mail web": "", "show web": "",
		"token block x": "", "vm ls --time 2d": "", "block ls --last 5": "", "block edit b1 --in 2h": "", "protected rm web --for 2h": "",
		"vm history web": "palisade history:",

		"show vm web": "palisade vm show:", "drain n1": "palisade node drain:", "account suspend acme": "palisade block add:",
		"block web --comment x": "--note:", "user add ann --rol viewer": "--role:",
	} {
		err := g.check(strings.Fields(line))
		if err == nil {
			t.Errorf("palisade %s is accepted", line)
			continue
		}
		_, hint, _ := strings.Cut(err.Error(), "You may mean:\n  ")
		if !strings.HasPrefix(hint, want) || want == "" && hint != "" || strings.Contains(hint, "\n") {
			t.Errorf("palisade %s: the hint is %q, want %q", line, hint, want)
		}
	}
}
