package main

import (
	"bytes"
	"io"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/alecthomas/kong"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/cmd/palisade/internal/clitest"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

func TestEveryReplacingCommandHasAnEdit(t *testing.T) {
	replaces := regexp.MustCompile(`(?i)\bor replace\b`)
	checkRule(t, `declare its struct again with the tag "edits"`, map[string]string{
		"it keeps the options that are left out":   "vm set, account set, settings set",
		"it sets one value":                        "node set, host set, network set",
		"list patch changes a part of the content": "list put",
	}, func(n *kong.Node) bool {
		return (n.Name == "set" || n.Name == "put" || replaces.MatchString(n.Help)) && cli.EditOf(n) == nil
	})
	checkRule(t, "give it the struct of its set, and a line in editCases", nil, func(n *kong.Node) bool {
		e := cli.EditOf(n)
		return e != nil && (e.Target.Type() != n.Target.Type() ||
			!slices.ContainsFunc(editCases, func(c editCase) bool { return strings.HasPrefix(c.edit, commandName(e)) }))
	})
}

// editCase creates an object with options that are not the defaults, and changes one of them.
type editCase struct{ set, edit, change, undo, printed string }

const (
	networkOne = "11111111-1111-1111-1111-111111111111"
	networkTwo = "22222222-2222-2222-2222-222222222222"
)

var editCases = []editCase{
	{
		"policy set p --vm web --on mail --mode act --step drop --lasts 1h --max-vms 3 --trial --min-duration 30s",
		"policy edit p", "--on brute_force", "--on mail", "on: mail -> guessing",
	},
	{
		"quota set web 1TB --counts out --day 15 --zone Europe/Berlin --then 10mbit",
		"quota edit web", "2TB", "1TB", "bytes: 1000000000000 (1 TB) -> 2000000000000 (2 TB)",
	},
	{
		"notify channels set sms https://u:canary@sms.example/?key=canary --body canary={text} --expect OK --max-connections 2",
		"notify channels edit sms", "--max-connections 5", "--max-connections 2", "max_connections: 2 -> 5",
	},
	{
		"notify channels set rest https://sms.example/ --body {text} --expect OK --bearer-file secret",
		"notify channels edit rest", "--expect queued", "--expect OK", "expect: OK -> queued",
	},
	{
		"notify channels set mail smtp://noc%40example.com@smtp.office365.com --from noc@example.com --oauth-file oauth",
		"notify channels edit mail", "--from a@example.com", "--from noc@example.com", "from: noc@example.com -> a@example.com",
	},
	{
		"notify recipients set ann --webhook https://hook.example/?key=canary --secret-file secret --time-zone Asia/Tokyo --account acme",
		"notify recipients edit ann", "--language ru", "--reset language", "language: en -> ru",
	},
	{
		"notify rules set r --events block_set --to ann --owners acme --nodes n1 --by user --days mon-fri --hours 08:00-20:00",
		"notify rules edit r", "--reset days", "--days mon-fri", "days: mon-fri -> (not set)",
	},
	{
		"list source feed https://lists.example/?key=canary --interval 2h --column ip --header-file header --allow-shrink --outside-only",
		"list edit feed", "--allow-shrink=false", "--allow-shrink", "allow_shrink: true -> false",
	},
	{
		"neutron set clouds.yaml --network " + networkOne,
		"neutron edit", "--network " + networkTwo, "--network " + networkOne, "networks: " + networkOne + " -> " + networkTwo,
	},
}

// editFleet has the objects of all editCases. No loops run, so none of their URLs is called.
type editFleet struct {
	*writeWalk
	socket    string
	beforePut chan func() // called before the next PUT request is served
}

// newEmptyEditFleet returns a fleet without these objects.
func newEmptyEditFleet(t *testing.T) *editFleet {
	f := &editFleet{writeWalk: newWriteWalk(t), beforePut: make(chan func(), 1)}
	f.reply("neutron_check", `{"Sealed":"c2VhbGVk"}`)
	f.reply(string(shared.AskSourceProgress), `{}`)
	f.socket = clitest.ServeSocket(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut && len(f.beforePut) > 0 {
			(<-f.beforePut)()
		}
		r.Header.Set("Authorization", "Bearer "+apitest.Tokens()["root"])
		f.handler.ServeHTTP(w, r)
	})
	return f
}

