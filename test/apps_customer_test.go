package test

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/deploy/fleet/mariadb"
)

// phpShop keeps logins in files. Each visit of a user who has logged in adds a row, and shows how many there are. It keeps its connection
// to the database.
const phpShop = `<?php
if ($_SERVER["REQUEST_URI"] == "/") exit("up");
session_start();
if ($_SERVER["REQUEST_URI"] == "/login") exit($_SESSION["user"] = "ann");
if (!isset($_SESSION["user"])) exit("logged out");
$db = new PDO("mysql:host=db;dbname=shop", "shop", "", [PDO::ATTR_PERSISTENT => true]);
if ($_SERVER["REQUEST_URI"] == "/connection") exit("number " . $db->query("SELECT CONNECTION_ID()")->fetchColumn());
$db->exec("INSERT INTO orders () VALUES ()");
echo $db->query("SELECT COUNT(*) FROM orders")->fetchColumn();
`

const phpMigration = `<?php
(new PDO("mysql:host=" . ($argv[2] ?? "db") . ";dbname=shop", "shop", "", [PDO::ATTR_TIMEOUT => 20]))->exec($argv[1]);
`

func phpImage(t *testing.T) string {
	t.Helper()
	dir, err := exec.CommandContext(t.Context(), "php", "-r", "echo ini_get('extension_dir');").Output()
	if err != nil {
		t.Fatal(err)
	}
	var extensions []string
	for _, name := range []string{"pdo", "mysqlnd", "pdo_mysql"} {
		extensions = append(extensions, filepath.Join(string(dir), name+".so"))
	}
	settings := "session.save_path=/tmp\nextension=" + strings.Join(extensions, "\nextension=") + "\n"
	return debianImage(t, "shop", []string{"/usr/bin/php", "-c", "/php.ini", "-S", "0.0.0.0:8080", "/shop.php"},
		map[string]string{"shop.php": phpShop, "migrate.php": phpMigration, "php.ini": settings},
		append(extensions, "/usr/share/zoneinfo/UTC")...)
}

// customer gives an account a quota and a token. It returns a function that runs commands with that token, from the internet.
func (l *lab) customer(t *testing.T, account, listener string) func(args ...string) (string, error) {
	t.Helper()
	l.palisade(t, "app", "quota", account, "--apps", "1", "--cpu", "1", "--memory", "1GiB", "--disk", "1GiB")
	token := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(token, []byte(l.palisade(t, "account", "token", "create", account)), 0o600); err != nil {
		t.Fatal(err)
	}
	return func(args ...string) (string, error) {
		c, err := l.Command(t.Context(), fleet.Outside,
			append([]string{l.Binary("node-1"), "--server", listener, "--ca", l.CAFile(), "--token-file", token}, args...)...)
		if err != nil {
			return "", err
		}
		out, err := c.CombinedOutput()
		return string(out), err
	}
}

// moveWhileSending migrates a VM. It sends from a linked port to the app's network before its new hypervisor reports that it runs.
func (l *lab) moveWhileSending(t *testing.T, vm fleet.Guest, to string) {
	t.Helper()
	sent := l.counter(t, vm.Name, "ip sent { chain c { type filter hook output priority 0; tcp sport 3307 counter; }; }")
	if err := l.Tell(vm.Name, to, "incoming"); err != nil {
		t.Fatal(err)
	}
	l.Eventually(t, to+" is ready for the VM", func() error {
		var now struct{ Migration struct{ Phase string } }
		err := l.Call(t.Context(), to, "GET", "/v1/vms/"+vm.VM, nil, &now)
		return errors.Join(err, errorUnless(now.Migration.Phase == "armed", "not yet"))
	})
	if _, _, err := l.MoveWire(t.Context(), vm.Name, to); err != nil {
		t.Fatal(err)
	}
	if out, _ := l.Exec(t.Context(), vm.Name, "nc", "-z", "-w", "2", "-p", "3307", "10.64.1.200", "9"); sent() == 0 {
		t.Fatalf("the VM has sent nothing: %s", out)
	}
	if err := errors.Join(l.Tell(vm.Name, to, "running"), l.Forget(vm.Name, vm.Node)); err != nil {
		t.Fatal(err)
	}
	l.AwaitOn(t, vm.Name, to)
}

