package entryhost

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
)

var countedElement = regexp.MustCompile(`([0-9a-f.:]+) counter packets \d+ bytes (\d+)`)

// Forwarded returns how many bytes this machine has passed on from each address in a tunnel since the last SetWays. Packets that it has
// dropped do not count. It fails if the rules of SetWays are missing.
func Forwarded(ctx context.Context) (map[netip.Addr]uint64, error) {
	var listed strings.Builder
	c := exec.CommandContext(ctx, "nft", "list", "table", "inet", table)
	c.Stdout = &listed
	if _, err := runForStderr(c); err != nil {
		return nil, fmt.Errorf("nft list table: %w", err)
	}
	sent := map[netip.Addr]uint64{}
	for _, match := range countedElement.FindAllStringSubmatch(listed.String(), -1) {
		if address, err := netip.ParseAddr(match[1]); err == nil {
			sent[address], _ = strconv.ParseUint(match[2], 10, 64) // the kernel's counters have 64 bits
		}
	}
	return sent, nil
}

// headerBytes returns the size of a header in HTTP/1.1.
func headerBytes(h http.Header) (size uint64) {
	for name, values := range h {
		for _, value := range values {
			size += uint64(len(name) + len(": \r\n") + len(value))
		}
	}
	return size
}
