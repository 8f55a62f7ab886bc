package apicmd

import "testing"

func TestPlainSpan(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{"336h0m0s": "14d", "12h0m0s": "12h", "15m0s": "15m", "1m30s": "1m30s", "off": "off"} {
		if got := plainSpan(text); got != want {
			t.Errorf("%s became %s, want %s", text, got, want)
		}
	}
}