// TestSlowACustomerRunsAShopWithHisOwnDatabase: a PHP site with two copies, whose MariaDB is on the customer's VM, deployed with his token.
func TestSlowACustomerRunsAShopWithHisOwnDatabase(t *testing.T) {
	l := newLab(t, fleet.Options{Nodes: 2, GuestsPerNode: 1, Config: appsConfig + "[customer]\nlisten = \":8443\"\n"})
	l.lend(t, "front", "one", "two")
	vm, image, data := l.guest(t, l.guestOn(t, "node-1")), phpImage(t), t.TempDir()
	l.api(t, "PUT", "/v1/vms/"+vm.VM, map[string]string{"owner": "ann"}, nil)
	const setup = "CREATE DATABASE shop;\nCREATE USER shop@'10.64.1.%';\nGRANT ALL ON shop.* TO shop@'10.64.1.%';\n" // the first app's network
	if err := mariadb.Create(t.Context(), data, setup); err != nil {
		t.Fatal(err)
	}
	l.background(t, vm.Name, mariadb.Command(data, "--skip-networking=0")...)
	l.Eventually(t, "the database listens", func() error {
		_, err := l.Exec(t.Context(), vm.Name, "nc", "-z", "127.0.0.1", "3306")
		return err
	})
	leaked := l.counter(t, fleet.Outside, "ip leak { chain c { type filter hook prerouting priority 0; tcp sport 3306-3307 counter; }; }")
	listener := "https://" + l.Nodes()[1].Addresses[0] + ":8443"
	ann, bob := l.customer(t, "ann", listener), l.customer(t, "bob", listener)
	migration := func(sql string) string { return "/usr/bin/php -c /php.ini /migrate.php '" + sql + "'" }
	out, err := ann("app", "run", image, "--app-hosts", "2", "--cpu", "0.3", "--memory", "128MiB", "--disk", "64MiB",
		"--connect", "db="+vm.Name+":3306", "--connect", "db="+vm.Name+":3307", "--before", migration("CREATE TABLE orders (id SERIAL)"))
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	l.awaitBacks(t, "shop", 2)
	site, jar, rows := strings.TrimSpace(out[strings.LastIndex(out, "http://"):]), filepath.Join(t.TempDir(), "cookies"), 0
	visit := func(path string) string {
		return l.inside(t, fleet.Outside, "curl", "-sS", "--max-time", "30", "-b", jar, "-c", jar, site+path)
	}
	order := func(when string) {
		t.Helper()
		for range 6 {
			if rows++; visit("order") != strconv.Itoa(rows) {
				t.Fatalf("%s: order %d is missing; now the site says %q\n%s", when, rows, visit("order"), l.palisade(t, "app", "logs", "shop"))
			}
		}
	}
	visit("login")
	order("with two copies")
	before := visit("connection")
	l.moveWhileSending(t, vm, "node-2")
	moved := time.Now()
	if after := visit("connection"); after != before || !strings.HasPrefix(after, "number ") {
		t.Errorf("the connection to the database was %q before the migration, and is %q now", before, after)
	}
	t.Logf("the first answer came %v after the migration", time.Since(moved))
	order("after the VM has migrated")
	if out, err := ann("app", "update", "shop", "--before", migration("ALTER TABLE orders ADD note TEXT")); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	visit("login") // sessions in files end with their copy
	order("after an update")

	if out, err := bob("app", "run", image, "--name", "other", "--cpu", "0.3", "--disk", "64MiB"); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for want, args := range map[string][]string{
		"there is no app": {"app", "logs", "shop"},
		"their own apps":  {"status"},
		"is taken":        {"app", "run", image},
		"is not a VM of":  {"app", "connect", "other", vm.Name + ":3306"},
		"SQLSTATE[HY000] [2002]": {"app", "task", "other", "--", "/usr/bin/php", "-c", "/php.ini", "/migrate.php",
			"DELETE FROM orders", "10.64.1.240"},
	} {
		if out, err := bob(args...); err == nil || !strings.Contains(out, want) {
			t.Errorf("bob's %q: %v, %s", args, err, out)
		}
	}
	if out, err := bob("app", "scale", "other", "--app-hosts", "3"); err != nil || !strings.Contains(out, "too few app hosts") {
		t.Errorf("three copies on two hosts: %v, %s", err, out)
	}
	order("after bob has tried")
	if n := leaked(); n > 0 {
		t.Errorf("%d packets of the database have reached the VM's gateway", n)
	}
}
