package agent

import (
	"io/fs"
	"strings"
)

// machineNames returns a machine's host name and the full names that "hostname -f" can find for it: those in the hosts file, and those in
// the resolver's search domains. It does not ask the DNS, which may be down, and must not decide what the fleet's CA signs.
func machineNames(root fs.FS, hostname string) []string {
	hostname = strings.ToLower(hostname)
	names := []string{hostname}
	for _, line := range wordsByLine(root, "etc/hosts") {
		for _, name := range line[1:] {
			if strings.HasPrefix(name, hostname+".") {
				names = append(names, strings.TrimSuffix(name, "."))
			}
		}
	}
	if len(names) > 1 || strings.Contains(hostname, ".") {
		return names
	}
	for _, line := range wordsByLine(root, "etc/resolv.conf") {
		if line[0] == "search" || line[0] == "domain" {
			for _, domain := range line[1:] {
				names = append(names, strings.TrimRight(hostname+"."+domain, "."))
			}
		}
	}
	return names
}

// wordsByLine returns the words of each line that has any, in lower case and without comments. A missing file has none.
func wordsByLine(root fs.FS, name string) (lines [][]string) {
	content, _ := fs.ReadFile(root, name)
	for line := range strings.Lines(strings.ToLower(string(content))) {
		line, _, _ = strings.Cut(line, "#")
		if words := strings.Fields(line); len(words) > 0 {
			lines = append(lines, words)
		}
	}
	return lines
}
