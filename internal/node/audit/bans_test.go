package audit

import (
	"bytes"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/bans"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

// banFlood returns n lines. Every 50th is a node's long record or a person's ban; the others are bans by a program.
func banFlood(t *testing.T, n int) [][]byte {
	t.Helper()
	s, address := fsm.NewStore(), netip.MustParseAddr("198.18.0.0")
	for i := range n {
		address = address.Next()
		ban := fsm.AddBlock{Target: fsm.Target{Prefix: netip.PrefixFrom(address, 32)}, Reason: fsm.ReasonAttack, Note: bans.Note("sshd")}
		c := fsm.Command{Actor: "token:fail2ban", Time: day(0), Op: ban}
		switch i % 100 {
		case 0:
			c.Actor, c.Op = "node:n1", fsm.PutObject{Kind: "incident", ID: fmt.Sprint("i", i), Data: strings.Repeat("evidence ", 300)}
		case 50:
			c.Actor = "user:ann"
		}
		if i == 150 {
			c.Actor, c.Op = "token:operator", fsm.LiftBlock{ID: "b1"}
		}
		data, err := fsmtest.Marshal(c)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := s.ApplyBatch([]fsm.Entry{{Index: uint64(i + 1), Data: data}}); err != nil {
			t.Fatal(err)
		}
	}
	all, _ := s.View().AuditSince(0)
	return slices.Collect(all)
}

func TestAFullAuditDropsBansFirst(t *testing.T) {
	const n = 500
	lines, dir := banFlood(t, n), t.TempDir()
	l, err := Open(Options{Dir: dir, FileBytes: 20 << 10, MaxBytes: 60 << 10})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	if err := l.Append(lines); err != nil {
		t.Fatal(err)
	}
	if removed, err := l.Expire(day(1)); err != nil || removed > 0 {
		t.Fatalf("%d files were removed: %v", removed, err)
	}
	reopened := open(t, dir)
	verify(t, reopened, n)
	left := read(t, reopened, 0)
	if bans.DroppedRun(left[1]) == 0 {
		t.Errorf("this line does not say that it stands for bans: %s", left[1])
	}
	for i := 0; i < n; i += 50 {
		if !slices.ContainsFunc(left, func(line []byte) bool { return bytes.Equal(line, lines[i]) }) {
			t.Errorf("record %d has given way to bans", i+1)
		}
	}
}

func TestSeekEndsShortlyBeforeItsRecord(t *testing.T) {
	lines := banFlood(t, 500)
	file, start := bytes.Join(lines, []byte("\n")), int64(0)
	for i, line := range lines {
		got := seek(bytes.NewReader(file), int64(len(file)), uint64(i+1))
		if got > start || start-got > 2*probeBytes || got > 0 && file[got-1] != '\n' {
			t.Fatalf("record %d begins at %d; seek returns %d", i+1, start, got)
		}
		start += int64(len(line)) + 1
	}
}
