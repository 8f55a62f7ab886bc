package apps

import (
	"strings"
	"testing"

	"github.com/palisade/palisade/apphost/hostapi"
)

func TestAVolumeThatIsTooSlowToFreezeSaysSo(t *testing.T) {
	b, m, request := annsVolume(t)
	request.StopForCopy = new(false)
	b.as("ann", "PUT", "/v1/apps/shop", request, 200)
	for _, noFreeze := range []bool{false, true} {
		m.says = func(_ hostapi.Back, p *hostapi.Place) { p.Volume.NoFreeze = noFreeze }
		m.tell()
		if status := b.as("ann", "GET", "/v1/apps/shop", nil, 200); strings.Contains(status, `"live_copy":true`) == noFreeze {
			t.Errorf("the host reports no_freeze %t, and the app's status is %s", noFreeze, status)
		}
	}
}
