package lookup

import (
	"testing"
)

func TestSearchTextOfHardwareAddresses(t *testing.T) {
	for typed, want := range map[string]string{
		"52-54-00-5A-00-03": "52:54:00:5a:00:03", " 5254.005A.0003": "52:54:00:5a:00:03", "52:54:00": "52:54:00", "Web-1 ": "web-1",
		"00:00:00:00:fe:80:00:00:00:00:00:00:02:00:5e:10:00:00:00:01": "00:00:00:00:fe:80:00:00:00:00:00:00:02:00:5e:10:00:00:00:01",
	} {
		if got := Text(typed); got != want {
			t.Errorf("%q is looked for as %q, want %q", typed, got, want)
		}
	}
}
