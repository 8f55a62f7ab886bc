package rig

import (
	"errors"
	"syscall"
	"testing"

	"github.com/google/nftables"
)

func TestOnlyErrorsBeforeTheEndMarkSpoilARecording(t *testing.T) {
	table := func(name string) *nftables.MonitorEvent {
		return &nftables.MonitorEvent{Type: nftables.MonitorEventTypeNewTable, Data: &nftables.Table{Name: name}}
	}
	failure := func(err error) *nftables.MonitorEvent {
		return &nftables.MonitorEvent{Type: nftables.MonitorEventTypeOOB, Error: err}
	}
	for name, c := range map[string]struct {
		events []*nftables.MonitorEvent
		want   error
	}{
		"closed between two reads": {[]*nftables.MonitorEvent{table(endMark), failure(syscall.EBADF)}, nil},
		"full buffer":              {[]*nftables.MonitorEvent{table("other"), failure(syscall.ENOBUFS)}, syscall.ENOBUFS},
	} {
		events := make(chan *nftables.MonitorEvent, len(c.events))
		for _, event := range c.events {
			events <- event
		}
		close(events)
		if err := new(Monitor).record(events); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}
