package sms

import (
	"net/url"
	"testing"
)

func TestSMPPOverForeignNetworksNeedsTLSOrAWord(t *testing.T) {
	for _, c := range []struct {
		scheme      string
		plain, want bool
	}{{"smpp", false, true}, {"smpp", true, false}, {"smpps", false, false}} {
		g := Provider{URL: &url.URL{Scheme: c.scheme}, Plain: c.plain}
		if g.ownNetworksOnly() != c.want {
			t.Errorf("%s, plain %v: only own networks is %v", c.scheme, c.plain, !c.want)
		}
	}
}
