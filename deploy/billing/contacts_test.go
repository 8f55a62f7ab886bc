package billing_test

import (
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/deploy/billing"
	"github.com/palisade/palisade/deploy/billing/whmcstest"
	"github.com/palisade/palisade/feature/profiles"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

func TestCronSendsContactData(t *testing.T) {
	f, _ := newFleet(t)
	s, err := httpapi.New(api.Options{Backend: f, Routes: profiles.New().New(feature.Node{}).Routes})
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(s.Handler())
	t.Cleanup(server.Close)
	want := func(want shared.Profile) {
		t.Helper()
		if got := shared.ProfileOf(f.View(), want.Account); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
	const off, on = "'send_contacts' => false,", "'send_contacts' => true,"
	folder, run := installWHMCS(t, server.URL)
	run("create a ip=vm-1 client=1")
	run("create b ip=vm-2 client=2")
	php(t, "-r", `(new PDO("sqlite:$argv[1]"))->exec($argv[2]);`, filepath.Join(folder, "../../whmcs.db"), `
		CREATE TABLE tblconfiguration (setting, value);
		INSERT INTO tblconfiguration VALUES ('Language', 'russian');
		CREATE TABLE tblclients (id INTEGER, companyname, firstname, lastname, email, language);
		INSERT INTO tblclients VALUES (1, 'A &amp; B', 'Client', 'One', 'one@example.net', 'german'),
			(2, '', 'Client', X'54776FFF', hex(zeroblob(1000000)), '');
		UPDATE tblhosting SET domainstatus = 'Suspended' WHERE userid = 2`)

	configure(t, folder, off, "// an older config")
	run("cron")
	if f.View().LastObjectChange(fsm.ObjectProfile) != nil {
		t.Error("an upgraded module sends personal data unasked")
	}
	configure(t, folder, "// an older config", on)
	wantText(t, run("cron"), "contact data of account 2: email: is not valid")
	wantBlocked(t, f, "vm-2")
	want(shared.Profile{Account: "1", Name: "A & B", Email: "one@example.net", Language: "de"})
	want(shared.Profile{Account: "2", Name: "Client Two", Language: "ru"})

	dir := t.TempDir()
	if err := whmcstest.Install(dir, billing.Bundles()["fossbilling"], []string{server.URL}, token, ""); err != nil {
		t.Fatal(err)
	}
	configure(t, filepath.Join(dir, "modules/Palisade"), off, on, "'account_prefix' => ''", "'account_prefix' => 'f-'")
	php(t, "testdata/fossbilling.php", dir, "CronRun", `[[1, "active", "", "shop"]]`)
	want(shared.Profile{Account: "f-7", Name: "Client Seven", Email: "seven@example.net", Language: "de-de"})

	for language, release := range map[string]string{
		"fr-fr": `$di['config'] = ['i18n' => ['locale' => 'fr_FR']];`,
		"ru-ru": `final class Config { static function getProperty($key) { return ['i18n.locale' => 'ru_RU'][$key]; } }`,
	} {
		script := `<?php namespace FOSSBilling; $pdo->exec('UPDATE client SET lang = NULL');` + release
		if err := os.WriteFile(filepath.Join(dir, "test.php"), []byte(script), 0o600); err != nil {
			t.Fatal(err)
		}
		php(t, "testdata/fossbilling.php", dir, "CronRun", `[[1, "active", "", "shop"]]`)
		want(shared.Profile{Account: "f-7", Name: "Client Seven", Email: "seven@example.net", Language: language})
	}
}
