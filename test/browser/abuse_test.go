package browser

import (
	"context"
	"fmt"
	"io"
	"mime/quotedprintable"
	"net"
	"net/http"
	"net/smtp"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/feature/notify/channel/postfixtest"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/testutil/nstest"
	"github.com/palisade/palisade/test/rig"
)

// abuseDesk is a fleet with a mailbox for reports, and a mail server with the mailboxes of its customers.
type abuseDesk struct {
	*rig.Rig
	t            *testing.T
	inbox, posts *postfixtest.Server
}

func (d *abuseDesk) run(args ...string) string {
	d.t.Helper()
	out, err := d.Palisade(d.t.Context(), args...)
	if err != nil {
		d.t.Fatal(err)
	}
	return out
}

// prints waits until the output of a command matches.
func (d *abuseDesk) prints(pattern string, args ...string) {
	d.t.Helper()
	d.Within(d.t, 2*time.Minute, fmt.Sprintf("palisade %v prints %s", args, pattern), func() error {
		out, err := d.Palisade(d.t.Context(), args...)
		if err == nil && !regexp.MustCompile(pattern).MatchString(out) {
			err = fmt.Errorf("it prints\n%s", out)
		}
		return err
	})
}

// connectMailbox starts Postfix with the alias of the manual. Its command runs as nobody, with a token of the scope reporter.
func (d *abuseDesk) connectMailbox() {
	dir := postfixtest.Dir(d.t)
	for name, from := range map[string]string{"palisade": d.Binary("node-1"), "ca.pem": d.CAFile()} {
		if out, err := exec.CommandContext(d.t.Context(), "install", "-m", "755", from, filepath.Join(dir, name)).CombinedOutput(); err != nil {
			d.t.Fatal(err, string(out))
		}
	}
	token := regexp.MustCompile(`(?m)^\S{30,}$`).FindString(d.run("token", "create", "mailbox", "--role", "reporter"))
	alias := fmt.Sprintf(`abuse "|%[1]s/palisade report add - --server %[2]s --ca %[1]s/ca.pem --token-file %[1]s/token --retry-for 1s"`,
		dir, d.Nodes()[0].API)
	for name, text := range map[string]string{"token": token, "aliases": alias + "\n"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			d.t.Fatal(err)
		}
	}
	free := listen(d.t)
	d.inbox = &postfixtest.Server{
		Dir: dir, Address: free.Addr().String(),
		Settings: "mydestination = hoster.example\nalias_maps = texthash:" + dir + "/aliases\nbiff = no\n" +
			"queue_run_delay = 1s\nminimal_backoff_time = 8s\nmaximal_backoff_time = 8s", // a retry that finds the mail still locked waits a minute
		Command: func(ctx context.Context, argv ...string) (*exec.Cmd, error) {
			return exec.CommandContext(ctx, argv[0], argv[1:]...), nil
		},
	}
	_ = free.Close()
	d.inbox.Start(d.t)
	d.t.Cleanup(func() {
		if log, _ := os.ReadFile(filepath.Join(dir, "data/log")); d.t.Failed() {
			d.t.Logf("the end of Postfix's log:\n%s", log[max(0, len(log)-2000):])
		}
	})
}

// report mails a line of sshd's log about a guest to the abuse mailbox.
func (d *abuseDesk) report(guest string, at time.Time) {
	d.t.Helper()
	mail := fmt.Sprintf("From: watchdog@victim.example\r\nSubject: brute force from your network\r\n\r\n"+
		"%s sshd[4711]: Failed password for root from %s port 40404 ssh2\r\n", at.Format(time.RFC3339), address(d.t, d.Rig, guest))
	d.Eventually(d.t, "Postfix takes the report", func() error {
		return smtp.SendMail(d.inbox.Address, nil, "watchdog@victim.example", []string{"abuse@hoster.example"}, []byte(mail))
	})
}

// mailsTo returns all mails to a customer as one text.
func (d *abuseDesk) mailsTo(customer string) string {
	var all strings.Builder
	files, _ := filepath.Glob(filepath.Join(d.posts.Dir, "mail", customer, "new/*"))
	for _, name := range files {
		data, _ := os.ReadFile(name)
		_, body, _ := strings.Cut(string(data), "\n\n")
		text, _ := io.ReadAll(quotedprintable.NewReader(strings.NewReader(body)))
		all.Write(text)
	}
	return all.String()
}

func listen(t *testing.T) net.Listener {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ln.Close() })
	return ln
}

