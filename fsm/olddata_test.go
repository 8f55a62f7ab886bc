package fsm

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/palisade/palisade/fsm/internal/table"
)

// oldLog is a log from testdata/oldlogs.txt, which explains the fields.
type oldLog struct {
	objects, retained int
	entries           []Entry
	results           []string
	hash              string
}

// readOldLogs returns the logs by their name and format, such as "noLife 11".
func readOldLogs(t *testing.T) map[string]*oldLog {
	t.Helper()
	text, err := os.ReadFile("testdata/oldlogs.txt")
	if err != nil {
		t.Fatal(err)
	}
	logs := map[string]*oldLog{}
	var l *oldLog
	for line := range strings.Lines(string(text)) {
		word, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		switch word {
		case "", "#":
		case "log":
			l = &oldLog{retained: RetainedLifted}
			logs[value] = l
		case "objects":
			l.objects, err = strconv.Atoi(value)
		case "retained":
			l.retained, err = strconv.Atoi(value)
		case "entry":
			e := Entry{Index: uint64(len(l.entries) + 1)}
			e.Data, err = hex.DecodeString(value)
			l.entries = append(l.entries, e)
		case "result":
			l.results = append(l.results, value)
		case "hash":
			l.hash = value
		default:
			t.Fatalf("unknown line %q", line)
		}
		if err != nil {
			t.Fatalf("line %q: %v", line, err)
		}
	}
	return logs
}

// start returns the frozen state on which the log begins.
func (l *oldLog) start() state {
	s, filler := newState(), &Object{Kind: "filler"}
	for i := range uint32(l.objects) {
		table.Put(&s.objects, binary.BigEndian.AppendUint32(groupKey(filler.Kind), i), filler)
	}
	s.freeze()
	return s
}

func (l *oldLog) replay(t *testing.T, start state) (results []string, hash string) {
	t.Helper()
	s := NewStore()
	s.limits.over = l.retained
	s.publish(start, 0)
	applied, err := s.ApplyBatch(l.entries)
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range applied {
		result := "ok"
		if r.Err != nil {
			result = fmt.Sprintf("%s %s: %s", r.Err.Code, r.Err.Field, r.Err.Detail)
		}
		results = append(results, result)
	}
	return results, s.View().Hash()
}

func TestOldLogsKeepTheirMeaning(t *testing.T) {
	for name, l := range readOldLogs(t) {
		if results, hash := l.replay(t, l.start()); hash != l.hash || !slices.Equal(results, l.results) {
			t.Errorf("%s: the hash is %s and the results are %q, want %s and %q", name, hash, results, l.hash, l.results)
		}
	}
}
