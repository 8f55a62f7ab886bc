package ufw

import (
	"testing"
	"testing/fstest"
)

func TestEnabled(t *testing.T) {
	for config, want := range map[string]bool{"": false, "# ENABLED=yes\nENABLED=no\n": false, "# ufw\nENABLED=yes\n": true} {
		if got := Enabled(fstest.MapFS{"etc/ufw/ufw.conf": {Data: []byte(config)}}); got != want {
			t.Errorf("%q: %v", config, got)
		}
	}
}

func TestLacksPageRule(t *testing.T) {
	const rule = "-A ufw-before-input -p tcp --dport 807 -j ACCEPT\n"
	for rules, want := range map[string]bool{
		jump: true, rule + jump: false, jump + "\n" + rule: true, "# " + rule + jump: true, "# " + jump: false,
		"-A ufw-before-input -p tcp --dport 8079 -j ACCEPT\n" + jump:                 true,
		"-A ufw-before-input -i vmbr0  -p tcp -m tcp --dport 807 -j ACCEPT\n" + jump: false,
	} {
		if got := LacksPageRule(fstest.MapFS{rulesFile: {Data: []byte(rules)}}, 807); got != want {
			t.Errorf("%q: %v", rules, got)
		}
	}
	if !LacksPageRule(fstest.MapFS{}, 807) {
		t.Error("a file that can't be read counts as correct")
	}
}
