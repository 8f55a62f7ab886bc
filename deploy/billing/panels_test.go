package billing_test

import (
	_ "embed"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/billing"
	"github.com/palisade/palisade/deploy/billing/whmcstest"
	"github.com/palisade/palisade/deploy/fleet/mariadb"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/internal/testutil/wait"
)

//go:embed testdata/panels.sql
var panelTables string

// TestSlowPanels runs its subtests on one MariaDB server, because creating one takes seconds.
func TestSlowPanels(t *testing.T) {
	testenv.NeedPrograms(t, "php", "mariadbd", "mariadb")
	t.Parallel()
	dir := t.TempDir()
	if err := mariadb.Create(t.Context(), dir, "CREATE DATABASE shop;\n"); err != nil {
		t.Fatal(err)
	}
	args := mariadb.Command(dir, "--default-storage-engine=MyISAM") // its tables are quicker to create
	server := exec.CommandContext(t.Context(), args[0], args[1:]...)
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Wait() })
	socket := mariadb.Socket(dir)
	wait.Until(t, "MariaDB answers", func() bool { return sqlCommand(t, socket, "SELECT 1").Run() == nil })

	for name, test := range map[string]func(*panelShop){
		"Proxmox in WHMCS": testProxmoxInWHMCS, "Proxmox in FOSSBilling": testProxmoxInFOSSBilling, "VirtFusion": testVirtFusion,
		"no safe match": testPanelsWithoutASafeMatch, "wrong settings": testWrongPanelSettings, "Blesta": testBlesta,
	} {
		t.Run(name, func(t *testing.T) {
			s := &panelShop{t: t, socket: socket}
			s.fleet, s.url = newFleet(t)
			for i, id := range []string{"pve-100", "pve-101", "pve-102", "pve-5d41402a-100"} {
				s.fleet.RunVM(id, fmt.Sprint("guest", i), "n1", fmt.Sprint("192.0.2.", 20+i))
			}
			s.sql("DROP DATABASE shop; CREATE DATABASE shop; USE shop;\n" + panelTables)
			test(s)
		})
	}
}

func sqlCommand(t *testing.T, socket, statements string) *exec.Cmd {
	return exec.CommandContext(t.Context(), "mariadb", "--no-defaults", "--socket", socket, "--user=root", "-B", "-e", statements, "shop")
}

// panelShop is a billing system with the tables of panels' modules, and its fleet.
type panelShop struct {
	t                   *testing.T
	fleet               *apitest.Fleet
	url, socket, folder string
}

func (s *panelShop) sql(statements string) string {
	s.t.Helper()
	out, err := sqlCommand(s.t, s.socket, statements).CombinedOutput()
	if err != nil {
		s.t.Fatalf("%s: %v\n%s", statements, err, out)
	}
	return string(out)
}

// install installs a module whose config.php is the sample with the connection and the given settings.
func (s *panelShop) install(system, settings string) {
	s.t.Helper()
	dir := s.t.TempDir()
	if err := whmcstest.Install(dir, billing.Bundles()[system], []string{s.url}, token, ""); err != nil {
		s.t.Fatal(err)
	}
	s.folder = filepath.Join(dir, map[string]string{"whmcs": "includes/palisade", "fossbilling": "modules/Palisade"}[system])
	configure(s.t, s.folder, "return [", "return ["+settings+"] + ['products' => [], 'field' => '', 'by' => ''] + [")
}

// cron runs the cron job. Its log must contain wantLog, or be empty if wantLog is.
func (s *panelShop) cron(wantBlocked, wantLog string) {
	s.t.Helper()
	log := php(s.t, "testdata/panels.php", s.folder, s.socket)
	if got := blocked(s.fleet); got != wantBlocked || !strings.Contains(log, wantLog) || wantLog == "" && log != "" {
		s.t.Errorf("blocked are %q, want %q; the log says %q, want %q", got, wantBlocked, log, wantLog)
	}
}

// example returns the first code block in a language below a heading of the manual.
func (s *panelShop) example(guide, heading, language string) string {
	s.t.Helper()
	page, err := os.ReadFile("../../docs/guides/" + guide)
	_, section, _ := strings.Cut(string(page), "# "+heading+"\n")
	_, rest, _ := strings.Cut(section, "```"+language+"\n")
	code, _, found := strings.Cut(rest, "```")
	if !found {
		s.t.Fatalf("the manual has no example for %s: %v", heading, err)
	}
	return code
}

