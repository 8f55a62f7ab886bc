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

// manual has the pages with commands for a running fleet, in the order in which they run, and the blocks that each page leaves.
var manual = []struct{ page, leaves string }{
	{"getting-started/install.md", "abuse drop lifted"},
	{"guides/operating.md", ""},
	{"reference/api.md", "unpaid drop active"},
	{"monitoring.md", ""},
	{"guides/blocks.md", "unpaid drop lifted, abuse ports lifted, attack limit lifted, unpaid redirect lifted, attack drop active"},
	{"guides/lists.md", "attack drop active"},
	{"reference/blocks.md", "abuse drop lifted, abuse drop active, abuse drop active, abuse limit lifted, abuse ports lifted, " +
		"attack drop active, abuse drop active, abuse drop active, abuse limit lifted"},
	{"guides/support.md", ""},
	{"guides/policies.md", ""},
	{"guides/access.md", "unpaid drop lifted"},
	{"guides/theft.md", ""},
}

var shellBlock = regexp.MustCompile("(?s)```sh\n(.*?)```")

// commandsOf returns the commands of a page in their order. If the page has a part with worked examples, only those count.
func commandsOf(t *testing.T, page string) string {
	t.Helper()
	b, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	text := string(b)
	for _, heading := range []string{"\n## Worked examples\n", "\n## Put it to use\n"} {
		if _, examples, ok := strings.Cut(text, heading); ok {
			text = examples
		}
	}
	var commands strings.Builder
	for _, block := range shellBlock.FindAllStringSubmatch(text, -1) {
		commands.WriteString(block[1])
	}
	if commands.Len() == 0 {
		t.Fatalf("%s has no commands", page)
	}
	return commands.String()
}

// TestTheManualOnTheDemo follows the manual as a new reader does: it starts the demo, and then runs the commands of each page, unchanged.
// A command that fails ends the page, unless the page marks it with "!" as refused.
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
	// The pages expect a reader who works in a checkout, after "make demo". So the commands run in a directory that has the docs, and the
	// paths of the demo are replaced by those of this one.
	here := t.TempDir()
	docs, err := filepath.Abs("../docs")
	if err == nil {
		err = os.Symlink(docs, filepath.Join(here, "docs"))
	}
	if err != nil {
		t.Fatal(err)
	}
	readme, err := os.ReadFile("../README.md")
	if err != nil {
		t.Fatal(err)
	}
	first := regexp.MustCompile("(?s)\nmake demo [^\n]*\n(export [^\n]*\n)(.*?)```").FindStringSubmatch(string(readme))
	if first == nil {
		t.Fatal("the README does not say what to do after make demo")
	}
	elsewhere := strings.NewReplacer("$PWD/bin", filepath.Dir(b.Palisade), "/var/tmp/palisade-demo", state,
		"https://127.0.0.1:18441", up.Nodes[0].API)
	seen := len(blocksOf(t, api))
	follow := func(page, commands, leaves string) {
		cmd := exec.CommandContext(t.Context(), "bash", "-eux", "-o", "pipefail", "-c", elsewhere.Replace(first[1]+commands))
		cmd.Dir, cmd.Env = here, append(os.Environ(), "PALISADE_DEMO="+state)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", page, err, out)
		}
		var blocks []string
		wait.Succeeds(t, page+" leaves the blocks "+leaves, func() error {
			blocks = blocksOf(t, api)
			left := strings.Join(blocks[seen:], ", ")
			return errorUnless(left == leaves, "it left "+left)
		})
		seen = len(blocks)
	}
	follow("README.md", strings.Replace(first[2], "# no answer", "&& exit 1", 1), "abuse drop lifted")
	for _, m := range manual {
		follow(m.page, commandsOf(t, filepath.Join(docs, m.page)), m.leaves)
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
