package platforms

import (
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/test/internal/debroot"
)

// The headings that the guide of every platform has.
const (
	OwnersSection    = "Owners"
	AddressesSection = "Addresses"
)

// The guide that all platforms share, and its headings.
const (
	InstallGuide Guide = "install.md"

	FleetSection  = "Form a fleet"
	lookupSection = "Set owners and addresses"
	blockSection  = "The first block"
)

// Guide is the file name of a platform's guide in the manual.
type Guide string

var shellBlock = regexp.MustCompile("(?s)```sh\n(.*?)\n```")

// Scripts returns the shell blocks below a heading. replacements are pairs of a text in the guide and the rig's text for it.
func (g Guide) Scripts(t *testing.T, heading string, replacements ...string) []string {
	t.Helper()
	page, err := os.ReadFile(filepath.Join(debroot.Checkout(t), "docs", "getting-started", string(g)))
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	var scripts []string
	for _, block := range shellBlock.FindAllStringSubmatch(section, -1) {
		scripts = append(scripts, strings.NewReplacer(replacements...).Replace(block[1]))
	}
	if len(scripts) == 0 {
		t.Fatalf("%s has no commands below %q", g, heading)
	}
	return scripts
}

// Walkthrough describes how a rig follows a guide.
type Walkthrough struct {
	Guide        Guide
	Owner        string                            // the account that the guide gives the target
	Replacements []string                          // as in Guide.Scripts
	Shell        func(t *testing.T, script string) // runs a script on a node, and fails the test if a command fails
}

// Finish continues with InstallGuide after the rig has set up owners and addresses: it runs the look-up of an address, and the
// first blocks. Each block must stop the target's packets, and none of the bystander's. The target is unblocked when Finish returns.
func (w Walkthrough) Finish(t *testing.T, p Platform) {
	t.Helper()
	address := p.Target.Addresses[0].String()
	eventually(t, address+" belongs to "+w.Owner, func() error {
		var holders struct{ Items []wire.Tenancy }
		err := p.API.Get(t.Context(), "/v1/owners", url.Values{"address": {address}, "at": {time.Now().UTC().Format(time.RFC3339)}}, &holders)
		if err == nil && !slices.ContainsFunc(holders.Items, func(h wire.Tenancy) bool { return h.Owner == w.Owner }) {
			err = fmt.Errorf("its holders are %+v", holders.Items)
		}
		return err
	})
	scripts := InstallGuide.Scripts(t, lookupSection, "192.0.2.7", address)
	w.Shell(t, scripts[len(scripts)-1])

	s := startSuite(t, p)
	// The default timeout is too short for a busy machine.
	replacements := []string{"--wait", "--wait --timeout 60s", "guest1", p.Target.ID, " 42 ", " " + w.Owner + " "}
	for pair := range slices.Chunk(InstallGuide.Scripts(t, blockSection, replacements...), 2) {
		block, lift := pair[0], pair[1]
		w.Shell(t, block)
		s.recordCounters(t)
		s.awaitVerdict(t, s.Target, "cut_off", "")
		s.checkNothingDelivered(t)
		s.checkNothingEscaped(t)
		w.Shell(t, lift)
		s.awaitTraffic(t, Target)
	}
	s.checkBystander(t)
}