func testProxmoxInWHMCS(s *panelShop) {
	// The number of each service is that of another service's VM.
	s.sql(`INSERT INTO tblproducts VALUES (1, 'cpanel'), (2, 'pvewhmcs');
		INSERT INTO tblservers VALUES (1, 'pvewhmcs'), (9, 'cpanel');
		INSERT INTO tblhosting VALUES (100, 7, 2, 1, 'Suspended', ''), (101, 8, 2, 1, 'Active', ''), (102, 9, 1, 9, 'Suspended', '');
		INSERT INTO mod_pvewhmcs_vms VALUES (100, 101, NULL, 7), (101, 100, NULL, 8)`)
	s.install("whmcs", s.example("panels.md", "Which VM a service has", "php"))
	s.cron("pve-101", "")

	// A second server makes VM 100 ambiguous, but a payment still takes effect.
	s.sql(`INSERT INTO tblservers VALUES (2, 'pvewhmcs');
		INSERT INTO tblhosting VALUES (103, 10, 2, 2, 'Suspended', '');
		INSERT INTO mod_pvewhmcs_vms VALUES (103, 100, NULL, 10)`)
	s.cron("pve-101", "service 103: several servers could have a VM 100")
	s.sql(`UPDATE tblhosting SET domainstatus = 'Active' WHERE id = 100`)
	s.cron("", `set "vm_prefix"`)
	s.install("whmcs", `'panel' => 'proxmox', 'vm_prefix' => [1 => 'pve-', 2 => 'pve-5d41402a-']`)
	s.cron("pve-5d41402a-100", "")

	// The module deletes its row at a termination, before the VM is gone.
	s.sql(`UPDATE tblhosting SET domainstatus = 'Terminated' WHERE id = 103; DELETE FROM mod_pvewhmcs_vms WHERE id = 103`)
	s.cron("pve-5d41402a-100", "")
	s.sql(`ALTER TABLE mod_pvewhmcs_vms DROP vmid`) // as in older versions
	s.cron("pve-5d41402a-100", "installed and up to date")
}

func testProxmoxInFOSSBilling(s *panelShop) {
	// Each type of service has its own ids, so order 3 has nothing to do with VM 102.
	s.sql(`INSERT INTO product VALUES (1, 'hosting'), (2, 'proxmox');
		INSERT INTO service_proxmox_server VALUES (4);
		INSERT INTO client_order VALUES (1, 7, 2, 2, 'proxmox', 'suspended'), (2, 8, 2, 1, 'proxmox', 'active'),
			(3, 9, 1, 3, 'hosting', 'suspended');
		INSERT INTO service_proxmox VALUES (1, 2, 4, 102, 100), (2, 1, 4, 102, 101), (3, 99, 4, NULL, 102)`)
	s.install("fossbilling", `'panel' => 'proxmox'`)
	s.cron("pve-101", "")
	s.sql(`INSERT INTO service_proxmox_server VALUES (5);
		INSERT INTO client_order VALUES (4, 10, 2, 4, 'proxmox', 'suspended');
		INSERT INTO service_proxmox VALUES (4, 4, 5, NULL, 100)`)
	s.cron("pve-101", `set "vm_prefix"`)
	s.install("fossbilling", `'panel' => 'proxmox', 'products' => [1, 2], 'vm_prefix' => [4 => 'pve-', 5 => 'pve-5d41402a-']`)
	s.cron("pve-101 pve-5d41402a-100", "service 3: ")
}

func testVirtFusion(s *panelShop) {
	const uuid = "0a1b2c3d-0000-4000-8000-00000000000"
	s.sql(`INSERT INTO tblproducts VALUES (1, 'VirtFusionDirect');
		INSERT INTO tblhosting SELECT seq AS id, seq, 1, 1, 'Suspended', '' FROM seq_1_to_6`)
	for i := range 6 {
		s.fleet.RunVM(fmt.Sprint("kvm-", i+1), fmt.Sprint(uuid, i+1), "n1", fmt.Sprint("192.0.2.", 40+i))
	}
	// Only services 1 and 2 have a usable row. That of 3 is outdated, 4 has no copy, 5 has no UUID, and 6 has two rows.
	s.sql(strings.ReplaceAll(`INSERT INTO mod_virtfusion_direct VALUES
		(1, 11, '{"data": {"id": 11, "name": "mail", "uuid": "UUID1"}}'), (2, 12, '{"id": 12, "uuid": "UUID2"}'),
		(3, 99, '{"data": {"id": 13, "uuid": "UUID3"}}'), (4, 14, NULL), (5, 15, '{"data": {"id": 15, "uuid": "web"}}'),
		(6, 16, '{"id": 16, "uuid": "UUID6"}'), (6, 17, '{"id": 17, "uuid": "UUID5"}')`, "UUID", uuid))
	s.install("whmcs", `'panel' => 'VirtFusion'`)
	s.cron("kvm-1 kvm-2", `server 99: click "Update Server Object"`)
	s.sql(`UPDATE tblhosting SET domainstatus = 'Active' WHERE id = 1`)
	s.cron("kvm-2", "service 6: the panel's module has stored several VMs")
}