func newEditFleet(t *testing.T) *editFleet {
	f := newEmptyEditFleet(t)
	t.Chdir(t.TempDir())
	for name, content := range map[string]string{
		"secret": "whsec_" + strings.Repeat("canary00", 4), "header": "X-Key: canary",
		"oauth": `{"tenant_id":"t","client_id":"c","client_secret":"canary"}`,
		"clouds.yaml": "clouds: {c: {auth: {auth_url: 'https://127.0.0.1:1/v3', " +
			"application_credential_id: i, application_credential_secret: canary}}}",
	} {
		if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	f.expect(cli.ExitOK, "upgrade finish", "")
	for _, c := range editCases {
		f.expect(cli.ExitRefused, c.edit+" "+c.change, "not_found")
		f.expect(cli.ExitOK, c.set, "")
	}
	return f
}

// expect runs a command, and checks its exit code and a part of its standard error.
func (f *editFleet) expect(code int, line, note string) (stdout, stderr string) {
	f.t.Helper()
	var out, notes bytes.Buffer
	got := run(f.t.Context(), append(strings.Fields(line), "--socket", f.socket), &out, &notes)
	if got != code || !strings.Contains(notes.String(), note) || strings.Contains(out.String()+notes.String(), "canary") {
		f.t.Errorf("palisade %s: exit code %d, want %d, %q and no secret in:\n%s%s", line, got, code, note, &out, &notes)
	}
	return out.String(), notes.String()
}

// stored returns all objects that have secrets, as the state has them.
func (f *editFleet) stored() (all []any) {
	for _, kind := range []string{"notify-gateway", "notify-recipient", "neutron-connection"} {
		for o := range f.View().Objects(kind) {
			all = append(all, o.Data)
		}
	}
	list, _, _ := f.View().List("feed")
	return append(all, list.Source)
}

func TestEditChangesOnlyWhatIsNamed(t *testing.T) {
	f := newEditFleet(t)
	before := f.stored()
	for _, c := range editCases {
		if _, notes := f.expect(cli.ExitOK, c.edit+" "+c.change, c.printed); strings.Count(notes, "\n  ") != 1 {
			t.Errorf("palisade %s %s changes more:\n%s", c.edit, c.change, notes)
		}
		f.beforePut <- func() { f.expect(cli.ExitOK, c.edit+" "+c.undo, "") }
		f.expect(cli.ExitRefused, c.edit+" "+c.change, "somebody else changed")
	}
	if after := f.stored(); !slices.Equal(before, after) {
		t.Errorf("after the changes were undone:\n%v\nwant\n%v", after, before)
	}

	f.expect(cli.ExitOK, "notify recipients edit ann --secret-file secret", "secret: replaced")
	f.expect(cli.ExitOK, "neutron edit clouds.yaml", "Neutron:\n  credential: replaced")
	f.expect(cli.ExitOK, "policy edit p --lasts 2h --dry-run", "nothing was changed")
	f.expect(cli.ExitOK, "policy edit p --lasts 1h", "already had these values")
	for _, line := range []string{
		"policy edit p", "policy edit p --reset dry-run", "policy edit p --vm web --reset vm", "policy edit p --vm=",
		"notify rules edit r --reset events", "notify recipients edit ann --reset secret",
	} {
		f.expect(cli.ExitUsage, line, "")
	}

	f.beforePut <- func() { f.expect(cli.ExitOK, "quota extend web 1GB", "") } // changes the revision, but not the terms
	f.expect(cli.ExitOK, "quota edit web --day 16", "day: 15 -> 16")
	f.beforePut <- func() { f.expect(cli.ExitOK, "notify rules rm r", "") }
	f.expect(cli.ExitRefused, "notify rules edit r --days sun", "")

	f.beforePut <- func() { f.expect(cli.ExitOK, "policy edit p --lasts 3h", "") }
	if out, _ := f.expect(cli.ExitOK, "policy set p --step drop", "vm: vm-1 -> (not set)"); out != "policy p is set\n" {
		t.Errorf("a script reads %q", out)
	}
	if _, notes := f.expect(cli.ExitOK, "policy set p --step reject -o json", ""); notes != "" {
		t.Errorf("beside JSON, set prints %q", notes)
	}

	f.Apply(fsm.PutObject{Kind: shared.Policies.Name(), ID: "old", Data: `{"mode":"act","steps":[{"kind":"drop"}],"generation":1}`})
	f.expect(cli.ExitOther, "policy edit old --lasts 2h", "would also act on newer kinds")
	f.expect(cli.ExitOK, "policy edit old --lasts 2h --reset on", "-> 2h")
}

// onTerminal runs a command on a pseudo-terminal on which the user types an answer.
func (f *editFleet) onTerminal(line, answer string) (code int, screen string) {
	must := func(err error) {
		if err != nil {
			f.t.Fatal(err)
		}
	}
	keyboard, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	must(err)
	defer keyboard.Close()
	must(unix.IoctlSetPointerInt(int(keyboard.Fd()), unix.TIOCSPTLCK, 0))
	number, err := unix.IoctlGetInt(int(keyboard.Fd()), unix.TIOCGPTN)
	must(err)
	tty, err := os.OpenFile("/dev/pts/"+strconv.Itoa(number), os.O_RDWR|unix.O_NOCTTY, 0)
	must(err)
	_, err = keyboard.WriteString(answer + "\n")
	must(err)
	var printed bytes.Buffer
	var reader sync.WaitGroup
	reader.Go(func() { _, _ = io.Copy(&printed, keyboard) }) // it ends with EIO when the terminal is closed
	stdin := os.Stdin
	os.Stdin = tty
	code = run(f.t.Context(), append(strings.Fields(line), "--socket", f.socket), tty, tty)
	os.Stdin = stdin
	tty.Close()
	reader.Wait()
	return code, printed.String()
}

func TestSetAsksOnATerminalBeforeItWidens(t *testing.T) {
	f := newEditFleet(t)
	for _, c := range editCases {
		if code, screen := f.onTerminal(c.set, "n"); code != cli.ExitOK {
			t.Errorf("palisade %s changes nothing, but: %s", c.set, screen)
		}
	}
	policy, index := editCases[0].set, f.View().Index()
	for line, want := range map[string]string{
		"policy set p --step drop":                       "vm: vm-1 -> (not set), because --vm is left out",
		policy + " --on scan":                            "on: mail -> mail, scan",
		policy + " --max-vms 4":                          "max_vms: 3 -> 4",
		"quota set web 2TB":                              "day: 15 -> 1",
		"notify rules set r --events block_set --to ann": "owners: acme -> (not set)",
	} {
		if code, screen := f.onTerminal(line, ""); code != cli.ExitOther || !strings.Contains(screen, want) || f.View().Index() != index {
			t.Errorf("palisade %s: exit code %d, want no write, and %q in:\n%s", line, code, want, screen)
		}
	}
	for _, c := range [][2]string{{policy + " --mode propose --max-vms 1", "n"}, {policy, "y"}, {"policy set p --step drop --yes", "n"}} {
		code, screen := f.onTerminal(c[0], c[1])
		if code != cli.ExitOK || !strings.Contains(screen, "changed policy p") || strings.Contains(screen, "[y/N]") != (c[1] == "y") {
			t.Errorf("palisade %s: exit code %d:\n%s", c[0], code, screen)
		}
	}
	f.beforePut <- func() { f.expect(cli.ExitOK, "quota edit web --day 20", "") }
	if code, screen := f.onTerminal("quota set web 2TB", "y"); code != cli.ExitRefused {
		t.Errorf("a change during the question was overwritten: %s", screen)
	}
}

func TestAVMWithoutAQuotaPointsToItsAccount(t *testing.T) {
	f := newEmptyEditFleet(t)
	f.expect(cli.ExitOK, "upgrade finish", "")
	f.expect(cli.ExitOK, "vm set web --owner acme", "")
	if _, note := f.expect(cli.ExitRefused, "quota extend web 1GB", "has no quota"); strings.Contains(note, "account has one") {
		t.Errorf("without any quota, the error is %q", note)
	}
	f.expect(cli.ExitOK, "quota set acme 1TB --account", "")
	f.expect(cli.ExitRefused, "quota extend web 1GB", "its account has one")
}
