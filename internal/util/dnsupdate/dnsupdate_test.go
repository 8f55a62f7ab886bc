package dnsupdate

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestBothFormsOfAKey(t *testing.T) {
	const secret = "c2VjcmV0c2VjcmV0"
	for content, want := range map[string]string{
		"Palisade " + secret + "\n":         "hmac-sha256.",
		"\ufeffpalisade " + secret + "\r\n": "hmac-sha256.",
		"key \"palisade\" {\n\talgorithm hmac-sha512;\n\tsecret \"" + secret + "\";\n};\n":         "hmac-sha512.",
		"# for updates\r\nkey palisade { secret \"" + secret + "\"; algorithm HMAC-SHA256; };\r\n": "hmac-sha256.",

		secret:            "tsig-keygen",
		"palisade s3cr3t": "base64",
		"key palisade { algorithm hmac-md5; secret \"" + secret + "\"; };":                     "algorithm",
		strings.Repeat("key palisade { algorithm hmac-sha256; secret \""+secret+"\"; };\n", 2): "one key",
	} {
		file := filepath.Join(t.TempDir(), "dns.key")
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		key, err := ReadKey(file)
		if err != nil && (!strings.Contains(err.Error(), want) || strings.Contains(err.Error(), secret)) ||
			err == nil && key != (Key{"palisade.", want, secret}) {
			t.Errorf("%q: %+v, %v; want %q", content, key, err, want)
		}
	}
}
