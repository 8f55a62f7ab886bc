package test

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"net/smtp"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/feature/notify/channel/postfixtest"
	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/internal/testutil/wait"
	"github.com/palisade/palisade/test/internal/command"
	"github.com/palisade/palisade/test/rig"
)

// startMailbox sets up Postfix by the code blocks of docs/guides/reports.md, in which only paths and URLs are replaced. shell runs further
// commands like those blocks.
func startMailbox(t *testing.T, r *rig.Rig) (server *postfixtest.Server, shell func(script string) string) {
	t.Helper()
	dir, node := postfixtest.Dir(t), r.Nodes()[0]
	command.Must(t, "install", "-m", "755", r.Binary(node.Name), dir+"/palisade")
	free, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil || free.Close() != nil {
		t.Fatal(err)
	}
	server = &postfixtest.Server{
		Dir: dir, Address: free.Addr().String(),
		Settings: "mydestination = localhost\nalias_maps = hash:" + dir + "/aliases\nalias_database = $alias_maps\nbiff = no\n" +
			"virtual_mailbox_maps = inline:{abuse-copy@example.com=all/}\ndefault_transport = error\nsmtpd_peername_lookup = no",
		Command: func(ctx context.Context, argv ...string) (*exec.Cmd, error) {
			return exec.CommandContext(ctx, argv[0], argv[1:]...), nil
		},
	}
	server.Start(t)
	local := strings.NewReplacer("/etc/postfix", dir+"/conf", "/etc/", dir+"/", "/usr/bin", dir,
		"https://node-1:8440", node.API, "https://node-2:8440", node.API)
	shell = func(script string) string {
		return command.Must(t, "env", "-C", dir, "MAIL_CONFIG="+dir+"/conf", "PATH="+dir+":"+os.Getenv("PATH"),
			"PALISADE_SOCKET="+node.Socket, "sh", "-ec", local.Replace(script))
	}
	awaitOutput(t, r, shell, "cat data/log || true", "daemon started")
	page := sectionOf(t, "../docs/guides/reports.md", "Postfix")
	for _, block := range regexp.MustCompile("(?s)```(?:sh|\n# (\\S+))\n(.*?)```").FindAllStringSubmatch(page, -1) {
		file, lines := block[1], block[2]
		if file != "" {
			lines = "cat >> " + file + " <<'END'\n" + lines + "END"
		}
		shell(lines)
	}
	awaitOutput(t, r, shell, "cat data/log", "reload --")
	return server, shell
}

func awaitOutput(t *testing.T, r *rig.Rig, shell func(string) string, script, want string) {
	t.Helper()
	r.Eventually(t, script+" prints "+want, func() error {
		out := shell(script)
		return errorUnless(strings.Contains(out, want), out)
	})
}

func TestSlowTheMailboxOfTheManualKeepsACopy(t *testing.T) {
	t.Parallel()
	testenv.NeedPrograms(t, "postfix")
	r := newLab(t, fleet.Options{Nodes: 1, GuestsPerNode: 1}).Rig
	server, shell := startMailbox(t, r)
	send := func(name string) {
		mail := fmt.Appendf(nil, "From: %[1]s@example.net\r\nSubject: %[1]s\r\n\r\nPlease stop.\r\n", name)
		if err := smtp.SendMail(server.Address, nil, name+"@example.net", []string{"abuse@example.com"}, mail); err != nil {
			t.Fatal(err)
		}
		r.Eventually(t, "the copy arrives", func() error { return errorUnless(slices.Contains(server.Mails(t), name), shell("cat data/log")) })
	}
	send("first")
	awaitOutput(t, r, shell, "palisade report ls", "first@example.net")

	shell("palisade token rm mailbox")
	send("second")
	awaitOutput(t, r, shell, "cat data/log", "status=deferred")

	shell("palisade token create next --role reporter --expires +20d > /etc/postfix/palisade.token")
	awaitOutput(t, r, shell, "postqueue -f; palisade report ls", "second@example.net")
	awaitOutput(t, r, shell, "palisade status || true", "the token next")
	if copies := server.Mails(t); len(copies) != 2 {
		t.Errorf("the mailbox has %q, want each mail once", copies)
	}
}

// largeMails returns mails near the size limit, with the reason that their reports must give.
func largeMails() map[string]string {
	head := func(sender int) string { // one sender's share of the store would not hold them all
		return fmt.Sprintf("From: a@sender%d.example\nSubject: x\nContent-Type: multipart/mixed; boundary=b\n\n--b\n", sender)
	}
	var table strings.Builder
	for i := range 15_000 {
		fmt.Fprintf(&table, "2026-01-01T10:00:00Z,2001:db8::%x,%s\n", 1+i%4900, strings.Repeat("x", 900))
	}
	mails := map[string]string{
		head(3) + strings.Repeat("a:\n", 4_900_000) + "\nx\n--b--\n":                           "exceeds a limit",
		head(4) + "Content-Type: text/csv\n\ntimestamp,ip,note\n" + table.String() + "--b--\n": "no VM has had",
	}
	for i := range 2 {
		mails[head(i)+"Content-Type: image/png\n\n"+strings.Repeat(strconv.Itoa(i), 14_900_000)+"\n--b--\n"] = "names no address"
	}
	return mails
}

func memoryMiB(t *testing.T, n fleet.Node, field string) int {
	t.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.Agent.PID))
	_, value, _ := strings.Cut(string(status), field+":")
	var kib int
	if _, errScan := fmt.Sscan(value, &kib); errScan != nil {
		t.Fatalf("%s: %s: %v, %v", n.Name, field, err, errScan)
	}
	return kib >> 10
}

// The limit includes storing the mails, and replicating them to the other node.
func TestSlowLargeMailsAddAtMost100MiB(t *testing.T) {
	t.Parallel()
	r := newLab(t, fleet.Options{Nodes: 2, GuestsPerNode: 1, Config: "[report]\nmax_bytes = 2_000_000_000\n"}).Rig
	before := map[string]int{}
	for _, n := range r.Nodes() {
		before[n.Name] = memoryMiB(t, n, "VmRSS")
	}
	mails := largeMails()
	var senders sync.WaitGroup
	for mail, want := range mails {
		senders.Go(func() {
			var taken struct{ Report struct{ Why string } }
			err := r.Clients["node-1"].Upload(t.Context(), "/v1/reports", bytes.NewReader([]byte(mail)), &taken)
			if err != nil || !strings.Contains(taken.Report.Why, want) {
				t.Errorf("the report says %q, want %q: %v", taken.Report.Why, want, err)
			}
		})
	}
	senders.Wait()
	wait.Poll{Pause: 500 * time.Millisecond, Limit: 3 * wait.Patience}.Succeeds(t, "all nodes have all originals", func() error {
		found, _ := command.Try("find", r.Dir(), "-path", "*report-originals*", "-size", "+10M", "!", "-name", ".*")
		return errorUnless(strings.Count(found, "\n") == len(before)*len(mails), found)
	})
	for _, n := range r.Nodes() {
		grown := memoryMiB(t, n, "VmHWM") - before[n.Name]
		t.Logf("%s has grown by %d MiB", n.Name, grown)
		if grown > 100 {
			t.Error("want at most 100 MiB")
		}
	}
}
