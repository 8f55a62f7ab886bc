package quota

import (
	"strings"
	"testing"
)

func TestSizes(t *testing.T) {
	for text, want := range map[string]string{
		"500GB": "500 GB", "1.5 TB": "1.5 TB", "1TiB": "1.09 TB", "30mB": "30 MB", "1000GB": "1 TB", "500": "", "5Gb": "", "1,5TB": "", "0GB": "",
		"100PB": "100 PB", "101PB": "",
	} {
		var s size
		if err := s.UnmarshalText([]byte(text)); (err != nil) != (want == "") || err == nil && s.String() != want {
			t.Errorf("%q is %v, %v; want %q", text, s, err, want)
		}
	}
}

func TestNamesAreNoFormulas(t *testing.T) {
	got := string(asCSV([]quotaPeriod{{Days: []quotaDay{{Day: "2027-01-01", VM: "vm1", Owner: `=HYPERLINK("x",1)`, In: 1, Out: 2}}}}))
	if !strings.HasSuffix(got, `,2027-01-01,vm1,"'=HYPERLINK(""x"",1)",1,2,false,0,0`+"\n") {
		t.Error(got)
	}
}
