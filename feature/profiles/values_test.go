package profiles

import (
	"strings"
	"testing"
)

func TestValues(t *testing.T) {
	for in, want := range map[string]string{
		"A+b@Example.NET": "A+b@example.net", "a@bücher.example": "a@xn--bcher-kva.example", "root@localhost": "", "a@[192.0.2.1]": "",
		"a@example.net\r\nBcc: b@example.net": "", "a,b@example.net": "", "A <a@example.net>": "", `"a b"@example.net`: "", "a@example.": "",
	} {
		if got, _ := parseEmail(in); got != want {
			t.Errorf("%q gives %q, want %q", in, got, want)
		}
	}
	for in, want := range map[string]string{"German": "de", "portuguese-br": "pt-br", "ru_RU": "ru-ru", "elvish": "", "und": "", "../x": ""} {
		if got, _ := parseLanguage(in); got != want {
			t.Errorf("%q gives %q, want %q", in, got, want)
		}
	}
}

func TestCSV(t *testing.T) {
	for _, file := range []string{
		"\ufeffaccount,name\r\n42,Shop\r\n,\r\n \r\n", "sep=;\nName;City;ID\nShop;A, B;42", "account, name\n42, \"Shop\u202e\n\"",
		"\xff\xfe" + strings.Join(strings.Split("account\tname\r\n42\tShop", ""), "\x00") + "\x00",
	} {
		got, _, err := readCSV(strings.NewReader(file))
		if err != nil || len(got) != 1 || got[0].Account != "42" || *got[0].Name != "Shop" {
			t.Errorf("%q gives %v, %v", file, got, err)
		}
	}
	for file, want := range map[string]string{
		"": "first line", "42,Shop": "first line", "id,account,name": "both", "id,name\n1,a\n1,b": "also in line 2",
		"id,name\n1,Shop, Inc.": "line 2", "id,name\n,a": "line 2", "id,name\n1,B\xfccher": "UTF-8",
	} {
		if _, _, err := readCSV(strings.NewReader(file)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q gives %v, want %q", file, err, want)
		}
	}
}
