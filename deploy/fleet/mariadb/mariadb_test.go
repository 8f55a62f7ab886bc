package mariadb

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/internal/testutil/wait"
)

func TestSlowAServerKeepsTheTemporaryTablesOfOthers(t *testing.T) {
	testenv.NeedPrograms(t, "mariadbd")
	shared, dir := t.TempDir(), t.TempDir()
	t.Setenv("TMPDIR", shared)
	table := filepath.Join(shared, "#sql-temptable-1-1-0.MAD")
	if err := os.WriteFile(table, nil, 0o600); err != nil {
		t.Fatal(err)
	}

	if err := Create(t.Context(), dir, ""); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(table); err != nil {
		t.Fatalf("after the creation: %v", err)
	}

	line := Command(dir)
	server := exec.CommandContext(t.Context(), line[0], line[1:]...)
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Wait() }) // the end of the test's context kills it
	wait.Until(t, "the server answers", func() bool { return greets(Socket(dir)) })
	if _, err := os.Stat(table); err != nil {
		t.Errorf("after the start: %v", err)
	}
}

// greets reports whether a server sends its greeting. An open socket is not enough: the server opens it before its start is complete.
func greets(socket string) bool {
	c, err := net.Dial("unix", socket)
	if err != nil {
		return false
	}
	defer c.Close()
	_ = c.SetReadDeadline(time.Now().Add(time.Second))
	_, err = c.Read(make([]byte, 1))
	return err == nil
}
