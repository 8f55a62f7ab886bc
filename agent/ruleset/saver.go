package ruleset

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/boot"
	"github.com/palisade/palisade/enforce/nft"
	"github.com/palisade/palisade/internal/util/loop"
)

// Saver stores on disk what the kernel enforces. The agent passes it every change that the kernel has confirmed. The Saver writes in its
// own goroutines, so that no change waits for the disk.
//
// The Saver starts to write when this node's state has caught up with the fleet. Until then it keeps the existing files, because the kernel
// may have lost its rules.
type Saver struct {
	log      *slog.Logger
	dir      string
	caughtUp <-chan struct{}
	timing   timing

	mu      sync.Mutex
	changed map[boot.Packed]bool // since the last write: added (true) or removed
	index   uint64               // log index that the kernel enforces
	lists   *enforce.Lists       // in the kernel; nil until Brought is called
	listsAt uint64               // log index of lists
	vms     enforce.BlockedVMs   // changes since the last write
	problem map[string]error     // why blocks or lists could not be written
	wake    chan struct{}        // wakes the goroutine that writes blocks
	wakeful chan struct{}        // wakes the goroutine that writes lists

	// Only for the goroutine that writes blocks.
	present map[boot.Packed]struct{}
	written uint64 // log index on disk
	writer  *boot.BlocksWriter
	blocked map[string]enforce.BlockedVM // nil until the agent has named all
	vmsDue  bool                         // the file of the VMs is outdated
}

// timing limits how often the Saver writes.
type timing struct {
	pause      time.Duration // shortest pause between two writes
	share      int           // the pause is also at least this many times as long as the last write
	retryAfter time.Duration // pause after a failure
}

// NewSaver returns a Saver that is not running yet. present is what the kernel contains.
func NewSaver(log *slog.Logger, dir string, present nft.Contents, caughtUp <-chan struct{}) *Saver {
	packed := make(map[boot.Packed]struct{}, len(present.Elements))
	for e := range present.Elements {
		packed[boot.Pack(e)] = struct{}{}
	}
	return &Saver{
		log: log, dir: dir, caughtUp: caughtUp, changed: map[boot.Packed]bool{}, index: present.Index,
		// This allows five small writes a second. A power cut loses the changes of at most 0.2 s.
		timing:  timing{pause: 200 * time.Millisecond, share: 20, retryAfter: 10 * time.Second},
		problem: map[string]error{}, wake: make(chan struct{}, 1), wakeful: make(chan struct{}, 1),
		present: packed, writer: boot.NewBlocksWriter(dir),
	}
}

// Applied records a change of blocks that is in the kernel.
func (s *Saver) Applied(d enforce.Delta) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.index = d.Index
	for _, e := range d.Remove {
		s.changed[boot.Pack(e)] = false
	}
	for _, e := range d.Add {
		s.changed[boot.Pack(e)] = true
	}
	if len(s.changed) > 0 {
		loop.Wake(s.wake)
	}
}

// Blocked records a change of the blocked VMs.
func (s *Saver) Blocked(change enforce.BlockedVMs) {
	if !change.Complete && len(change.VMs) == 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if change.Complete || s.vms.VMs == nil {
		s.vms = enforce.BlockedVMs{Complete: change.Complete || s.vms.Complete, VMs: map[string]*enforce.BlockedVM{}}
	}
	maps.Copy(s.vms.VMs, change.VMs)
	loop.Wake(s.wake)
}

// Brought records the lists that are in the kernel.
func (s *Saver) Brought(c nft.ListChange) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lists, s.listsAt = c.Lists, c.Index
	loop.Wake(s.wakeful)
}

// Run waits until the state has caught up. Then it writes changes until ctx ends, and the last ones after that.
func (s *Saver) Run(ctx context.Context) error {
	select {
	case <-s.caughtUp:
	case <-ctx.Done():
		select {
		case <-s.caughtUp: // ctx has ended, but the state has caught up: write the last changes
		default:
			return nil
		}
	}
	var wg sync.WaitGroup
	wg.Go(func() {
		s.pace(ctx, "blocks", s.wake, func(last bool) error { return errors.Join(s.saveBlocks(last), s.saveVMs()) })
	})
	var hash [32]byte
	wg.Go(func() { s.pace(ctx, "lists", s.wakeful, func(bool) error { return s.saveLists(&hash) }) })
	wg.Wait()
	return s.writer.Close()
}