// forward lets the browser reach a port in a node's namespace, and returns the URL.
func forward(t *testing.T, node fleet.Node, port string) string {
	ln := listen(t)
	go func() {
		for {
			outer, err := ln.Accept()
			if err != nil {
				return
			}
			go func() {
				defer outer.Close()
				var inner net.Conn
				if (nstest.NS{Name: node.Netns}).Do(func() (err error) { inner, err = net.Dial("tcp", "127.0.0.1:"+port); return err }) != nil {
					return
				}
				go func() { _, _ = io.Copy(inner, outer); _ = inner.Close() }()
				_, _ = io.Copy(outer, inner)
			}()
		}
	}()
	return "https://" + ln.Addr().String()
}

// guess makes a guest begin 120 connections a minute to the SSH port of the outside host. arrived counts them there.
func (d *abuseDesk) guess(guest string) (arrived func() int, stop func()) {
	const script = "add table inet count; add counter inet count ssh; add chain inet count in { type filter hook input priority 0; }; " +
		"add rule inet count in tcp dport 22 counter name ssh"
	if _, err := d.Exec(d.t.Context(), fleet.Outside, "nft", script); err != nil {
		d.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(d.t.Context())
	cmd, err := d.Command(ctx, guest, "bash", "-c",
		fmt.Sprintf("while :; do timeout 0.3 bash -c 'exec 3<>/dev/tcp/%s/22' 2>/dev/null & sleep 0.5; done", d.OutsideAddresses()[0]))
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		d.t.Fatal(err)
	}
	stop = func() { cancel(); _ = cmd.Wait() }
	d.t.Cleanup(stop)
	return func() (packets int) {
		out, err := d.Exec(d.t.Context(), fleet.Outside, "nft", "list counter inet count ssh")
		if _, counted, _ := strings.Cut(string(out), "packets "); err == nil {
			_, err = fmt.Sscan(counted, &packets)
		}
		if err != nil {
			d.t.Fatal(err)
		}
		return packets
	}, stop
}

