package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"
)

// idleHosts reports the memory that Palisade needs on lent machines without load.
func (b *bench) idleHosts(ctx context.Context, front, used, unused string) error {
	time.Sleep(10 * time.Second) // a process gives back what it has needed for its start after 3 or 6 seconds
	for _, host := range []struct{ machine, what string }{
		{unused, "a host without apps"}, {used, "a back with an idle app, without the app"}, {front, "a front with an idle app"},
	} {
		pids, err := b.processes(ctx, host.machine)
		if err != nil {
			return err
		}
		pages := map[uint64]bool{} // the processes run the same program, and a page that they share is in memory once
		for _, pid := range pids {
			if err := addPages(pages, pid); err != nil && !ended(err) {
				return err
			}
		}
		b.report("memory of "+host.what, float64(len(pages)*os.Getpagesize())/(1<<20), "MiB", "")
	}
	return nil
}

// ended reports whether a file in /proc could not be read because its process has ended. A front runs nft now and then.
func ended(err error) bool {
	return errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.ESRCH) || errors.Is(err, io.EOF)
}

// addPages adds the frame numbers of the pages that a process has in memory, see proc_pid_pagemap(5).
func addPages(pages map[uint64]bool, pid int) error {
	const entrySize, present, frame = 8, 1 << 63, 1<<55 - 1
	maps, err := os.ReadFile(fmt.Sprintf("/proc/%d/maps", pid))
	if err != nil {
		return err
	}
	table, err := os.Open(fmt.Sprintf("/proc/%d/pagemap", pid))
	if err != nil {
		return err
	}
	defer table.Close()
	size := int64(os.Getpagesize())
	for line := range strings.Lines(string(maps)) {
		var begin, end int64
		if _, err := fmt.Sscanf(line, "%x-%x r", &begin, &end); err != nil {
			continue // it is only reserved, or belongs to the kernel
		}
		entries := make([]byte, (end-begin)/size*entrySize)
		if _, err := table.ReadAt(entries, begin/size*entrySize); err != nil {
			return err
		}
		for entry := range slices.Chunk(entries, entrySize) {
			if e := binary.NativeEndian.Uint64(entry); e&present != 0 {
				pages[e&frame] = true
			}
		}
	}
	if pages[0] {
		return errors.New("the kernel hides the numbers of pages: run as root with CAP_SYS_ADMIN")
	}
	return nil
}
