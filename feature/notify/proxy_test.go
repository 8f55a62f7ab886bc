package notify

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestConfigOfTheProxy(t *testing.T) {
	c := Config{PhoneDir: "/", ProxyPasswordFile: filepath.Join(t.TempDir(), "password")}
	for _, c.Proxy = range []string{"", "proxy:3128", "http://a@proxy", "socks5://a@proxy:1", "http://proxy:1", "http://a:canary@proxy:1"} {
		if err := c.Validate(); err == nil || strings.Contains(err.Error(), "canary") {
			t.Errorf("%q: %v", c.Proxy, err)
		}
	}
	if err := os.WriteFile(c.ProxyPasswordFile, []byte("\ufeffsecret\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	c.Proxy = "http://a@proxy:3128/"
	if u, err := c.tunnel()(); err != nil || c.Validate() != nil || u.User.String() != "a:secret" {
		t.Errorf("%v, %v, %v", u, err, c.Validate())
	}
}
