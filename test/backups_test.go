package test

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/palisade/palisade/internal/state/overview"
)

// TestSlowAScheduledBackupRestores follows docs/guides/backups.md on three voters that share a folder.
func TestSlowAScheduledBackupRestores(t *testing.T) {
	t.Parallel()
	d := newDrill(t)
	folder := filepath.Join(d.Dir(), "share")
	d.means = map[string]string{"/var/backups/palisade": folder}
	run := func(node, command string) string {
		t.Helper()
		out, err := d.do(node, command)
		if err != nil {
			t.Fatalf("%s# %s: %v\n%s", node, command, err, out)
		}
		return out
	}
	// awaitBackups waits until the latest files of some nodes match a pattern, and returns these files.
	awaitBackups := func(pattern string, nodes int) (files []string) {
		t.Helper()
		d.Eventually(t, "backups named "+pattern, func() error {
			var s overview.BackupStatus
			err := d.Call(t.Context(), "node-2", "GET", overview.BackupsPath, nil, &s)
			files = nil
			for _, n := range s.Nodes {
				if matches, _ := filepath.Match(filepath.Join(folder, pattern), n.File); matches {
					files = append(files, n.File)
				}
			}
			if err == nil && len(files) != nodes {
				return fmt.Errorf("%+v", s)
			}
			return err
		})
		return files
	}
	customers := d.newCustomers(t, "guest1", "guest2")
	run("node-1", "palisade block add 203.0.113.7 --reason abuse --wait")
	d.follow(sectionOf(t, "../docs/guides/backups.md", "Set a schedule"))
	awaitBackups("*.age", 3)

	// A second key makes a backup due, which the remaining voters write.
	run("node-1", "systemctl stop palisade")
	run("node-2", `palisade backup schedule --keep 1 --recipient "$(cat /root/backup.pub)" --recipient "$(palisade backup keygen /root/2.key)"`)
	files := awaitBackups("*-partial.age", 2)

	run("node-2", "palisade unblock 203.0.113.7 --reason abuse")
	run("node-3", "systemctl stop palisade")
	run("node-2", "systemctl stop palisade")
	run("node-2", "palisade restore "+files[1]+" --identity /root/backup.key --yes")
	run("node-2", "systemctl start palisade")
	d.ready("node-2")
	if blocked := d.blocked("node-2"); len(blocked) != 2 || !d.enforced("node-2", "203.0.113.7") {
		t.Errorf("the block is not back in force; the state has %v", blocked)
	}

	awaitBackups("*-node-2-e2-*", 1)
	if left, _ := filepath.Glob(folder + "/*"); !slices.Contains(left, files[0]) {
		t.Errorf("%s, from before the restore, was deleted: %v", files[0], left)
	}
	if out := run("node-2", "palisade status"); !strings.Contains(out, "backups   last ") {
		t.Errorf("status does not show the backup:\n%s", out)
	}

	customers.change("node-2")
	run("node-1", "systemctl start palisade")
	run("node-2", "palisade settle 2")
	customers.check("node-2")
}
