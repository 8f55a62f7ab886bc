package record

import (
	"context"
	"database/sql"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet/mariadb"
	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// server is a MariaDB server for one test.
type server struct {
	t    testing.TB
	dir  string
	run  *exec.Cmd
	root *sql.DB // as the administrator
}

const password = `p'"\ ☃`

// template returns the directory of a server that has never run, which all tests copy: to create one takes seconds.
var template = sync.OnceValues(func() (string, error) {
	docs, err := os.ReadFile("../../docs/guides/database.md")
	if err != nil {
		return "", err
	}
	_, after, found := strings.Cut(string(docs), "```sql\n   CREATE DATABASE")
	script, _, ended := strings.Cut(after, "```")
	if !found || !ended {
		return "", errors.New("docs/guides/database.md does not say how to create the database")
	}
	script = strings.NewReplacer("\n   ", "\n", "CREATE USER", "CREATE USER IF NOT EXISTS", "'a long password'", `'p''"\\ ☃'`).Replace(script)
	if templateDir, err = os.MkdirTemp("", "palisade-record-"); err != nil {
		return "", err
	}
	return templateDir, mariadb.Create(context.Background(), templateDir, "SET NAMES utf8mb4;\nCREATE DATABASE IF NOT EXISTS"+script)
})

var templateDir string // "" before the first call of template

func TestMain(m *testing.M) {
	code := m.Run()
	_ = os.RemoveAll(templateDir)
	os.Exit(code)
}

// newServer starts a server in an empty directory.
func newServer(t testing.TB, dir string, options ...string) *server {
	t.Helper()
	testenv.NeedPrograms(t, "mariadbd")
	from, err := template()
	if err == nil {
		err = os.CopyFS(dir, os.DirFS(from))
	}
	if err != nil {
		t.Fatal(err)
	}
	s := &server{t: t, dir: dir}
	s.start(options...)
	t.Cleanup(s.stop)
	return s
}

// config returns the config of an agent that writes to the server as docs/guides/database.md says.
func (s *server) config() *Config {
	s.t.Helper()
	cfg := defaults()
	cfg.Address, cfg.PasswordFile = mariadb.Socket(s.dir), filepath.Join(s.dir, "password")
	if err := os.WriteFile(cfg.PasswordFile, []byte(password+"\n"), 0o600); err != nil {
		s.t.Fatal(err)
	}
	if err := cfg.Validate(); err != nil {
		s.t.Fatal(err)
	}
	return cfg
}

func (s *server) start(options ...string) {
	s.t.Helper()
	line := mariadb.Command(s.dir, append([]string{"--innodb-buffer-pool-size=32M"}, options...)...)
	s.run = exec.Command(line[0], line[1:]...)
	log, err := os.OpenFile(filepath.Join(s.dir, "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		s.t.Fatal(err)
	}
	defer log.Close()
	s.run.Stdout, s.run.Stderr = log, log
	if err := s.run.Start(); err != nil {
		s.t.Fatal(err)
	}
	root := defaults()
	root.Address, root.User, root.Database = mariadb.Socket(s.dir), "root", "palisade"
	if s.root, err = open(root); err != nil {
		s.t.Fatal(err)
	}
	s.until("the server answers", func() error { return s.root.PingContext(s.t.Context()) })
}

// stop ends the server as a crash would, and waits for it.
func (s *server) stop() {
	if s.run == nil {
		return
	}
	_ = s.root.Close()
	if err := s.run.Process.Signal(syscall.SIGKILL); err != nil {
		s.t.Error(err)
	}
	_ = s.run.Wait() // it was killed
	s.run = nil
}

// until waits for something that must come.
func (s *server) until(what string, try func() error) {
	s.t.Helper()
	wait.Succeeds(s.t, what, func() error {
		began := time.Now()
		err := try()
		if err != nil { // queries of a large table, one after the other, would take the server's time from the agent that writes
			time.Sleep(min(4*time.Since(began), 5*time.Second))
		}
		return err
	})
}

// query returns the rows of a query, with "|" between values and a line for each row.
func (s *server) query(query string, args ...any) string {
	s.t.Helper()
	out, err := s.try(query, args...)
	if err != nil {
		s.t.Fatalf("%s: %v", query, err)
	}
	return out
}

func (s *server) try(query string, args ...any) (string, error) {
	rows, err := s.root.QueryContext(s.t.Context(), query, args...)
	if err != nil {
		return "", err
	}
	defer func() { _ = rows.Close() }()
	columns, err := rows.Columns()
	if err != nil {
		return "", err
	}
	var lines []string
	for rows.Next() {
		values, to := make([]sql.NullString, len(columns)), make([]any, len(columns))
		for i := range values {
			to[i] = &values[i]
		}
		if err := rows.Scan(to...); err != nil {
			return "", err
		}
		line := make([]string, len(values))
		for i, v := range values {
			if line[i] = v.String; !v.Valid {
				line[i] = "NULL"
			}
		}
		lines = append(lines, strings.Join(line, "|"))
	}
	return strings.Join(lines, "\n"), rows.Err()
}

// has waits until a query returns what is wanted.
func (s *server) has(want, query string, args ...any) {
	s.t.Helper()
	s.until(query, func() error {
		got, err := s.try(query, args...)
		if err == nil && got != want {
			err = errors.New("it has\n" + got + "\nwant\n" + want)
		}
		return err
	})
}
