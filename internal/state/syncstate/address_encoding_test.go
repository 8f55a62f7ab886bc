package syncstate

import (
	"strings"
	"testing"
)

func TestAnAddressWithAStrayByteNamesTheEncoding(t *testing.T) {
	for _, word := range []string{"192.0.2.7\xa0", "192.0.2.7\ufffd"} {
		if _, err := parseAddress(word); err == nil || !strings.Contains(err.Error(), "UTF-8") {
			t.Errorf("%q: %v", word, err)
		}
	}
}
