package count

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/link"
	"golang.org/x/sys/unix"
)

// PinIn lets TCX links outlive the process, as files in dir, and takes over those that an earlier process has left there. Otherwise the
// kernel removes the links one by one when the process ends, which takes 30 ms for each interface. dir must be on a BPF file system, and
// belong to this node alone. Call PinIn before Attach. After an error, the Meter works without pins.
func (m *Meter) PinIn(dir string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.method != byTCX { // there are no links
		return nil
	}
	if err := checkPinDir(dir); err != nil {
		return err
	}
	m.pinDir = dir
	return nil
}

func checkPinDir(dir string) error {
	var stat unix.Statfs_t
	if err := unix.Statfs(dir, &stat); err != nil {
		return fmt.Errorf("%s: %w", dir, err)
	}
	if uint32(stat.Type) != unix.BPF_FS_MAGIC {
		return fmt.Errorf("%s is not a BPF file system", dir)
	}
	return nil
}

// pinName returns the name of a link's file.
func pinName(ifindex int, at ebpf.AttachType) string {
	if at == ebpf.AttachTCXIngress {
		return strconv.Itoa(ifindex) + "_ingress"
	}
	return strconv.Itoa(ifindex) + "_egress"
}

// takeOver makes the pinned link of an earlier process run our program, and returns it. It returns nil if there is no such link.
func (m *Meter) takeOver(ifindex int, s side) link.Link {
	if m.pinDir == "" {
		return nil
	}
	path := filepath.Join(m.pinDir, pinName(ifindex, s.tcx))
	l, err := link.LoadPinnedLink(path, nil)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		if attachedTo(l, ifindex) && l.Update(m.kernel.Programs[s.program]) == nil {
			return l
		}
		_ = l.Close() // usually its interface is gone, and another one has the same index
	}
	m.notePinError(removePin(path))
	return nil
}

// pin lets a new link outlive the process, if that is possible.
func (m *Meter) pin(l link.Link, ifindex int, s side) {
	if m.pinDir != "" {
		m.notePinError(l.Pin(filepath.Join(m.pinDir, pinName(ifindex, s.tcx))))
	}
}

// notePinError logs the first failure. Packets are counted all the same.
func (m *Meter) notePinError(err error) {
	if err != nil && !m.pinFailed {
		m.pinFailed = true
		m.log.Warn("can't pin packet counters, so a restart of the agent takes longer with each running VM", "err", err)
	}
}

// RemoveUnusedPins detaches the programs that an earlier process has left on interfaces that are not attached now.
func (m *Meter) RemoveUnusedPins() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.pinDir == "" {
		return nil
	}
	used := make(map[string]bool)
	for ifindex, i := range m.attached {
		for _, s := range i.kind.sides() {
			used[pinName(ifindex, s.tcx)] = true
		}
	}
	return removePins(m.pinDir, used)
}

// RemovePins detaches all programs that a Meter has pinned in dir. It does nothing unless dir is on a BPF file system.
func RemovePins(dir string) error {
	if usable := checkPinDir(dir) == nil; !usable {
		return nil
	}
	return removePins(dir, nil)
}

func removePins(dir string, used map[string]bool) error {
	files, err := os.ReadDir(dir)
	for _, f := range files {
		// The kernel has files of its own in a new BPF file system, such as maps.debug. Only these may have a dot.
		if !used[f.Name()] && filepath.Ext(f.Name()) == "" {
			err = errors.Join(err, removePin(filepath.Join(dir, f.Name())))
		}
	}
	return err
}

// removePin deletes a file, after it has detached the link in it.
func removePin(path string) error {
	l, err := link.LoadPinnedLink(path, nil)
	if err != nil {
		return os.Remove(path)
	}
	return removeLink(l)
}

// removeLink detaches a link at once. If only its file were deleted, the kernel would do that later, beside a new link.
func removeLink(l link.Link) error { return errors.Join(l.Detach(), l.Unpin(), l.Close()) }
