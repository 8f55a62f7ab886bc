package test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/deploy/fleet/mariadb"
	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/test/internal/command"
)

// whmcsTables has the columns of WHMCS that the recipe reads. Only billing knows the address 10.90.77.1. The services from 100 on are
// for VMs that don't run.
//
//nolint:dupword,misspell // SQL, with the names of WHMCS
const whmcsTables = `CREATE DATABASE whmcs CHARACTER SET utf8mb4; USE whmcs;
CREATE TABLE tblclients (id INT, firstname TEXT, lastname TEXT, email TEXT);
CREATE TABLE tblhosting (id INT, userid INT, packageid INT, domainstatus TEXT, dedicatedip TEXT, assignedips TEXT);
CREATE TABLE tblcustomfields (id INT, type TEXT, fieldname TEXT);
CREATE TABLE tblcustomfieldsvalues (fieldid INT, relid INT, value TEXT);
INSERT INTO tblcustomfields VALUES (1, 'product', 'vmid'), (2, 'client', 'vmid');
INSERT INTO tblclients VALUES (42, 'Ann', 'Müller', 'ann@example.com'), (43, 'Bob', 'Lee', 'bob@example.com');
INSERT INTO tblhosting VALUES (17, 42, 3, 'Suspended', '10.90.77.1', '10.90.77.2\r\n10.90.77.3'), (18, 43, 4, 'Active', '', NULL),
	(19, 43, 3, 'Terminated', '', '');
INSERT INTO tblcustomfieldsvalues VALUES (1, 17, 'vm101'), (1, 18, 'vm102'), (1, 19, 'vm101'), (2, 18, 'a field of client 18');
INSERT INTO tblclients SELECT seq, 'A', 'Client', CONCAT(seq, '@example.com') FROM seq_100_to_107;
INSERT INTO tblhosting SELECT seq, seq, 3, 'Active', '', '' FROM seq_100_to_107;
INSERT INTO tblcustomfieldsvalues SELECT 1, seq, CONCAT('off-', seq) FROM seq_100_to_107;`

// billingDatabase starts MariaDB with whmcsTables, and returns its socket.
func billingDatabase(t *testing.T, l *lab) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "db") //nolint:usetesting // the path of a socket must be short
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	if err := mariadb.Create(t.Context(), dir, ""); err != nil {
		t.Fatal(err)
	}
	argv := mariadb.Command(dir)
	server := exec.CommandContext(t.Context(), argv[0], argv[1:]...)
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Wait() }) // the end of the test kills it
	socket := "--socket=" + mariadb.Socket(dir)
	l.Eventually(t, "MariaDB answers", func() error { return exec.CommandContext(t.Context(), "mysql", socket, "-e", "SELECT 1").Run() })
	command.Must(t, "mysql", socket, "--default-character-set=utf8mb4", "-e", whmcsTables)
	return socket
}

// TestSlowTheRecipeForATable follows the first recipe of docs/guides/panels.md, from MariaDB to packets. Only its paths and its network
// are replaced.
func TestSlowTheRecipeForATable(t *testing.T) {
	t.Parallel()
	testenv.NeedPrograms(t, "mariadbd", "mysql")
	l := newLab(t, fleet.Options{Nodes: 1, GuestsPerNode: 2})
	n, dir, socket := l.Nodes()[0], t.TempDir(), billingDatabase(t, l)
	elsewhere := strings.NewReplacer("/etc/palisade", dir, "/run/palisade-services", dir+"/services", "203.0.113.0/24", "10.90.0.0/16")
	shell := func(script string) (string, error) {
		prelude := fmt.Sprintf(`palisade() { %s --socket %s "$@"; }; mysql() { command mysql %s "$@"; }; `, l.Binary(n.Name), n.Socket, socket)
		out, err := exec.CommandContext(t.Context(), "sh", "-ec", prelude+elsewhere.Replace(script)).CombinedOutput()
		return string(out), err
	}
	run := func(script string) string {
		t.Helper()
		out, err := shell(script)
		if t.Log(out); err != nil {
			t.Fatalf("%s: %v", script, err)
		}
		return out
	}
	const page, heading = "../docs/guides/panels.md", "Report by a table"
	section := sectionOf(t, page, heading)
	query := regexp.MustCompile("(?s)```sql\n(.*?)```").FindStringSubmatch(section)
	cronLine := regexp.MustCompile(`\n\*/5 \* \* \* \* root (.*)\n`).FindStringSubmatch(section)
	if query == nil || cronLine == nil {
		t.Fatal("the recipe lacks its query or its line for cron")
	}
	if err := os.WriteFile(filepath.Join(dir, "services.sql"), []byte(query[1]), 0o600); err != nil {
		t.Fatal(err)
	}
	setStatus := func(status, where string) {
		command.Must(t, "mysql", socket, "whmcs", "-e", "UPDATE tblhosting SET domainstatus = '"+status+"' WHERE "+where)
	}
	showsPage := func(whose string) {
		t.Helper()
		l.Eventually(t, "visitors of "+whose+" get the page", func() error {
			out, err := l.Exec(t.Context(), fleet.Outside, "sh", "-c", "ip neigh flush to 10.90.77.1; curl -sSm2 --noproxy '*' http://10.90.77.1/")
			return errorUnless(strings.Contains(strings.ToLower(string(out)), "suspended"), fmt.Sprint(string(out), err))
		})
	}
	run("for n in $(seq 100 107); do palisade vm set off-$n --create; done")
	if out, err := l.Exec(t.Context(), "guest1", "ip", "address", "add", "10.90.77.1/16", "dev", "eth0"); err != nil {
		t.Fatal(string(out), err)
	}

	run(commandsOf(t, page, heading))
	showsPage("the debtor")
	f, began := l.Flows(t), time.Now()
	debtor, payer := f.UDP("guest1", fleet.Outside), f.UDP("guest2", fleet.Outside)
	f.Passing(payer)
	f.Silent(debtor, began)
	if account := run("palisade account show 42"); !strings.Contains(account, "Ann Müller") {
		t.Errorf("the contact data is missing: %s", account)
	}

	setStatus("Suspended", "domainstatus = 'Active'")
	if out, err := shell(cronLine[1]); err == nil || !strings.Contains(out, "palisade billing admit unix:0") {
		t.Errorf("a wrong table: %v\n%s", err, out)
	}
	setStatus("Active", "id NOT IN (17, 19)")
	setStatus("Cancelled", "id = 17")
	run(cronLine[1])
	f.Silent(debtor, began)

	setStatus("Active", "id = 17")
	run(cronLine[1])
	f.Passing(debtor)
	f.Lossless(payer)

	setStatus("Suspended", "id = 17")
	run(cronLine[1])
	if err := l.StopGuest(t.Context(), "vm101"); err != nil {
		t.Fatal(err)
	}
	showsPage("a debtor whose VM is stopped")
}
