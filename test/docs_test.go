package test

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/internal/testutil/wait"
	"github.com/palisade/palisade/test/rig"
)

// recipes has the manual's sections with commands for a running fleet, in the order in which they run.
var recipes = []struct {
	page, heading string
	before, after string // shell commands for the set-up, and for checks and cleaning up
	leaves        string // the new blocks
}{
	{page: "getting-started/install.md", heading: "Set owners and addresses"},
	{page: "getting-started/install.md", heading: "The first block", after: "palisade explain guest1",
		leaves: "abuse drop lifted, unpaid drop lifted"},
	{page: "getting-started/install.md", heading: "Configure the fleet"},
	{page: "reference/security.md", heading: "Replace the CA and the gossip key"},
	{page: "monitoring.md", heading: "Debug bundle"},
	{page: "monitoring.md", heading: "Node health"},
	{page: "monitoring.md", heading: "Prometheus"},
	{page: "reference/api.md", heading: "The HTTP API", leaves: "unpaid drop lifted"},
	{page: "guides/blocks.md", heading: "Block", after: "palisade block lift guest1 --reason unpaid --wait", leaves: "unpaid drop lifted"},
	{page: "guides/blocks.md", heading: "Close ports, or limit the rate", after: "palisade unblock 10.90.1.1 --reason attack",
		leaves: "abuse ports active, attack limit lifted"},
	{page: "guides/unblocking.md", heading: "End a block", after: "refused palisade block show guest1"},
	{page: "guides/blocks.md", heading: "Block a customer later", leaves: "unpaid redirect pending"},
	{page: "guides/unblocking.md", heading: "Give time to pay", after: "check_grace_period"},
	{page: "guides/blocks.md", heading: "Block an outside network", after: "palisade block receipts 198.18.0.0/15 --wait 5s",
		leaves: "attack drop active"},
	{page: "guides/blocks.md", heading: "Close a port for all VMs", leaves: "no-mail ports active"},
	{page: "guides/unblocking.md", heading: "Open a port for one customer", after: "check_open_ports"},
	{page: "guides/lists.md", heading: "Block a list", leaves: "attack drop active"},
	{page: "guides/lists.md", heading: "Load a feed", leaves: "attack drop active"},
	{page: "guides/lists.md", heading: "Block a country", leaves: "attack drop active"},
	{page: "guides/filters.md", heading: "Keep addresses out", leaves: "attack drop active, manual ports active"},
	{page: "guides/filters.md", heading: "Let them in again"},
	{page: "guides/unblocking.md", heading: "Let an address in", after: "palisade unblock 203.0.113.65 --only --for 30d"},
	{page: "guides/unblocking.md", heading: "Keep policies from acting"},
	{page: "reference/api.md", heading: "Many blocks at once",
		before: "palisade block add 203.0.113.99 --reason abuse", after: "use_api_with_curl",
		leaves: "abuse drop lifted, abuse drop active, abuse drop active, abuse limit lifted, abuse ports lifted, " +
			"attack drop active, abuse drop active, abuse drop active, abuse limit lifted"},
	{page: "guides/support.md", heading: "Support"},
	{page: "guides/support.md", heading: "The VM is not blocked"},
	{page: "guides/support.md", heading: "Whom the VM talks to"},
	{page: "guides/support.md", heading: "The bill is too high"},
	{page: "guides/incidents.md", heading: "Policies"},
	{page: "guides/incidents.md", heading: "SYN proxy"},
	{page: "guides/access.md", heading: "Users", before: "type_password 'correct horse battery'"},
	{page: "guides/access.md", heading: "A forgotten password", before: "type_password 'another plum orchard'"},
	{page: "guides/access.md", heading: "A person leaves", after: "palisade session ls --user ann"},
	{page: "guides/access.md", heading: "Tokens", after: "use_billing_token", leaves: "unpaid drop lifted"},
	{page: "reference/security.md", heading: "A token is stolen", after: "lock_out_thief"},
	{page: "guides/billing-systems.md", heading: "Move to a system with new client numbers", before: "bill_in_old_system",
		after: "report_debtor new new-1042", leaves: "unpaid drop active, unpaid drop active"},
	{page: "guides/billing-systems.md", heading: "Retire the old system", after: "check_new_system"},
}

var shellBlock = regexp.MustCompile("(?s)```sh\n(.*?)```")

// sectionOf returns the text of a page from a heading to the next heading of any level.
func sectionOf(t *testing.T, page, heading string) string {
	t.Helper()
	_, text, ok := strings.Cut(read(t, page), "# "+heading+"\n")
	if !ok {
		t.Fatalf("%s has no heading %q", page, heading)
	}
	text, _, _ = strings.Cut(text, "\n##")
	return text
}

// commandsOf returns the commands below a heading in their order.
func commandsOf(t *testing.T, page, heading string) string {
	t.Helper()
	var commands strings.Builder
	for _, block := range shellBlock.FindAllStringSubmatch(sectionOf(t, page, heading), -1) {
		commands.WriteString(block[1])
	}
	if commands.Len() == 0 {
		t.Fatalf("%s has no commands below %q", page, heading)
	}
	return commands.String()
}