// pace calls save at once, then after changes, with a pause between two calls, and a last time when ctx has ended.
func (s *Saver) pace(ctx context.Context, what string, wake <-chan struct{}, save func(last bool) error) {
	for {
		begin, last := time.Now(), ctx.Err() != nil
		err := save(last)
		s.report(what, err)
		if last {
			return
		}
		pause := max(s.timing.pause, time.Duration(s.timing.share)*time.Since(begin))
		if err != nil {
			pause = max(pause, s.timing.retryAfter)
		} else {
			select {
			case <-wake:
			case <-ctx.Done():
			}
		}
		loop.Sleep(ctx, pause)
	}
}

func (s *Saver) saveBlocks(last bool) error {
	s.mu.Lock()
	changed, index := s.changed, s.index
	s.changed = make(map[boot.Packed]bool)
	s.mu.Unlock()
	d := enforce.Delta{Index: index, Add: make([]enforce.Element, 0, len(changed))}
	for e, there := range changed {
		if _, known := s.present[e]; there == known {
			continue
		}
		if there {
			s.present[e] = struct{}{}
			d.Add = append(d.Add, e.Element())
		} else {
			delete(s.present, e)
			d.Remove = append(d.Remove, e.Element())
		}
	}
	var err error
	switch {
	case s.writer.Full():
		all := make(map[enforce.Element]struct{}, len(s.present))
		for e := range s.present {
			all[e.Element()] = struct{}{}
		}
		s.vmsDue = true
		err = s.writer.Begin(boot.Blocks{Index: index, Elements: all})
	case len(d.Add)+len(d.Remove) > 0, last && index != s.written:
		// A new log index without a change of elements is written only when the Saver stops.
		err = s.writer.Append(d)
	default:
		return nil
	}
	if err == nil {
		s.written = index
	}
	return err
}

// saveVMs writes the blocked VMs if they have changed, or if the blocks are in a new file.
func (s *Saver) saveVMs() error {
	s.mu.Lock()
	change := s.vms
	s.vms = enforce.BlockedVMs{}
	s.mu.Unlock()
	if change.Complete {
		s.blocked, s.vmsDue = map[string]enforce.BlockedVM{}, true
	}
	if s.blocked == nil {
		return nil
	}
	for id, vm := range change.VMs {
		old, known := s.blocked[id]
		if vm == nil {
			s.vmsDue = s.vmsDue || known
			delete(s.blocked, id)
		} else if !known || old.Fingerprint != vm.Fingerprint || !slices.Equal(old.Treatments, vm.Treatments) {
			s.blocked[id], s.vmsDue = *vm, true
		}
	}
	if !s.vmsDue {
		return nil
	}
	err := boot.WriteVMs(s.dir, s.blocked)
	s.vmsDue = err != nil
	return err
}

// saveLists writes the lists if their hash differs from the given one, and updates that hash.
func (s *Saver) saveLists(hash *[32]byte) error {
	s.mu.Lock()
	lists, index := s.lists, s.listsAt
	s.mu.Unlock()
	if lists == nil || lists.Hash() == *hash {
		return nil
	}
	if *hash == [32]byte{} { // the first time: an earlier agent process may have written the same lists
		if f, err := boot.ReadLists(s.dir, nil); err == nil && f.Damaged == nil && f.Lists.Hash() == lists.Hash() ||
			errors.Is(err, boot.ErrNone) && lists.Empty() {
			*hash = lists.Hash()
			return nil
		}
	}
	if err := boot.WriteLists(s.dir, lists, index); err != nil {
		return err
	}
	*hash = lists.Hash()
	return nil
}

// report logs a failure when it begins, changes or ends.
func (s *Saver) report(what string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	previous := s.problem[what]
	switch {
	case err != nil && (previous == nil || previous.Error() != err.Error()):
		s.log.Error("can't save the ruleset for the next boot; blocks stay in force; trying again", "of", what, "err", err)
	case err == nil && previous != nil:
		s.log.Info("the ruleset for the next boot is saved again", "of", what)
	}
	s.problem[what] = err
}

// Warning returns why the files are not up to date, "" if they are.
func (s *Saver) Warning() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, what := range []string{"blocks", "lists"} {
		if err := s.problem[what]; err != nil {
			return "the ruleset for the next boot is not saved: " + err.Error()
		}
	}
	return ""
}
