package test

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/palisade/palisade/deploy/fleet"
)

// checkFlows captures, through some node, a blocked guest that exchanges UDP with the outside, and expects a verdict for what it sends.
func (l *lab) checkFlows(t *testing.T, node, guest, verdict string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "flows.pcap")
	out := l.on(t, node, "", 0, "traffic", guest, "--flows", "--seconds", "1", "--pcap", file)
	outside, _ := l.Ends(t, fleet.Outside)
	row := regexp.MustCompile(`(?m)^out +` + regexp.QuoteMeta(outside.Addr.String()) + ` +udp .*  ` + verdict + ` +b\d+$`)
	if !row.MatchString(out) {
		t.Errorf("no flow to the outside has the verdict %q:\n%s", verdict, out)
	}
	const pcapHeader = 24
	if packets, err := os.ReadFile(file); err != nil || len(packets) <= pcapHeader {
		t.Errorf("the file has %d bytes; error: %v", len(packets), err)
	}
}