func testPanelsWithoutASafeMatch(s *panelShop) {
	s.sql(`INSERT INTO tblproducts VALUES (3, 'virtualizor'), (4, 'solusvmpro');
		INSERT INTO tblhosting VALUES (1, 7, 3, 1, 'Suspended', '198.51.100.1'), (2, 8, 4, 2, 'Suspended', '198.51.100.2');
		INSERT INTO tblcustomfields VALUES (1, 'product', 3, 'vpsid', 'on', ''), (2, 'product', 4, 'vserverid', 'on', '');
		INSERT INTO tblcustomfieldsvalues VALUES (1, 1, '100'), (2, 2, '101')`)
	for _, panel := range []string{"virtualizor", "solusvm"} {
		s.install("whmcs", `'vm_prefix' => 'pve-', 'panel' => '`+panel+`'`)
		s.cron("", "there is no safe match for "+panel)
	}
	s.install("whmcs", s.example("panels.md", "Virtualizor and SolusVM", "php"))
	s.cron("vm-1 vm-2", "")
}

func testWrongPanelSettings(s *panelShop) {
	for settings, wantLog := range map[string]string{
		`'panel' => 'other'`:                      "The presets for WHMCS are: proxmox, virtfusion (",
		`'panel' => ['proxmox']`:                  "is unknown",
		`'panel' => 'proxmox'`:                    "no product uses the module Proxmox VE for WHMCS",
		`'panel' => 'proxmox', 'field' => 'vmid'`: `both "panel" and "field"`,
		`'panel' => 'proxmox', 'by' => 'name'`:    "does not fit the panel",
	} {
		s.install("whmcs", settings)
		s.cron("", wantLog)
	}
}

func testBlesta(s *panelShop) {
	// Service 4 has the number of the older service 3, 5 is on a server that the query does not name, and 6 has no VM.
	s.sql(`INSERT INTO services VALUES (1, 7, 2, 'suspended'), (2, 8, 1, 'active'), (3, 9, 1, 'suspended'), (4, 10, 1, 'active'),
			(5, 11, 3, 'suspended'), (6, 12, 1, 'suspended'), (7, 13, 1, 'suspended');
		INSERT INTO service_fields SELECT id, 'proxmox_vserver_id', ELT(id, '100', '100', '101', '101', '100', '', '102') FROM services;
		INSERT INTO service_fields VALUES (6, 'proxmox_hdd', '100')`)
	sync := func(wantBlocked, wantAnswer string) {
		s.t.Helper()
		url := s.url + "/v1/billing/services?format=table&by=id&complete=true&queried_at=" + time.Now().UTC().Format(time.RFC3339Nano)
		table := s.sql(s.example("billing-systems.md", "Blesta", "sql"))
		r, _ := http.NewRequestWithContext(s.t.Context(), http.MethodPost, url, strings.NewReader(table))
		r.Header.Set("Authorization", "Bearer "+token)
		r.Header.Set("Content-Type", "text/plain")
		res, err := http.DefaultClient.Do(r)
		if err != nil {
			s.t.Fatal(err)
		}
		defer res.Body.Close()
		answer, _ := io.ReadAll(res.Body)
		if got := blocked(s.fleet); got != wantBlocked || !strings.Contains(string(answer), wantAnswer) {
			s.t.Errorf("blocked are %q, want %q: %s", got, wantBlocked, answer)
		}
	}
	sync("pve-102 pve-5d41402a-100", "unknown-server-100")
	s.sql(`UPDATE services SET status = 'active'`)
	sync("", `"lifted":2`)
}