// TestSlowFromAReportToAQuietVM follows a true report from the mailbox to the end of its case, in which no member of the staff takes part.
// A forged report, and one from before a VM was sold, restrict nobody and are told to nobody.
//
//test:long it waits for a whole case, and other tests have its single steps
func TestSlowFromAReportToAQuietVM(t *testing.T) {
	d := &abuseDesk{t: t, Rig: own(t, fleet.Options{Nodes: 1, GuestsPerNode: 3,
		Config: "[sense]\ncounters = \"tc\"\n[notify]\nallow = [\"10.90.0.0/16\"]\n[customer]\nlisten = \"127.0.0.1:8443\"\n"})}
	d.connectMailbox()
	outside := d.OutsideAddresses()[0].String()
	d.posts = &postfixtest.Server{
		Dir: postfixtest.Dir(t), Address: outside + ":25",
		Settings: "virtual_mailbox_maps = inline:{alice@example.com=alice/, bob@example.com=bob/, buyer@example.com=buyer/, staff@example.com=staff/}",
		Command: func(ctx context.Context, argv ...string) (*exec.Cmd, error) {
			return d.Command(ctx, fleet.Outside, argv...)
		},
	}
	d.posts.Start(t)
	site := forward(t, d.Nodes()[0], "8443")
	d.run("account", "site", "--url", site, "--name", "Example Hosting", "--contact", "support@example.net")
	d.run("notify", "channels", "set", "mail", "smtp+plain://"+outside+":25", "--from", "palisade@example.com")
	for _, who := range []string{"alice", "bob", "buyer", "staff"} {
		d.run("notify", "recipients", "set", who, "--email", who+"@example.com")
		rule := []string{"notify", "rules", "set", who, "--events", "incident,incident_over", "--to", who}
		if who != "staff" {
			rule = append(rule, "--owners", who)
		}
		d.run(rule...)
	}
	for guest, owner := range map[string]string{"guest1": "alice", "guest2": "bob", "guest3": "seller"} {
		d.run("vm", "set", guest, "--owner", owner)
	}
	d.run("quota", "set", "guest1", "2TB")
	d.run("incident", "thresholds", "--vm", "guest1", "guessing=0")
	d.run("report", "settings", "--quiet", "20s")
	d.run("policy", "set", "reports", "--on", "report_guessing", "--mode", "act", "--step", "+10s abused", "--trial")
	beforeSale := time.Now()

	// The fleet is down when the forged report comes.
	if err := d.KillAgent(t.Context(), "node-1", syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	d.report("guest2", time.Now())
	d.Eventually(t, "Postfix keeps the report", func() error {
		if log, err := os.ReadFile(filepath.Join(d.inbox.Dir, "data/log")); err != nil || !strings.Contains(string(log), "status=deferred") {
			return fmt.Errorf("its log has %s (%w)", log, err)
		}
		return nil
	})
	if err := d.StartAgent(t.Context(), "node-1"); err != nil {
		t.Fatal(err)
	}
	d.prints(`guest2 of bob +(not seen|counts can't decide)`, "report", "ls")

	d.run("incident", "thresholds", "--vm", "guest1", "guessing=50") // the VM has no past, so only its ceiling confirms a report
	arrived, stop := d.guess("guest1")
	d.Within(t, 2*time.Minute, "the victim has enough", func() error {
		if n := arrived(); n < 75 {
			return fmt.Errorf("%d connections", n)
		}
		return nil
	})
	d.report("guest1", time.Now())
	d.prints(`guest1 .* report_guessing +confirmed: \d+ connections to SSH`, "incident", "ls")
	d.prints(`blocked +by b1: tcp/22, tcp/3389 out closed`, "vm", "show", "guest1")
	if _, err := d.Clients["node-1"].BlockReceipts(t.Context(), "b1", 20*time.Second); err != nil {
		t.Fatal(err)
	}
	whenClosed := arrived()

	var link string
	d.Eventually(t, "the customer has a mail with his link", func() error {
		mails := d.mailsTo("alice")
		if link = regexp.MustCompile(`/c/[\w-]+`).FindString(mails); link == "" || !strings.Contains(mails, "If this continues") {
			return fmt.Errorf("he has %q", mails)
		}
		return nil
	})
	b := open(t, d.Rig, "node-1")
	b.base = site
	b.size(390, 844, true)
	b.go_(link + "?lang=ru")
	b.until("the page is in Russian", says("h1", "guest1 в сети, но часть трафика заблокирована"))
	b.go_(link)
	for _, text := range []string{"Example Hosting", "outgoing ports are closed: TCP 22 (SSH), 3389 (RDP)", "connections to SSH and RDP",
		"of 2 TB used"} {
		b.until("the page has "+text, says("body", text))
	}
	b.until("it names no reporter, policy or other customer, and has no script",
		`!/victim|policy|guest2|guest3/.test(document.documentElement.outerHTML) && !document.scripts.length`)
	b.fits("the customer's page", 390)
	d.prints(`dropped ([7-9]\d|\d{3}) packets`, "block", "show", "b1") // the guest has tried for longer than a case needs to be quiet
	d.prints(`goes on +guest1 .*report_guessing`, "incident", "ls")
	if n := arrived(); n != whenClosed {
		t.Errorf("%d connections have reached the victim through the block", n-whenClosed)
	}

	stop()
	b.click("I have fixed it")
	b.until("the page thanks him", says("main", "We will watch the VM"))
	d.prints(`lifted`, "block", "show", "b1")
	b.go_(link)
	b.until("he is online", says("h1", "guest1 is online"))
	d.Within(t, 2*time.Minute, "the case ends", func() error {
		if mails := d.mailsTo("alice"); !strings.Contains(mails, "closed: reported brute force") {
			return fmt.Errorf("he has %q", mails)
		}
		return nil
	})
	d.Eventually(t, "the staff are told of the fix and of the case's end", func() error {
		mails := d.mailsTo("staff")
		if !strings.Contains(mails, "the customer says that they have fixed it") || !strings.Contains(mails, "closed: reported brute force") {
			return fmt.Errorf("they have %q", mails)
		}
		return nil
	})
	if mails := d.mailsTo("staff"); strings.Contains(mails, "/c/") {
		t.Errorf("the staff have the customer's signed URL: %q", mails)
	}
	b.quiet()

	d.run("vm", "set", "guest3", "--owner", "buyer")
	d.report("guest3", beforeSale)
	d.prints(`guest3 of seller +former owner|unclear`, "report", "ls") // unclear if the sale was within a minute
	var blocks struct{ Items []client.Block }
	if err := d.Call(t.Context(), "node-1", http.MethodGet, "/v1/blocks?state=active", nil, &blocks); err != nil || len(blocks.Items) > 0 {
		t.Errorf("active blocks: %+v, %v", blocks.Items, err)
	}
	if mails := d.mailsTo("bob") + d.mailsTo("buyer"); mails != "" {
		t.Errorf("customers who have done nothing were told: %s", mails)
	}
}