// TestTheManualOnTheDemo follows the manual as a new reader does: it starts the demo, and then runs each recipe unchanged.
func TestTheManualOnTheDemo(t *testing.T) {
	t.Parallel()
	testenv.Take(t, testenv.Fleet)
	b, err := shared.Binaries()
	if err != nil {
		t.Fatal(err)
	}
	state := filepath.Join(b.Dir, "manual")
	demo := func(args ...string) []byte {
		var out, progress bytes.Buffer
		cmd := exec.Command(b.Palisade, append([]string{"-o", "json", "demo"}, append(args, "--state", state)...)...)
		cmd.Stdout, cmd.Stderr = &out, &progress
		if err := cmd.Run(); err != nil {
			t.Fatalf("palisade demo %s: %v\n%s", args[0], err, progress.Bytes())
		}
		return out.Bytes()
	}
	t.Cleanup(func() {
		if f, err := fleet.Load(state); err == nil {
			rig.KeepEvidence(t, f)
		}
		demo("down")
	})
	var up fleet.Status
	if err := json.Unmarshal(demo("up", "--sample"), &up); err != nil {
		t.Fatal(err)
	}
	api, err := client.New(client.Options{Socket: up.Nodes[0].Socket})
	if err != nil {
		t.Fatal(err)
	}
	f, err := fleet.Load(state)
	if err != nil {
		t.Fatal(err)
	}
	checkSample(t, f)
	// The commands run in a directory that has the manual's example files, and the paths of the demo are replaced by those of this one.
	here := t.TempDir()
	if err := os.CopyFS(here, os.DirFS("../docs/api-examples")); err != nil {
		t.Fatal(err)
	}
	readme := read(t, "../README.md")
	first := regexp.MustCompile("(?s)\nmake demo .*?```sh\n(export [^\n]*\n)(.*?)```").FindStringSubmatch(readme)
	if first == nil {
		t.Fatal("the README does not say what to do after make demo")
	}
	elsewhere := strings.NewReplacer("$PWD/bin", filepath.Dir(b.Palisade), "/var/tmp/palisade-demo", state,
		"https://127.0.0.1:18441", up.Nodes[0].API, "raw.githubusercontent.com", "lists.example")
	seen := len(blocksOf(t, api))
	follow := func(page, commands, leaves string) (output string) {
		cmd := exec.CommandContext(t.Context(), "bash", "-eux", "-o", "pipefail", "-c", elsewhere.Replace(first[1]+commands))
		cmd.Dir, cmd.Env = here, append(os.Environ(), "PALISADE_DEMO="+state)
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", page, err, out)
		}
		var blocks []string
		wait.Succeeds(t, page+" leaves the blocks "+leaves, func() error {
			blocks = blocksOf(t, api)
			left := strings.Join(blocks[seen:], ", ")
			return errorUnless(left == leaves, "it left "+left)
		})
		seen = len(blocks)
		return string(out)
	}
	// The README opens with a command and its output. The numbers in it differ between runs, and so does the line with the nodes' times.
	opening := regexp.MustCompile("```console\n\\$ (.*\n)(.*\n)").FindStringSubmatch(readme)
	if opening == nil {
		t.Fatal("the README does not open with a command and its output")
	}
	out := follow("README.md", opening[1]+"palisade unblock guest5 --reason abuse", "abuse ports lifted")
	out = strings.ReplaceAll(out, "unix:0", "root") // the README shows a terminal, and this is a pipe
	number := regexp.MustCompile(`\d+`)
	if !strings.Contains(number.ReplaceAllString(out, "0"), number.ReplaceAllString(opening[2], "0")+"  in force on ") {
		t.Errorf("the README shows\n%sbut the command prints\n%s", opening[2], out)
	}
	follow("README.md", strings.Replace(first[2], "# no answer", "&& exit 1", 1), "unpaid drop lifted")
	helpers := read(t, "testdata/recipes.sh")
	for _, r := range recipes {
		follow(r.page+": "+r.heading, helpers+r.before+"\n"+commandsOf(t, "../docs/"+r.page, r.heading)+r.after, r.leaves)
	}
}

// blocksOf returns all blocks, the oldest first, by reason, kind and state.
func blocksOf(t *testing.T, api *client.Client) (all []string) {
	t.Helper()
	var blocks []client.Block
	for b, err := range api.Blocks(t.Context(), client.BlockFilter{State: "all"}) {
		if err != nil {
			t.Fatal(err)
		}
		blocks = append(blocks, b)
	}
	slices.SortFunc(blocks, func(a, b client.Block) int { return cmp.Or(len(a.ID)-len(b.ID), strings.Compare(a.ID, b.ID)) })
	for _, b := range blocks {
		all = append(all, fmt.Sprintf("%s %s %s", b.Reason, b.Kind, b.State))
	}
	return all
}
