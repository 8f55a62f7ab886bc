package apps

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/palisade/palisade/internal/testutil/featuretest"
)

func (b *bed) limitCopies(maxBytes int64) {
	cfg := *b.cfg
	cfg.MaxCopyBytes = maxBytes
	featuretest.ShareConfig(b.t, b.Fleet, cfg.SharedKeys())
}

func TestTheLeaderUsesTheFleetsLimits(t *testing.T) {
	b := newBed(t)
	others := *b.cfg
	others.Network, others.MaxCopyBytes, others.DNSCommand = netip.MustParsePrefix("10.8.0.0/16"), 1<<40, []string{"/bin/dns", "s3cret"}
	featuretest.ShareConfig(t, b.Fleet, others.SharedKeys())
	if network, maxBytes := b.fleetLimits(); network != others.Network || maxBytes != others.MaxCopyBytes {
		t.Errorf("the leader uses %s and %d bytes", network, maxBytes)
	}
	if keys := fmt.Sprint(others.SharedKeys()); strings.Contains(keys, "s3cret") {
		t.Errorf("a secret is published: %s", keys)
	}
}
