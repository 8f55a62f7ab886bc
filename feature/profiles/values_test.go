package profiles

import "testing"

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
