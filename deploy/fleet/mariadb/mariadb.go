// Package mariadb starts Debian's MariaDB server in a directory of its own, for the demo and for tests. It listens on a Unix socket only.
package mariadb

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// Package is the Debian package with the programs.
const Package = "mariadb-server"

// Installed reports whether the server's programs are installed.
func Installed() bool {
	_, err := exec.LookPath("mariadbd")
	return err == nil
}

// Socket returns the path of the server's socket in a directory. The path of a Unix socket has at most 107 bytes.
func Socket(dir string) string { return filepath.Join(dir, "db.sock") }

func data(dir string) string { return filepath.Join(dir, "data") }

// smallLog keeps the server from writing 100 MB before it starts.
const smallLog = "--innodb-log-file-size=4M"

// tmpdir gives a server its own directory for temporary tables. At its start, a server deletes all temporary tables in that directory, so
// in /tmp it would delete those of other servers on this machine.
func tmpdir(dir string) string { return "--tmpdir=" + dir }

// Create makes an empty server in a directory. Its administrator is root, without a password: only the directory protects it. script has
// SQL statements, one on each line, which the server runs at each start.
func Create(ctx context.Context, dir, script string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(dir, "init.sql"), []byte(script), 0o600); err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, "mariadb-install-db", "--no-defaults", "--datadir="+data(dir), "--user=root",
		"--auth-root-authentication-method=normal", "--skip-test-db", "--skip-name-resolve", smallLog, tmpdir(dir))
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("mariadb-install-db: %w: %s", err, strings.TrimSpace(string(out)))
	}
	return nil
}

// Command returns the command line that runs the server of a directory. options are added for mariadbd.
func Command(dir string, options ...string) []string {
	return append([]string{
		"mariadbd", "--no-defaults", "--user=root", "--datadir=" + data(dir), "--socket=" + Socket(dir),
		"--pid-file=" + filepath.Join(dir, "db.pid"), "--init-file=" + filepath.Join(dir, "init.sql"),
		"--skip-networking", "--skip-name-resolve", smallLog, tmpdir(dir),
	}, options...)
}
