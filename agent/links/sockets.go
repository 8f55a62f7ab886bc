package links

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
)

// packetSockets finds the network interfaces on which another program, such as a switch in user space, receives all packets.
type packetSockets struct {
	mu     sync.Mutex      // guards the fields below
	inodes string          // of all packet sockets when they were last read
	stable bool            // the last two readings had the same inodes
	own    map[string]bool // inodes of this process's sockets: it has packet sockets too, to detect guests that arrive
}

func (p *packetSockets) links() (map[int]bool, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	list, err := os.ReadFile("/proc/self/net/packet") // not /proc/net, which a unit with ProcSubset=pid does not have
	if err != nil {
		return nil, fmt.Errorf("packet sockets: %w", err)
	}
	var inodes strings.Builder
	for line := range strings.Lines(string(list)) {
		inodes.WriteString(line[strings.LastIndexByte(strings.TrimRight(line, " \n"), ' ')+1:])
	}
	// The list of this process's own sockets comes from its open files, which are many. So it is only read after a change, and once more in
	// the next second: a new socket can be in the kernel's list before it is among the open files.
	same := inodes.String() == p.inodes
	if !same || !p.stable {
		if p.own, err = ownSockets(); err != nil {
			return nil, fmt.Errorf("sockets of this process: %w", err)
		}
	}
	p.inodes, p.stable = inodes.String(), same
	return parsePacketSockets(bytes.NewReader(list), p.own)
}

// ownSockets returns the inodes of this process's sockets.
func ownSockets() (map[string]bool, error) {
	const dir = "/proc/self/fd"
	fds, err := os.ReadDir(dir)
	own := make(map[string]bool)
	for _, fd := range fds {
		target, err := os.Readlink(filepath.Join(dir, fd.Name()))
		if inode, isSocket := strings.CutPrefix(target, "socket:["); err == nil && isSocket { // an error: it was closed in the meantime
			own[strings.TrimSuffix(inode, "]")] = true
		}
	}
	return own, err
}

// parsePacketSockets reads a list in the format of /proc/net/packet. It returns the interfaces of the sockets that receive all protocols
// (ETH_P_ALL, 0003), except this process's own.
func parsePacketSockets(r io.Reader, own map[string]bool) (map[int]bool, error) {
	read := make(map[int]bool)
	lines := bufio.NewScanner(r)
	for lines.Scan() {
		fields := strings.Fields(lines.Text()) // sk, references, type, protocol, interface, running, memory, user, inode
		if len(fields) < 9 || fields[3] != "0003" || own[fields[8]] {
			continue
		}
		if index, err := strconv.Atoi(fields[4]); err == nil && index > 0 {
			read[index] = true
		}
	}
	return read, lines.Err()
}
