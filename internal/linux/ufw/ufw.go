// Package ufw knows which rules the firewall ufw needs for the suspension page. "ufw allow" is not enough: visitors' packets keep the VM's
// address, and ufw drops IPv4 packets for foreign addresses before it looks at the user's rules.
//
// The package reads ufw's files, because nftables does not show the rules of iptables-legacy.
package ufw

import (
	"fmt"
	"io/fs"
	"regexp"
	"strings"
)

const (
	rulesFile = "etc/ufw/before.rules"
	jump      = "-A ufw-before-input -j ufw-not-local"
)

var enabled = regexp.MustCompile(`(?mi)^ENABLED=["']?yes`)

// Enabled reports whether ufw is turned on. root is the machine's file system.
func Enabled(root fs.FS) bool {
	config, _ := fs.ReadFile(root, "etc/ufw/ufw.conf") // most machines have none
	return enabled.Match(config)
}

// LacksPageRule reports whether before.rules drops visitors before it accepts the page's port. It also returns true if the caller may not
// read the file, which needs root.
func LacksPageRule(root fs.FS, port uint16) bool {
	rules, err := fs.ReadFile(root, rulesFile)
	accepts := regexp.MustCompile(fmt.Sprintf(`^-A ufw-before-input .*-p tcp .*--dport %d .*-j ACCEPT`, port))
	for line := range strings.Lines(string(rules)) {
		line = strings.Join(strings.Fields(line), " ")
		if accepts.MatchString(line) {
			return false
		}
		if line == jump {
			return true
		}
	}
	return err != nil
}

// PageAdvice says how to let visitors reach the page in both address families.
func PageAdvice(port uint16) string {
	return fmt.Sprintf("for IPv4, put '-A ufw-before-input -p tcp --dport %d -j ACCEPT' above '%s' in /%s and run 'ufw reload'; "+
		"for IPv6, run 'ufw allow %[1]d/tcp'", port, jump, rulesFile)
}
