package machine

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/palisade/palisade/internal/node/backup"
)

// homeWithBackup returns the home of a node that has written one backup.
func homeWithBackup(t *testing.T, adminHasKey bool) backup.Home {
	t.Helper()
	home := backup.Home{Folder: t.TempDir(), KeyDir: t.TempDir()}
	var to backup.Recipients
	_, public, err := backup.GenerateKey()
	if err == nil && adminHasKey {
		to, err = backup.ParseRecipients([]string{public})
	}
	to, noKey := home.AddRecipient(to, "f1", 0)
	file, noFile := os.Create(filepath.Join(home.Folder, "palisade-f1-n1-e1.age"))
	if err := errors.Join(err, noKey, noFile); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(backup.WriteCopy(file, to, func(io.Writer) error { return nil }), file.Close()); err != nil {
		t.Fatal(err)
	}
	return home
}

func TestUninstallLeavesNoKeyBesideItsBackupsUnasked(t *testing.T) {
	for _, c := range []struct {
		adminHasKey   bool
		choice        string
		asks          bool
		backups, keys int // that are left
	}{
		{adminHasKey: true, backups: 1},
		{adminHasKey: true, choice: backupsKeep, backups: 1, keys: 1},
		{adminHasKey: true, choice: backupsDelete},
		{asks: true, backups: 1, keys: 1},
		{choice: backupsKeep, backups: 1, keys: 1},
		{choice: backupsDelete},
	} {
		home := homeWithBackup(t, c.adminHasKey)
		plan, err := planBackups(home, c.choice)
		for _, s := range plan.steps {
			err = errors.Join(err, s.Do())
		}
		backups, _ := os.ReadDir(home.Folder)
		keys, _ := os.ReadDir(home.KeyDir)
		if err != nil || (plan.question != "") != c.asks || len(backups) != c.backups || len(keys) != c.keys {
			t.Errorf("%+v: %v and %v are left, question %q, error %v", c, backups, keys, plan.question, err)
		}
	}
	if plan, err := planBackups(backup.HomeBeside(t.TempDir()+"/data"), ""); err != nil || plan.question != "" || len(plan.steps) > 0 {
		t.Errorf("a node that has never written a backup: %+v, %v", plan, err)
	}
}

func TestUninstallSaysWhatIsLostWithTheKeys(t *testing.T) {
	home := homeWithBackup(t, false)
	if _, err := home.AddRecipient(backup.Recipients{}, "f2", 0); err != nil {
		t.Fatal(err)
	}
	asked, err := planBackups(home, "")
	for _, want := range []string{"the fleets f1, f2", "Copies elsewhere, as on a share, become unreadable"} {
		if err != nil || !strings.Contains(asked.question, want) {
			t.Errorf("the question lacks %q: %q, %v", want, asked.question, err)
		}
	}
	if plan, err := planBackups(home, backupsDelete); err != nil || !strings.Contains(plan.steps[0].Text, "the fleets f1, f2") {
		t.Errorf("the step does not name the fleets: %+v, %v", plan, err)
	}
}
