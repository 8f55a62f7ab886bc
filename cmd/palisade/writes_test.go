package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

// TestEveryWriteIsAudited sends the requests of testdata/writes.txt, which must cover each route that is not a GET.
func TestEveryWriteIsAudited(t *testing.T) {
	script, err := os.ReadFile("testdata/writes.txt")
	if err != nil {
		t.Fatal(err)
	}
	w := newWriteWalk(t)
	for line := range strings.Lines(string(script)) {
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
			w.run(line)
		}
	}
	parameter := regexp.MustCompile(`{\w+}`)
	for path, methods := range readDocument(t).Paths {
		pattern := parameter.ReplaceAllString(strings.ReplaceAll(path, "{prefix}", `[\d./]+`), `[^/?]+`)
		for method := range methods {
			route := regexp.MustCompile("^" + strings.ToUpper(method) + " " + pattern + `($|\?)`)
			if method != "get" && !slices.ContainsFunc(w.sent, route.MatchString) {
				t.Errorf("%s %s has no request in testdata/writes.txt", strings.ToUpper(method), path)
			}
		}
	}
}

// run executes one line of the script.
func (w *writeWalk) run(line string) {
	line, want, _ := strings.Cut(line, " => ")
	words := append(strings.SplitN(line, " ", 4), "")
	for i, word := range words {
		words[i] = os.Expand(word, w.variable)
	}
	switch words[0] {
	case "object":
		w.Apply(fsm.PutObject{Kind: words[1], ID: words[2], Data: words[3]})
	case "reply":
		w.reply(words[1], words[2])
	case "keep":
		if found := regexp.MustCompile(words[2]).FindStringSubmatch(w.response); found != nil {
			w.variables[words[1]] = found[1]
		} else {
			w.t.Errorf("%s: not found in %s", line, w.response)
		}
	default:
		w.check(walkRequest{caller: words[0], method: words[1], path: words[2], body: words[3]}, want)
	}
}

// check demands that a request fails while nothing can be recorded, and that it leaves the wanted record otherwise.
func (w *writeWalk) check(r walkRequest, want string) {
	name := r.method + " " + r.path
	w.sent = append(w.sent, name)
	if want != "nothing" {
		w.Set(func() { w.FailWith = func(fsm.Command) error { return errors.New("the log can't be written") } })
		if status := w.send(r); status < http.StatusBadRequest {
			w.t.Errorf("%s succeeds although it can't be recorded: %s", name, w.response)
		}
		w.Set(func() { w.FailWith = nil })
	}
	before := w.View().AuditHead().Seq
	status := w.send(r)
	records := w.recordsOf(r.actor(), before)
	want, refusal := strings.CutSuffix(want, " (refused)")
	switch {
	case refusal != (status >= http.StatusBadRequest):
		w.t.Errorf("%s: %d %s", name, status, w.response)
	case want == "nothing":
		if len(records) > 0 {
			w.t.Errorf("%s should change nothing, but has the records %q", name, records)
		}
	case want == "" || !slices.ContainsFunc(records, func(record string) bool { return strings.HasPrefix(record, want) }):
		w.t.Errorf("%s has the records %q, want %q", name, records, want)
	}
}

// recordsOf returns action and object of an actor's records after a sequence number.
func (w *writeWalk) recordsOf(actor string, after uint64) (records []string) {
	lines, _ := w.View().AuditSince(after)
	for line := range lines {
		var r wire.AuditRecord
		if err := json.Unmarshal(line, &r); err != nil {
			w.t.Fatal(err)
		}
		if strings.HasPrefix(r.Actor, actor) {
			records = append(records, fmt.Sprint(r.Action, " ", r.Object))
		}
	}
	return records
}
