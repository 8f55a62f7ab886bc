package test

import (
	"errors"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
)

// TestSlowTheFleetKeepsItsRecord compares the agents' data in a MariaDB server with what has happened, also after the leader was killed.
func TestSlowTheFleetKeepsItsRecord(t *testing.T) {
	t.Parallel()
	l := newLab(t, fleet.Options{GuestsPerNode: 1, Database: true})
	has := func(want, query string) {
		t.Helper()
		l.Within(t, 2*time.Minute, query, func() error { // samples are written at the end of a minute
			cmd := exec.CommandContext(t.Context(), "mariadb", "--no-defaults", "--default-character-set=utf8mb4", "--socket="+l.DatabaseSocket(),
				"--user=root", "--skip-column-names", "palisade", "-e", query)
			out, err := cmd.CombinedOutput()
			if got := strings.TrimSpace(string(out)); err == nil && got != want {
				err = errors.New(got)
			}
			return err
		})
	}
	l.awaitThreeVoters(t)
	follower, leader := l.follower(t)
	b, _ := l.Block(t, follower, client.Target{VM: "guest1"})
	has("guest1\tabuse\tactive", "SELECT name, reason, state FROM vm_blocks")
	if err := l.KillAgent(t.Context(), leader, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	l.Eventually(t, "another node leads", func() error {
		_, err := l.Clients[follower].LiftBlock(t.Context(), b.ID, client.Write{})
		return err
	})
	has("guest1\tabuse\tlifted", "SELECT name, reason, state FROM vm_blocks")
	if err := l.StartAgent(t.Context(), leader); err != nil {
		t.Fatal(err)
	}
	// A column would be NULL if the features and the record used different names for it.
	has("3", "SELECT COUNT(DISTINCT vm) FROM traffic WHERE packets_in + packets_out + connections_in + connections_out + mail_out IS NOT NULL")
	has("3", "SELECT COUNT(DISTINCT node) FROM health WHERE cpu_busy + softirq_busy + memory_left + disk_left + disk_latency + packets_dropped + conntrack_used IS NOT NULL")
}
