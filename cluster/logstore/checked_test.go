package logstore

import (
	"errors"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

func TestAMissingEntryIsNoFailure(t *testing.T) {
	dog := newWatchdog("x", time.Second, func(err error) { t.Errorf("Fatal: %v", err) })
	dog.armed.Store(true)
	mem := raft.NewInmemStore()
	log, keys := &logs{dog: dog, inner: mem}, &stable{dog: dog, inner: mem}
	if err := log.GetLog(7, &raft.Log{}); !errors.Is(err, raft.ErrLogNotFound) {
		t.Errorf("a missing entry: %v", err)
	}
	if _, err := keys.Get([]byte("none")); err == nil || !notFound(err) {
		t.Errorf("a missing key: %v", err)
	}
	// Entries are read back unchanged, and raft's own copy is not modified.
	in := &raft.Log{Index: 1, Term: 2, Type: raft.LogCommand, Data: []byte("data")}
	if err := log.StoreLog(in); err != nil || in.Extensions != nil {
		t.Errorf("StoreLog: %v, %x", err, in.Extensions)
	}
	var out raft.Log
	if err := log.GetLog(1, &out); err != nil || string(out.Data) != "data" || out.Extensions != nil {
		t.Errorf("GetLog: %+v, %v", out, err)
	}
}

func TestChangedEntryIsNotRead(t *testing.T) {
	for name, change := range map[string]func(*raft.Log){
		"data": func(l *raft.Log) { l.Data[0] ^= 1 },
		"term": func(l *raft.Log) { l.Term++ },
		"type": func(l *raft.Log) { l.Type = raft.LogNoop },
	} {
		fatal := make(chan error, 1)
		dog := newWatchdog("x", time.Second, func(err error) { fatal <- err })
		dog.armed.Store(true)
		mem := raft.NewInmemStore()
		log := &logs{dog: dog, inner: mem}
		if err := log.StoreLog(&raft.Log{Index: 1, Term: 2, Data: []byte("data")}); err != nil {
			t.Fatal(err)
		}
		var l raft.Log
		if err := mem.GetLog(1, &l); err != nil {
			t.Fatal(err)
		}
		l.Data = append([]byte(nil), l.Data...)
		change(&l)
		if err := mem.StoreLog(&l); err != nil {
			t.Fatal(err)
		}
		if err := log.GetLog(1, &raft.Log{}); err == nil || len(fatal) != 1 {
			t.Errorf("%s: read a changed entry: %v", name, err)
		}
	}
}
